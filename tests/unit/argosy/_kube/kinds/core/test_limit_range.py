"""Test LimitRange defaults and validation."""

from tests.unit.argosy._kube.kinds.rules import create_errors, prepare_for_create


def test_limit_ranges() -> None:
    item = prepare_for_create(
        "LimitRange", {"spec": {"limits": [{"type": "Container", "max": {"cpu": "2"}, "min": {"cpu": "1"}}]}}
    )
    assert item["spec"]["limits"][0]["default"] == {"cpu": "2"}
    assert item["spec"]["limits"][0]["defaultRequest"] == {"cpu": "2"}
    wrong = {"spec": {"limits": [{"type": "Pod", "max": {"cpu": "1"}, "min": {"cpu": "2"}}]}}
    assert create_errors("LimitRange", wrong) == [
        'spec.limits[0].min[cpu]: Invalid value: "2": min value 2 is greater than max value 1'
    ]
