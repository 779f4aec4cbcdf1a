"""Tests that the autoscaler keeps a machine whose own disk holds a volume or a snapshot."""

import pytest

from argosy._kube.objects import snapshots
from argosy.control_plane.autoscaler.nodes.node_data import find_kept_data, list_node_volumes
from argosy.control_plane.autoscaler.nodes.provider import Instance
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.nodes_world import NodesWorld, group, node, run
from tests.unit.deploy.lifecycle.node_drain.test_node_losses import local_path_volume


@pytest.mark.parametrize("state", ["ready", "unready", "unregistered"])
@scene(run)
async def test_an_idle_machine_is_kept_until_its_volume_is_gone(cluster: NodesWorld, *, state: str) -> None:
    cluster.api.put("nodes", node("base", cpu="100m"))
    cluster.start(group("small"), scale_down_unneeded_time=30, scale_down_unready_time=30, max_node_provision_time=60)
    cluster.add_pods(1)
    await cluster.settle(60)
    cluster.api.put("persistentvolumes", local_path_volume("Retain", "Released", "small-1"))
    cluster.remove_pods()
    if state == "unready":
        cluster.api.change("nodes", "small-1", {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}})
    elif state == "unregistered":
        cluster.api.remove("nodes", "small-1")
    await cluster.settle(1000)
    assert cluster.provider.calls == ["increase small 1"]
    assert not cluster.events("ScaleDownFailed")
    cluster.api.remove("persistentvolumes", "pvc-1")
    await cluster.settle(200)
    assert cluster.provider.calls[1:] == ["delete small small-1"]


def test_snapshots_and_the_providers_findings_keep_a_node_but_deleted_and_foreign_volumes_do_not() -> None:
    volumes = list_node_volumes([local_path_volume("Delete", "Released"), local_path_volume("Retain", "Bound", "b")])
    assert find_kept_data(node("n"), Instance("n"), volumes) == ""
    assert find_kept_data(node("n"), Instance("n", kept_data="volume x"), volumes) == "volume x"
    marked = node("n", annotations={snapshots.HAS_SNAPSHOTS_MARKER: "true"})
    assert find_kept_data(marked, None, volumes) == "a volume snapshot"
