"""Tests for what blocks a node's removal: pods without a controller, PDBs and annotations."""

import pytest

from argosy._kube.objects import meta
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.node_config import NodeAutoscalerConfig
from argosy.control_plane.autoscaler.nodes.down import drain
from argosy.control_plane.autoscaler.nodes.down.drain import BlockingReason, PdbTracker
from tests.unit.control_plane.autoscaler.nodes_world import NOW, SETTINGS, make_pdb, pod


def blocking_reason(
    item: JsonObject, budgets: PdbTracker | None = None, settings: NodeAutoscalerConfig = SETTINGS
) -> BlockingReason | None:
    found = drain.plan_drain([item], budgets or PdbTracker([]), settings, NOW).blocking
    return found.reason if found is not None else None


def with_age(seconds: float, item: JsonObject) -> JsonObject:
    return {**item, "metadata": {**item["metadata"], "creationTimestamp": rfc3339(NOW - seconds)}}


EMPTY_DIR = [{"name": "scratch", "emptyDir": {}}]

SAFE = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}

UNSAFE = {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}


@pytest.mark.parametrize(
    ("item", "reason"),
    [
        (pod("a"), None),
        (pod("a", owner="Job"), None),
        (pod("a", owner="StatefulSet"), None),
        (pod("a", owner=""), BlockingReason.NOT_REPLICATED),
        (pod("a", owner="Gizmo"), BlockingReason.NOT_REPLICATED),
        (pod("a", owner="", annotations=SAFE), None),
        (pod("a", annotations=UNSAFE), BlockingReason.NOT_SAFE_TO_EVICT),
        (pod("a", owner="DaemonSet", annotations=UNSAFE), None),
        (pod("a", volumes=EMPTY_DIR), BlockingReason.LOCAL_STORAGE),
        (pod("a", volumes=[{"name": "h", "hostPath": {"path": "/x"}}]), BlockingReason.LOCAL_STORAGE),
        (pod("a", volumes=[{"name": "m", "emptyDir": {"medium": "Memory"}}]), None),
        (pod("a", volumes=EMPTY_DIR, annotations=SAFE), None),
        (
            pod("a", volumes=EMPTY_DIR, annotations={drain.SAFE_VOLUMES_ANNOTATION: "a, scratch"}),
            None,
        ),
        (
            pod("a", volumes=EMPTY_DIR, annotations={drain.SAFE_VOLUMES_ANNOTATION: "other"}),
            BlockingReason.LOCAL_STORAGE,
        ),
        (pod("a", namespace="kube-system"), BlockingReason.UNMOVABLE_SYSTEM_POD),
        (with_age(3599, pod("a", namespace="kube-system")), BlockingReason.UNMOVABLE_SYSTEM_POD),
        (with_age(3600, pod("a", namespace="kube-system")), None),
        (with_age(3600, pod("a", namespace="kube-system", annotations=UNSAFE)), BlockingReason.NOT_SAFE_TO_EVICT),
        (pod("a", namespace="kube-system", owner="DaemonSet"), None),
        (pod("a", owner="", annotations={"kubernetes.io/config.mirror": "x"}), None),
        ({**pod("a", owner=""), "status": {"phase": "Succeeded"}}, None),
        (pod("a", owner="", priority=-11), None),
    ],
)  # fmt: skip
def test_pods_that_block_scale_down_give_their_reason(item: JsonObject, reason: BlockingReason | None) -> None:
    assert blocking_reason(item) is reason


def test_pdbs_block_scale_down() -> None:
    assert blocking_reason(pod("a"), PdbTracker([make_pdb(0)])) is BlockingReason.NOT_ENOUGH_PDB
    assert blocking_reason(pod("a"), PdbTracker([make_pdb(1)])) is None
    assert blocking_reason(pod("a", namespace="kube-system"), PdbTracker([make_pdb(1, "kube-system")])) is None
    assert (
        blocking_reason(pod("a"), PdbTracker([make_pdb(5), make_pdb(5, name="two")])) is BlockingReason.NOT_ENOUGH_PDB
    )
    two = drain.plan_drain([pod("a"), pod("b")], PdbTracker([make_pdb(1)]), SETTINGS, NOW).blocking
    assert two is not None
    assert meta.name(two.pod) == "b"


def test_flags_allow_draining_otherwise_blocking_pods() -> None:
    loose = NodeAutoscalerConfig(
        skip_nodes_with_local_storage=False,
        skip_nodes_with_system_pods=False,
        skip_nodes_with_custom_controller_pods=False,
    )
    for item in (pod("a", volumes=EMPTY_DIR), pod("a", namespace="kube-system"), pod("a", owner="Gizmo")):
        assert blocking_reason(item, settings=loose) is None
    assert blocking_reason(pod("a", owner=""), settings=loose) is BlockingReason.NOT_REPLICATED


@pytest.mark.parametrize(("overdue_s", "is_awaited"), [(59, True), (61, False)])
def test_pod_that_is_stuck_terminating_does_not_keep_a_lost_node(overdue_s: int, is_awaited: bool) -> None:
    item = pod("stuck")
    item["metadata"]["deletionTimestamp"] = rfc3339(NOW - overdue_s)
    assert drain.plan_drain([item], PdbTracker([]), SETTINGS, NOW).pods == ([item] if is_awaited else [])
