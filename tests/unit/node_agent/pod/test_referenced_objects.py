"""Tests for when pods see changes of the ConfigMaps and Secrets that they refer to."""

import asyncio
from functools import partial
from typing import Any
from unittest import mock

import pytest

from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


def put_settings(world: World, value: str, **fields: object) -> None:
    metadata = {"name": "settings", "namespace": "default"}
    world.api.put("configmaps", {"kind": "ConfigMap", "metadata": metadata, "data": {"a": value}, **fields})


def reader(name: str, **spec: object) -> JsonObject:
    container = {"name": "main", "image": "busybox:1", "envFrom": [{"configMapRef": {"name": "settings"}}]}
    return make_pod(name, containers=[container], **spec)


async def value_for_new_pod(world: World, name: str, **spec: object) -> str:
    """Start a pod that refers to the ConfigMap, and return the value that the kubelet then has."""
    world.api.put("pods", reader(name, **spec))
    await world.wait_until(lambda: world.container(f"default/{name}").get("containerID"))
    assert world.agent is not None
    found = await world.agent.objects.config_map("default", "settings")
    assert found is not None
    return str(found["data"]["a"])


@pytest.mark.parametrize(("immutable", "expected"), [(True, "old"), (False, "new")])
@scene(run_on_node)
async def test_a_recreated_immutable_object_stays_cached_while_a_pod_uses_it(
    world: World, *, immutable: bool, expected: str
) -> None:
    put_settings(world, "old", immutable=immutable)
    assert await value_for_new_pod(world, "first") == "old"
    world.api.remove("configmaps", "default/settings")
    put_settings(world, "new", immutable=immutable)
    await asyncio.sleep(100)
    assert await value_for_new_pod(world, "second") == expected

    for name in ("first", "second"):
        await world.delete(name)
    await world.wait_until(lambda: not world.api.all("pods"))
    assert await value_for_new_pod(world, "third") == "new"


@scene(run_on_node)
async def test_a_finished_pod_does_not_keep_an_immutable_object_cached(world: World) -> None:
    put_settings(world, "old", immutable=True)
    ends = {"fake.argosy.dev/exit-after-s": "1"}
    assert await value_for_new_pod(world, "job", restartPolicy="Never", annotations=ends) == "old"
    await world.wait_until(lambda: world.status("default/job")["phase"] == "Succeeded")
    world.api.remove("configmaps", "default/settings")
    put_settings(world, "new", immutable=True)
    assert await value_for_new_pod(world, "next") == "new"


@pytest.mark.parametrize(
    ("settings", "earliest_s", "latest_s"),
    [({}, 4, 10), ({"sync_frequency": 20}, 14, 30), ({"upstream_timing": True}, 54, 90)],
)
@scene(partial(run_on_node, start=False))
async def test_a_changed_config_map_refreshes_volumes_at_the_next_sync(
    world: World, *, settings: dict[str, Any], earliest_s: float, latest_s: float
) -> None:
    volumes = world.start(**settings).context.volumes
    put_settings(world, "old")
    world.api.put("pods", reader("web"))
    await world.wait_for_ready("default/web")
    await asyncio.sleep(5)
    with mock.patch.object(volumes, "set_up", wraps=volumes.set_up) as refresh:
        changed_s = world.host.clock.monotonic()
        world.api.change("configmaps", "default/settings", {"data": {"a": "new"}})
        await world.wait_until(lambda: refresh.called, latest_s)
        assert world.host.clock.monotonic() - changed_s >= earliest_s
        world.api.change("pods", "default/web", {"metadata": {"annotations": {"sync": "now"}}})
        await world.wait_until(lambda: refresh.call_count > 1, 1)


@scene(run_on_node)
async def test_the_periodic_sync_of_a_pod_is_skipped_while_nothing_changes(world: World) -> None:
    put_settings(world, "old")
    await value_for_new_pod(world, "web")
    await asyncio.sleep(1)
    volumes = world.agent.context.volumes
    with mock.patch.object(volumes, "set_up", wraps=volumes.set_up) as refresh:
        await asyncio.sleep(35)
        assert not refresh.called
        world.api.change("configmaps", "default/settings", {"data": {"a": "new"}})
        await asyncio.sleep(15)
        assert refresh.call_count == 1


@pytest.mark.parametrize("has_neighbor", [False, True])
@scene(run_on_node)
async def test_a_container_starts_as_soon_as_its_config_map_appears(world: World, *, has_neighbor: bool) -> None:
    pod = reader("web")
    pod["spec"]["containers"] += [{"name": "neighbor", "image": "busybox:1"}] * has_neighbor
    world.api.put("pods", pod)
    await asyncio.sleep(31)
    put_settings(world, "late")
    await world.wait_until(lambda: world.container("default/web", "main").get("containerID"), 0.5)
