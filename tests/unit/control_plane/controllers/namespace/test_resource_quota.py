"""Tests for counting and releasing quota, including custom resources and writes through two API servers."""

import asyncio
from typing import Any

import pytest

from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import ADMIN_API, MANAGER_API, Cluster, run
from tests.unit.control_plane.controllers.garbage_collection.test_controller import config_map
from tests.unit.control_plane.controllers.garbage_collection.test_controller_custom_resources import (
    WIDGETS,
    install_crd,
    widget,
)

NAME = "resourcequota-controller"


def quota(name: str = "q", scopes: tuple[str, ...] = (), **hard: str) -> JsonObject:
    named = {key.replace("__", "/").replace("_", "."): value for key, value in hard.items()}
    spec: JsonObject = {"hard": named, **({"scopes": list(scopes)} if scopes else {})}
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec}


def pod(name: str, **spec: Any) -> JsonObject:
    container = {"name": "c", "image": "c:1", "resources": {"requests": {"cpu": "500m"}}}
    metadata = {"name": name, "namespace": "default"}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": [container], **spec}}


async def get_quota_usage(cluster: Cluster, name: str = "q") -> dict[str, str]:
    found = await cluster.get("resourcequotas", f"default/{name}")
    assert found is not None
    return dict(found["status"]["used"])


async def exceeds_quota(cluster: Cluster, plural: str, obj: JsonObject) -> bool:
    try:
        await cluster.create(plural, obj)
    except ApiError as error:
        return error.code == 403 and "exceeded quota" in error.message
    return False


