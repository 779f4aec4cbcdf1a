"""Test PodDisruptionBudget validation and table columns."""

from tests.unit.argosy._kube.kinds.rules import create_errors, table_cells


def test_pod_disruption_budgets() -> None:
    both = create_errors("PodDisruptionBudget", {"spec": {"minAvailable": 1, "maxUnavailable": 1}})
    assert both[0].endswith("minAvailable and maxUnavailable cannot be both set")
    assert create_errors("PodDisruptionBudget", {"spec": {"minAvailable": "101%"}}) == [
        'spec.minAvailable: Invalid value: "101%": must not be greater than 100%'
    ]
    assert table_cells("PodDisruptionBudget", {"spec": {"minAvailable": 2}})["Max Unavailable"] == "N/A"
