"""Tests that a change to one CRD makes the garbage collector and quotas discover only its API group."""

import pytest

from argosy.client import Client
from argosy.control_plane.controllers.common.api_changes import MAX_CHANGED_GROUPS
from argosy.control_plane.controllers.namespace.resource_quota import ResourceQuotaController
from argosy.objects.types import JsonObject
from tests.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.garbage_collection.test_controller import config_map, names
from tests.unit.control_plane.controllers.garbage_collection.test_controller_custom_resources import (
    DEFINITION,
    DEFINITIONS,
    WIDGETS,
    install_crd,
    widget,
)
from tests.unit.control_plane.controllers.namespace.test_resource_quota import get_quota_usage, quota

CONTROLLERS = ("garbage-collector-controller", "resourcequota-controller")


def crd_in(group: str) -> JsonObject:
    return {**DEFINITION, "metadata": {"name": f"widgets.{group}"}, "spec": {**DEFINITION["spec"], "group": group}}


@pytest.fixture
def requested(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """Record the paths of discovery requests."""
    paths: list[str] = []
    get_raw = Client.get_raw
    monkeypatch.setattr(Client, "get_raw", lambda client, path: paths.append(path) or get_raw(client, path))
    return paths


@scene(run)
async def test_a_crd_costs_the_discovery_of_its_group_and_no_other_quota(
    cluster: Cluster, *, requested: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster.start_controllers(*CONTROLLERS)
    await install_crd(cluster)
    await cluster.create("resourcequotas", quota(count__widgets_example_com="1"))
    await cluster.settle(3)
    requested.clear()
    enqueued: list[JsonObject] = []
    monkeypatch.setattr(ResourceQuotaController, "enqueue", lambda _self, obj: enqueued.append(obj))
    await cluster.create(DEFINITIONS, crd_in("new.example.com"))
    await cluster.settle(3)
    await cluster.delete(DEFINITIONS, "widgets.new.example.com")
    await cluster.settle(3)
    assert set(requested) == {"/apis/new.example.com", "/apis/new.example.com/v1"}
    assert enqueued == []


@scene(run)
async def test_a_burst_of_crds_shares_discoveries_and_the_last_is_collected(
    cluster: Cluster, *, requested: list[str]
) -> None:
    cluster.start_controllers(CONTROLLERS[0])
    await cluster.settle(2)
    requested.clear()
    count = 2 * MAX_CHANGED_GROUPS
    for number in range(count):
        await cluster.create(DEFINITIONS, crd_in(f"g{number}.example.com"))
    await install_crd(cluster)
    await cluster.create("configmaps", config_map("owned", await cluster.create(WIDGETS, widget("top"))))
    await cluster.delete(WIDGETS, "default/top", propagation="Background")
    await cluster.settle(1)
    assert await names(cluster) == []
    assert requested.count("/apis") < 5


@scene(run)
async def test_constant_changes_do_not_postpone_the_full_discovery(cluster: Cluster, *, requested: list[str]) -> None:
    cluster.start_controllers(CONTROLLERS[0])
    await install_crd(cluster)
    await cluster.settle(2)
    requested.clear()
    for number in range(8):
        await cluster.patch(DEFINITIONS, WIDGETS, {"metadata": {"labels": {"round": str(number)}}})
        await cluster.settle(5)
    assert requested.count("/apis") == 1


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
    await cluster.settle(2)
    widgets = cluster.client.resource("example.com", "v2", "widgets")
    await widgets.create({**widget("owned", owner), "apiVersion": "example.com/v2"})
    await cluster.settle(2)
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "1"}
    await cluster.delete("configmaps", "default/owner")
    await cluster.settle(3)
    assert (await widgets.list(namespace="default")).items == []
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "0"}
