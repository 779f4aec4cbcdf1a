"""Test the diagnosis of PDBs and of the drains that they block."""

import pytest

from argosy._base.well_known import UPGRADE_CORDON_ANNOTATION
from argosy._diagnosis.why import Snapshot, unwell
from tests.unit.argosy._diagnosis.why.objects import (
    NOW,
    build_object,
    causes_of,
    condition,
    deployment,
    explain_first,
    node,
    pod,
    running_status,
)

WEB = deployment(running_status(), running_status())
CORDONED = node(spec={"unschedulable": True})


def pdb(name: str = "web", app: str = "web", limit: dict | None = None, **status: object) -> dict:
    spec = {"selector": {"matchLabels": {"app": app}}, **(limit or {"maxUnavailable": 1})}
    counts = {"expectedPods": 2, "currentHealthy": 2, "desiredHealthy": 1, "disruptionsAllowed": 1}
    counts["observedGeneration"] = 0 if "conditions" in status else 1
    return build_object("PodDisruptionBudget", name, metadata={"generation": 1}, spec=spec, status=counts | status)


def test_correct_pdb_is_healthy_and_blocks_no_drain() -> None:
    assert explain_first(pdb(), *WEB).is_healthy
    assert explain_first(
        pdb(),
        WEB[0] | {"spec": {"template": {"metadata": {"labels": {"app": "web"}}}}},
        pod("a", metadata={"labels": {"app": "other"}}),
    ).is_healthy
    assert causes_of(explain_first(CORDONED, pdb(), *WEB)) == ["it is cordoned and accepts no new pods"]


def test_a_node_that_an_upgrade_has_cordoned_is_not_to_be_uncordoned_by_hand() -> None:
    upgrading = node(spec={"unschedulable": True}, metadata={"annotations": {UPGRADE_CORDON_ANNOTATION: "{}"}})
    (finding,) = explain_first(upgrading).findings
    assert "an upgrade has cordoned" in finding.advice
    assert "uncordon" not in finding.command


UNCOUNTED = {"disruptionsAllowed": 0, "expectedPods": 0}


@pytest.mark.parametrize(
    ("objects", "cause"),
    [
        ([pdb("a"), pdb("b"), *WEB], "it cannot be evicted, because more than one PDB selects it: a, b"),
        (
            [pdb(limit={"minAvailable": 2}, desiredHealthy=2, disruptionsAllowed=0), *WEB],
            "it allows no eviction, even when all its pods are ready",
        ),
        (
            [pdb(conditions=[condition("DisruptionAllowed", "False", reason="SyncFailed")], **UNCOUNTED), *WEB],
            "it allows no eviction, because its pods cannot be counted",
        ),
        ([pdb(**UNCOUNTED), pod()], "it allows no eviction, because its pods have no controller"),
    ],
)
def test_blocking_pdb_is_reported_for_itself_its_namespace_and_a_cordoned_node(
    objects: list[dict], cause: str
) -> None:
    assert causes_of(explain_first(*objects)) == [cause]
    assert causes_of(unwell(Snapshot(objects, now=NOW), "shop")[0]) == [cause]
    assert causes_of(explain_first(CORDONED, *objects)) == [cause]
    assert explain_first(node(), *objects).is_healthy


def test_pdb_that_selects_nothing() -> None:
    assert causes_of(explain_first(pdb(app="wbe"), *WEB)) == ["its selector app=wbe matches no pod"]


def test_used_up_pdb_blocks_a_drain_only_of_ready_pods() -> None:
    objects = [
        pdb(currentHealthy=1, disruptionsAllowed=0),
        *deployment(running_status(), running_status(ready=False)),
    ]
    assert causes_of(explain_first(CORDONED, *objects)) == ["it allows no eviction until more of its pods are ready"]
    assert [each.subject for each in unwell(Snapshot(objects, now=NOW), "shop")] == ["deployment/web"]
    objects[-2]["spec"]["nodeName"] = "node-2"
    assert causes_of(explain_first(CORDONED, *objects)) == ["it is cordoned and accepts no new pods"]
