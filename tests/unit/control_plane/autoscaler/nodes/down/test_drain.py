"""Tests for what blocks a node's removal: pods without a controller, PDBs and annotations."""

import pytest

from argosy.control_plane.autoscaler.node_config import Settings
from argosy.control_plane.autoscaler.nodes.down import drain
from argosy.control_plane.autoscaler.nodes.down.drain import Blocked, Budgets
from argosy.objects import meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject
from tests.unit.control_plane.autoscaler.nodes_world import NOW, SETTINGS, budget, pod


def kept_by(item: JsonObject, budgets: Budgets | None = None, settings: Settings = SETTINGS) -> Blocked | None:
    found = drain.move([item], budgets or Budgets([]), settings, NOW).blocking
    return found.reason if found is not None else None


def aged(seconds: float, item: JsonObject) -> JsonObject:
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
        (pod("a", owner=""), Blocked.NOT_REPLICATED),
        (pod("a", owner="Gizmo"), Blocked.NOT_REPLICATED),
        (pod("a", owner="", annotations=SAFE), None),
        (pod("a", annotations=UNSAFE), Blocked.NOT_SAFE),
        (pod("a", owner="DaemonSet", annotations=UNSAFE), None),
        (pod("a", volumes=EMPTY_DIR), Blocked.LOCAL_STORAGE),
        (pod("a", volumes=[{"name": "h", "hostPath": {"path": "/x"}}]), Blocked.LOCAL_STORAGE),
        (pod("a", volumes=[{"name": "m", "emptyDir": {"medium": "Memory"}}]), None),
        (pod("a", volumes=EMPTY_DIR, annotations=SAFE), None),
        (
            pod("a", volumes=EMPTY_DIR, annotations={drain.SAFE_VOLUMES: "a, scratch"}),
            None,
        ),
        (
            pod("a", volumes=EMPTY_DIR, annotations={drain.SAFE_VOLUMES: "other"}),
            Blocked.LOCAL_STORAGE,
        ),
        (pod("a", namespace="kube-system"), Blocked.SYSTEM_UNMOVABLE),
        (aged(3599, pod("a", namespace="kube-system")), Blocked.SYSTEM_UNMOVABLE),
        (aged(3600, pod("a", namespace="kube-system")), None),
        (aged(3600, pod("a", namespace="kube-system", annotations=UNSAFE)), Blocked.NOT_SAFE),
        (pod("a", namespace="kube-system", owner="DaemonSet"), None),
        (pod("a", owner="", annotations={"kubernetes.io/config.mirror": "x"}), None),
        ({**pod("a", owner=""), "status": {"phase": "Succeeded"}}, None),
        (pod("a", owner="", priority=-11), None),
    ],
)  # fmt: skip
def test_pods_that_block_scale_down_give_their_reason(item: JsonObject, reason: Blocked | None) -> None:
    assert kept_by(item) is reason


def test_pdbs_block_scale_down() -> None:
    assert kept_by(pod("a"), Budgets([budget(0)])) is Blocked.BUDGET
    assert kept_by(pod("a"), Budgets([budget(1)])) is None
    assert kept_by(pod("a", namespace="kube-system"), Budgets([budget(1, "kube-system")])) is None
    assert kept_by(pod("a"), Budgets([budget(5), budget(5, name="two")])) is Blocked.BUDGET
    two = drain.move([pod("a"), pod("b")], Budgets([budget(1)]), SETTINGS, NOW).blocking
    assert two is not None
    assert meta.name(two.pod) == "b"


def test_flags_allow_draining_otherwise_blocking_pods() -> None:
    loose = Settings(
        skip_nodes_with_local_storage=False,
        skip_nodes_with_system_pods=False,
        skip_nodes_with_custom_controller_pods=False,
    )
    for item in (pod("a", volumes=EMPTY_DIR), pod("a", namespace="kube-system"), pod("a", owner="Gizmo")):
        assert kept_by(item, settings=loose) is None
    assert kept_by(pod("a", owner=""), settings=loose) is Blocked.NOT_REPLICATED
