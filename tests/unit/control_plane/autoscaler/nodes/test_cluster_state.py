"""Tests for tracking upcoming nodes, nodes being removed, and the limit on unready nodes."""

from argosy._kube.objects.types import JsonObject
from argosy.control_plane.autoscaler.nodes.cluster_state import ClusterStateRegistry, is_cluster_healthy
from argosy.control_plane.autoscaler.nodes.down import scale_down
from argosy.control_plane.autoscaler.nodes.provider import Instance, InstanceState, ProviderSnapshot
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS, group, node


def test_target_size_without_instances_times_out() -> None:
    registry, made = ClusterStateRegistry(SETTINGS), group("g", target=3)
    offer = ProviderSnapshot({"g": made}, {"g": (Instance("g-1", InstanceState.RUNNING),)})
    states, _ = registry.update_groups(offer, [node("g-1")], {}, 0.0)
    assert states["g"].upcoming_count == 2
    states, _ = registry.update_groups(offer, [node("g-1")], {}, 900.0)
    assert (states["g"].missing_instances, states["g"].upcoming_count) == (2, 0)


def test_node_being_deleted_is_not_counted_as_upcoming() -> None:
    registry, made = ClusterStateRegistry(SETTINGS), group("g", least=1, target=2)
    nodes = [node("g-1"), node("g-2")]
    offer = ProviderSnapshot({"g": made}, {"g": (Instance("g-1"), Instance("g-2"))})
    states, _ = registry.update_groups(offer, nodes, {"g-1": False}, 0.0)
    assert (states["g"].upcoming_count, states["g"].deleting) == (0, ["g-1"])
    assert scale_down.count_removable_nodes(states["g"]) == 0
    lowered = ProviderSnapshot({"g": group("g", least=1, target=1)}, offer.instances)
    states, _ = registry.update_groups(lowered, nodes, {"g-1": True}, 10.0)
    assert states["g"].upcoming_count == 0
    assert scale_down.count_removable_nodes(states["g"]) == 0


def test_a_machine_whose_deletion_failed_is_still_overdue() -> None:
    registry, late_s = ClusterStateRegistry(SETTINGS), SETTINGS.max_node_provision_time

    def list_overdue(state: InstanceState, now_s: float) -> list[str]:
        offer = ProviderSnapshot({"g": group("g", target=1)}, {"g": (Instance("g-1", state),)})
        return [item.name for item in registry.update_groups(offer, [], {}, now_s)[0]["g"].long_unregistered]

    assert list_overdue(InstanceState.RUNNING, 0.0) == []
    assert list_overdue(InstanceState.RUNNING, late_s) == ["g-1"]
    assert list_overdue(InstanceState.DELETING, late_s + 10) == []
    assert list_overdue(InstanceState.RUNNING, late_s + 20) == ["g-1"]


def test_cluster_health_tolerates_a_number_and_share_of_unready_nodes() -> None:
    def cluster(ready: int, unready: int) -> list[JsonObject]:
        old = {"creationTimestamp": "2000-01-01T00:00:00Z"}
        made = [node(f"n-{number}", ready=number < ready) for number in range(ready + unready)]
        return [{**item, "metadata": {**item["metadata"], **old}} for item in made]

    now_s = 1.7e9
    assert is_cluster_healthy(cluster(0, 3), SETTINGS, now_s)
    assert not is_cluster_healthy(cluster(4, 4), SETTINGS, now_s)
    assert is_cluster_healthy(cluster(6, 4), SETTINGS, now_s)