@scene(run)
async def test_usage_counts_existing_objects_and_releases_deleted_ones(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.settle(2)
    await cluster.create("configmaps", config_map("a"))
    await cluster.create("pods", pod("p"))
    await cluster.create("resourcequotas", quota(pods="1", requests_cpu="1", configmaps="2", count__pods="9"))
    await cluster.settle(2)
    assert await get_quota_usage(cluster) == {
        "pods": "1",
        "requests.cpu": "500m",
        "configmaps": "1",
        "count/pods": "1",
    }
    assert await exceeds_quota(cluster, "pods", pod("q"))
    await cluster.delete("pods", "default/p")
    await cluster.delete("configmaps", "default/a")
    await cluster.settle(3)
    assert await get_quota_usage(cluster) == {"pods": "0", "requests.cpu": "0", "configmaps": "0", "count/pods": "0"}
    await cluster.create("pods", pod("q"))
    assert (await get_quota_usage(cluster))["pods"] == "1"


@scene(run)
async def test_finished_pods_release_quota_and_scopes_are_counted_separately(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.settle(2)
    await cluster.create("resourcequotas", quota("long", ("NotTerminating",), pods="5"))
    await cluster.create("resourcequotas", quota("short", ("Terminating",), pods="1"))
    await cluster.settle(2)
    await cluster.create("pods", pod("a"))
    await cluster.create("pods", pod("b", activeDeadlineSeconds=60))
    assert await get_quota_usage(cluster, "long") == await get_quota_usage(cluster, "short") == {"pods": "1"}
    assert await exceeds_quota(cluster, "pods", pod("c", activeDeadlineSeconds=60))
    found = await cluster.get("pods", "default/b")
    assert found is not None
    await cluster.resource("pods").update_status({**found, "status": {"phase": "Succeeded"}})
    await cluster.settle(3)
    assert await get_quota_usage(cluster, "short") == {"pods": "0"}
    assert await get_quota_usage(cluster, "long") == {"pods": "1"}


@scene(run)
async def test_pod_given_an_active_deadline_is_released_from_its_old_quota(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.settle(2)
    await cluster.create("resourcequotas", quota("long", ("NotTerminating",), pods="5"))
    await cluster.create("resourcequotas", quota("short", ("Terminating",), pods="1"))
    await cluster.settle(2)
    await cluster.create("pods", pod("a"))
    await cluster.settle(2)
    await cluster.resource("pods").patch("a", {"spec": {"activeDeadlineSeconds": 60}}, namespace="default")
    await cluster.settle(3)
    assert (await get_quota_usage(cluster, "long"), await get_quota_usage(cluster, "short")) == (
        {"pods": "0"},
        {"pods": "1"},
    )


@scene(run)
async def test_custom_resources_are_counted(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.create("resourcequotas", quota(count__widgets_example_com="1"))
    await cluster.settle(2)
    await install_crd(cluster)
    await cluster.create(WIDGETS, widget("one"))
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "1"}
    assert await exceeds_quota(cluster, WIDGETS, widget("two"))
    await cluster.settle(40)
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "1"}
    await cluster.delete(WIDGETS, "default/one")
    await cluster.settle(5)
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "0"}


@scene(run)
async def test_periodic_resync_corrects_wrong_usage(cluster: Cluster) -> None:
    cluster.start_controllers(NAME, resource_quota_sync_period=20.0)
    await cluster.create("resourcequotas", quota(configmaps="5"))
    await cluster.settle(2)
    await cluster.create("configmaps", config_map("a"))
    for _ in range(2):
        try:
            await cluster.create("configmaps", config_map("a"))
        except ApiError as error:
            assert error.reason == "AlreadyExists"
    assert await get_quota_usage(cluster) == {"configmaps": "3"}
    await cluster.settle(30)
    assert await get_quota_usage(cluster) == {"configmaps": "1"}


@scene(run)
async def test_two_api_servers_cannot_exceed_the_quota(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.create("resourcequotas", quota(configmaps="7"))
    await cluster.settle(2)
    one = cluster.client.resource("", "v1", "configmaps")
    two = Client(cluster.network.host("second"), [MANAGER_API]).resource("", "v1", "configmaps")
    assert ADMIN_API != MANAGER_API
    made = 0

    async def create(number: int) -> None:
        nonlocal made
        try:
            await (one if number % 2 else two).create(config_map(f"c{number}"))
        except ApiError as error:
            assert error.code == 403, error.status
        else:
            made += 1

    await asyncio.gather(*(create(number) for number in range(24)))
    assert (made, await get_quota_usage(cluster)) == (7, {"configmaps": "7"})
    await cluster.settle(20)
    assert await get_quota_usage(cluster) == {"configmaps": "7"}


@scene(run)
async def test_downsized_pod_releases_quota_once_the_resize_is_actuated(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.settle(2)
    await cluster.create("resourcequotas", quota(requests_cpu="1"))
    await cluster.settle(2)
    made = await cluster.create("pods", pod("p"))
    large = {"requests": {"cpu": "500m"}}
    told = {"name": "c", "allocatedResources": large["requests"], "resources": large}
    made = await cluster.resource("pods").update_status(
        {**made, "status": {**made["status"], "phase": "Running", "containerStatuses": [told]}}
    )
    small = {"requests": {"cpu": "100m"}}
    container = {**made["spec"]["containers"][0], "resources": small}
    asked = {**made, "spec": {**made["spec"], "containers": [container]}}
    made = await cluster.resource("pods").update(asked, subresource="resize")
    await cluster.settle(3)
    assert await get_quota_usage(cluster) == {"requests.cpu": "500m"}
    told = {"name": "c", "allocatedResources": small["requests"], "resources": small}
    await cluster.resource("pods").update_status({**made, "status": {**made["status"], "containerStatuses": [told]}})
    await cluster.settle(3)
    assert await get_quota_usage(cluster) == {"requests.cpu": "100m"}


@scene(run)
async def test_custom_resources_are_counted_after_their_crd_is_recreated(cluster: Cluster) -> None:
    cluster.start_controllers(NAME, "garbage-collector-controller")
    await install_crd(cluster)
    await cluster.create("resourcequotas", quota(count__widgets_example_com="1"))
    await cluster.settle(2)
    await cluster.client.customresourcedefinitions.delete("widgets.example.com")
    await cluster.settle(5)
    await install_crd(cluster)
    await cluster.create(WIDGETS, widget("a"))
    await cluster.settle(5)
    await cluster.delete(WIDGETS, "default/a")
    await cluster.settle(5)
    assert await get_quota_usage(cluster) == {"count/widgets.example.com": "0"}


@scene(run)
async def test_pod_level_downsize_releases_quota(cluster: Cluster) -> None:
    cluster.start_controllers(NAME)
    await cluster.settle(2)
    await cluster.create("resourcequotas", quota(requests_cpu="1"))
    await cluster.settle(2)
    whole = pod("p")
    whole["spec"]["resources"] = {"requests": {"cpu": "900m"}}
    made = await cluster.create("pods", whole)
    await cluster.settle(3)
    made["spec"]["resources"] = {"requests": {"cpu": "600m"}}
    await cluster.resource("pods").update(made, subresource="resize")
    await cluster.settle(3)
    assert await get_quota_usage(cluster) == {"requests.cpu": "600m"}


@pytest.mark.parametrize("is_quota_first", [False, True])
@pytest.mark.parametrize(("upstream_timing", "counted_s"), [(False, 10), (True, 300)])
@scene(run)
async def test_a_quota_rejects_the_objects_of_a_new_crd_until_it_counts_them(
    cluster: Cluster, *, is_quota_first: bool, upstream_timing: bool, counted_s: float
) -> None:
    cluster.start_controllers(NAME, upstream_timing=upstream_timing)
    await cluster.settle(2)
    if not is_quota_first:
        await install_crd(cluster, 1)
    await cluster.create("resourcequotas", quota(count__widgets_example_com="1", configmaps="1"))
    if is_quota_first:
        await install_crd(cluster, 1)
    await cluster.settle(counted_s - 4)
    assert await get_quota_usage(cluster) == {"configmaps": "0"}
    with pytest.raises(ApiError, match="status unknown for quota"):
        await cluster.create(WIDGETS, widget("a"))
    await cluster.settle(2)
    await cluster.create(WIDGETS, widget("a"))
    assert await get_quota_usage(cluster) == {"configmaps": "0", "count/widgets.example.com": "1"}
