"""Tests for the delays and orderings of a pod's syncs, by default and with `--upstream-timing`."""

import asyncio
from functools import partial
from itertools import pairwise
from typing import Any
from unittest import mock

import pytest

from argosy._kube.network_policy.policy import parse_pod, strip_unused_pod_fields
from argosy._kube.objects import conditions
from argosy._kube.objects.sandbox_addresses import READY_TO_START_CONDITION, read_addresses
from argosy.node_agent.pod.machine_interfaces import VolumeError
from argosy.node_agent.runtime.fake import FakeLatencies
from argosy.node_agent.runtime.interface import UNAVAILABLE, RuntimeFailure
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

run = partial(run_on_node, start=False)
both_timings = pytest.mark.parametrize("upstream_timing", [False, True])


async def measure_retries_s(world: World, owner: object, method: str, error: Exception, count: int) -> list[float]:
    """Make a method that a new pod needs keep failing, and return the first intervals between its calls."""
    calls_s: list[float] = []

    async def fail(*_arguments: Any) -> None:
        calls_s.append(world.host.clock.monotonic())
        raise error

    with mock.patch.object(owner, method, fail):
        world.api.put("pods", make_pod())
        while len(calls_s) <= count:  # virtual time
            await asyncio.sleep(5)
    return [later - earlier for earlier, later in pairwise(calls_s)][:count]


async def measure_deletion_s(world: World) -> float:
    """Delete the pod, and return the seconds until it is gone."""
    deleted_s = world.host.clock.monotonic()
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None, 120)
    return world.host.clock.monotonic() - deleted_s


@pytest.mark.parametrize(("upstream_timing", "last_s"), [(False, [10, 10, 10, 10]), (True, [32, 64, 122, 122])])
@scene(run)
async def test_the_backoff_of_a_volume(world: World, *, upstream_timing: bool, last_s: list[float]) -> None:
    volumes = world.start(upstream_timing=upstream_timing).context.volumes
    found = await measure_retries_s(world, volumes, "set_up", VolumeError("data", "not found"), 10)
    assert found[-4:] == pytest.approx(last_s, abs=0.1)


@both_timings
@pytest.mark.parametrize(
    ("method", "reason"), [("run_sandbox", ""), ("create_container", ""), ("create_container", UNAVAILABLE)]
)
@scene(run)
async def test_the_backoff_of_a_failed_sync(world: World, *, method: str, reason: str, upstream_timing: bool) -> None:
    world.start(upstream_timing=upstream_timing)
    found = await measure_retries_s(world, world.runtime, method, RuntimeFailure("planned", reason), 5)
    # The first syncs are also triggered by the pod's own status and its new sandbox.
    assert all(10 <= each < 15.1 for each in found[3:]) if upstream_timing else found[3] < 10


@both_timings
@scene(run)
async def test_starts_and_exits_are_reported_at_once_or_after_a_relist(
    world: World, *, upstream_timing: bool
) -> None:
    world.start(upstream_timing=upstream_timing)
    await asyncio.sleep(5)
    clock, starts_s, exits_s = world.host.clock, [], []
    for number in range(4):
        key = f"default/p{number}"
        await asyncio.sleep(-clock.monotonic() % 1 + number / 4)
        begun_s = clock.monotonic()
        world.api.put("pods", make_pod(f"p{number}", restartPolicy="Never"))
        await world.wait_for_ready(key)
        starts_s.append(clock.monotonic() - begun_s)
        await asyncio.sleep(2 + -clock.monotonic() % 1 + number / 4)
        begun_s = clock.monotonic()
        world.runtime.kill(world.container(key)["containerID"].rpartition("/")[2], 1)
        await world.wait_until(lambda key=key: "terminated" in world.container(key)["state"])
        exits_s.append(clock.monotonic() - begun_s)
    for longest_s in (max(starts_s), max(exits_s)):
        assert 0.7 < longest_s < 1.4 if upstream_timing else longest_s < 0.4


@scene(run_on_node)
async def test_a_deletion_waits_for_post_start_however_long_it_takes(world: World) -> None:
    hooks = {"postStart": {"sleep": {"seconds": 100}}, "preStop": {"sleep": {"seconds": 5}}}
    world.api.put("pods", make_pod(containers=[{"name": "main", "image": "busybox:1", "lifecycle": hooks}]))
    await world.wait_until(lambda: world.events("Started"))
    assert await measure_deletion_s(world) == pytest.approx(105, abs=1.5)


@pytest.mark.parametrize(("volumes_s", "gone_s"), [(0, 50 + 30), (1000, 0)])
@scene(run)
async def test_a_deletion_waits_for_an_image_pull_but_not_for_volumes(
    world: World, *, volumes_s: float, gone_s: float
) -> None:
    volumes = world.start().context.volumes
    world.runtime.times = FakeLatencies(pull_s=50.0)

    async def set_up_slowly(*_arguments: Any) -> None:
        await asyncio.sleep(volumes_s)

    with mock.patch.object(volumes, "set_up", set_up_slowly):
        containers = [{"name": "main", "image": "large:1"}]
        world.api.put("pods", make_pod(containers=containers, annotations={"fake.argosy.dev/stop-after-s": "1000"}))
        await world.wait_until(lambda: world.status("default/web").get("containerStatuses"))
        assert await measure_deletion_s(world) == pytest.approx(gone_s, abs=1)


@pytest.mark.parametrize(("version", "ready_to_start"), [("1.35", "False"), ("1.36", "True")])
@scene(run)
async def test_only_policies_and_faults_learn_the_pod_ip_during_post_start(
    world: World, *, emulate: Any, version: str, ready_to_start: str
) -> None:
    emulate(version)
    world.start()
    hooks = {"postStart": {"sleep": {"seconds": 20}}}
    world.api.put("pods", make_pod(containers=[{"name": "main", "image": "busybox:1", "lifecycle": hooks}]))
    await world.wait_until(lambda: world.events("Started"))
    await asyncio.sleep(15)
    assert not {"podIP", "podIPs"} & world.status("default/web").keys()
    assert world.condition("default/web", READY_TO_START_CONDITION) == ready_to_start
    early = parse_pod(strip_unused_pod_fields(world.pod("default/web")))
    await world.wait_until(lambda: "podIP" in world.status("default/web"), 7)
    started = world.pod("default/web")
    assert read_addresses(started) == [started["status"]["podIP"]]
    assert early == parse_pod(strip_unused_pod_fields(started))
    assert "message" not in conditions.get(started, READY_TO_START_CONDITION)
