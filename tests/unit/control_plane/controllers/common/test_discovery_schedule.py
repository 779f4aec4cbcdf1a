"""Tests for when the garbage collector and the quota controller repeat API discovery."""

import pytest

from argosy._sdk.client import Client
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.garbage_collection.test_controller import config_map
from tests.unit.control_plane.controllers.garbage_collection.test_controller_custom_resources import (
    DEFINITION,
    DEFINITIONS,
    WIDGETS,
    install_crd,
    widget,
)
from tests.unit.control_plane.controllers.namespace.test_resource_quota import get_quota_usage, quota

CONTROLLERS = ("garbage-collector-controller", "resourcequota-controller")


@pytest.fixture
def requested(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the paths of discovery requests."""
    paths: list[str] = []
    get_raw = Client.get_raw
    monkeypatch.setattr(Client, "get_raw", lambda client, path: paths.append(path) or get_raw(client, path))
    return paths


@pytest.mark.parametrize("name", CONTROLLERS)
@scene(run, polls=True)
async def test_polls_are_skipped_unless_something_has_changed_or_is_unavailable(
    cluster: Cluster, *, name: str, requested: list[str]
) -> None:
    async def count_polls(duration_s: float) -> int:
        requested.clear()
        await cluster.settle(duration_s)
        return requested.count("/apis")

    cluster.start_controllers(name)
    await cluster.settle(15)
    assert await count_polls(90) == 3
    await cluster.create(DEFINITIONS, DEFINITION)
    assert (await count_polls(4), await count_polls(6), await count_polls(20)) == (0, 1, 0)
    service = {"namespace": "default", "name": "nobody"}
    spec = {"group": "away.example.com", "version": "v1", "groupPriorityMinimum": 1500, "versionPriority": 15}
    made = {"metadata": {"name": "v1.away.example.com"}, "spec": {**spec, "service": service}}
    await cluster.create("apiservices.apiregistration.k8s.io", made)
    assert await count_polls(60) == 6


@scene(run)
async def test_objects_are_collected_and_counted_after_their_version_is_replaced(cluster: Cluster) -> None:
    cluster.start_controllers(*CONTROLLERS)
    await install_crd(cluster)
    await cluster.create("resourcequotas", quota(count__widgets_example_com="5"))
    await cluster.settle(2)
    owner = await cluster.create("configmaps", config_map("owner"))
    (old,) = DEFINITION["spec"]["versions"]
    versions = [{**old, "served": False, "storage": False}, {**old, "name": "v2"}]
    await cluster.patch(DEFINITIONS, WIDGETS, {"spec": {"versions": versions}})
    await cluster.settle(11)
    widgets = cluster.client.resource("example.com", "v2", "widgets")
    await widgets.create({**widget("owned", owner), "apiVersion": "example.com/v2"})
    await cluster.settle(2)
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "1"}
    await cluster.delete("configmaps", "default/owner")
    await cluster.settle(3)
    assert (await widgets.list(namespace="default")).items == []
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "0"}
