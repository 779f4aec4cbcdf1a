"""Tests for in-place pod resize (KEP-1287) on a hollow node: allocation, actuation, status and persistence."""

import asyncio
import json
from typing import Any

import pytest

from argosy.node_agent.pod_spec.resources import PodLimits
from argosy.node_agent.runtime.interface import Resources, State
from argosy.objects import conditions
from argosy.objects.types import JsonObject
from tests.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, play

GIB, MIB = 1 << 30, 1 << 20


def sized(cpu: str, memory: str = "64Mi", *, limit_cpu: str = "", limit_memory: str = "") -> JsonObject:
    limits = {name: text for name, text in (("cpu", limit_cpu), ("memory", limit_memory)) if text}
    return {"requests": {"cpu": cpu, "memory": memory}, **({"limits": limits} if limits else {})}


def container(resources: JsonObject, name: str = "main", **more: Any) -> JsonObject:
    return {"name": name, "image": "busybox:1", "resources": resources, **more}


def put(world: World, *containers: JsonObject, name: str = "web", **spec: Any) -> None:
    made = make_pod(name, containers=list(containers), **spec)
    made["metadata"]["generation"] = 1
    made["status"]["qosClass"] = "Burstable"
    world.api.put("pods", made)


def ask(world: World, *resources: JsonObject, name: str = "web") -> None:
    """Change a pod's resources, as a patch of pods/resize does."""
    pod = world.pod(f"default/{name}")
    assert pod is not None
    pairs = zip(pod["spec"]["containers"], resources, strict=True)
    world.api.change("pods", f"default/{name}", {"spec": {"containers": [{**c, "resources": r} for c, r in pairs]}})


async def has(world: World, name: str = "main", pod: str = "web") -> Resources:
    """Return the resources that the runtime has for the running container."""
    sandboxes = {item.id for item in await world.runtime.list_sandboxes() if item.name == pod}
    rows = await world.runtime.list_containers()
    (row,) = [i for i in rows if i.name == name and i.state is State.RUNNING and i.sandbox_id in sandboxes]
    return world.runtime.resources(row.id)


def pending(world: World, name: str = "web") -> JsonObject:
    return conditions.get(world.pod(f"default/{name}") or {}, "PodResizePending") or {}


def progress(world: World, name: str = "web") -> JsonObject:
    return conditions.get(world.pod(f"default/{name}") or {}, "PodResizeInProgress") or {}


def resources_of(world: World, name: str = "web") -> JsonObject:
    found: JsonObject = world.container(f"default/{name}").get("resources") or {}
    return found


@scene(play)
async def test_a_running_pod_grows_and_shrinks_without_a_restart(world: World) -> None:
    first = sized("100m", "64Mi", limit_cpu="200m", limit_memory="128Mi")
    put(world, container(first))
    await world.running("default/web")
    told = world.container("default/web")
    assert (told["resources"], told["allocatedResources"]) == (first, first["requests"])
    larger = sized("1", "128Mi", limit_cpu="2", limit_memory="1Gi")
    ask(world, larger)
    await world.until(lambda: resources_of(world) == larger)
    now = await has(world)
    assert (now.cpu_shares, now.cpu_quota_us, now.memory_limit_bytes) == (1024, 200_000, GIB)
    smaller = sized("50m", "16Mi", limit_cpu="100m", limit_memory="32Mi")
    ask(world, smaller)
    await world.until(lambda: resources_of(world) == smaller)
    now = await has(world)
    assert (now.cpu_shares, now.cpu_quota_us, now.memory_limit_bytes) == (51, 10_000, 32 * MIB)
    await world.until(lambda: not progress(world))
    told = world.container("default/web")
    assert (told["restartCount"], told["allocatedResources"]) == (0, smaller["requests"])
    assert not pending(world)
    assert world.status("default/web")["observedGeneration"] == 3
    await world.until(lambda: len(world.events("ResizeCompleted")) == 2)
    words, _, shown = world.events("ResizeStarted")[0].partition(": ")
    assert words == "Pod resize started"
    assert json.loads(shown) == {"containers": [{"name": "main", "resources": larger}], "generation": 2}


@scene(play)
async def test_a_resize_waits_for_room_and_gets_it_when_another_pod_goes(world: World) -> None:
    put(world, container(sized("1")))
    put(world, container(sized("2")), name="other")
    await world.running("default/web")
    await world.running("default/other")
    ask(world, sized("3"))
    await world.until(lambda: pending(world).get("reason") == "Deferred")
    assert pending(world)["message"] == (
        "Node didn't have enough resource: cpu, requested: 3000, used: 2000, capacity: 4000"
    )
    assert pending(world)["observedGeneration"] == 2
    told = world.container("default/web")
    assert (told["resources"], told["allocatedResources"]["cpu"]) == (sized("1"), "1")
    await world.until(lambda: len(world.events("ResizeDeferred")) == 1)
    await world.delete("other")
    await world.until(lambda: resources_of(world) == sized("3"), 20)
    assert not pending(world)
    assert (await has(world)).cpu_shares == 3072


@scene(play)
async def test_a_pod_that_shrinks_makes_room_for_one_that_waits(world: World) -> None:
    put(world, container(sized("1")))
    put(world, container(sized("2")), name="other")
    await world.running("default/web")
    await world.running("default/other")
    ask(world, sized("3"))
    await world.until(lambda: pending(world).get("reason") == "Deferred")
    ask(world, sized("1"), name="other")
    await world.until(lambda: resources_of(world) == sized("3"), 10)


@scene(play)
async def test_resize_beyond_node_capacity_is_infeasible_until_reduced(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    ask(world, sized("5"))
    await world.until(lambda: pending(world).get("reason") == "Infeasible")
    assert pending(world)["message"] == "Node didn't have enough capacity: cpu, requested: 5000, capacity: 4000"
    await world.until(lambda: len(world.events("ResizeInfeasible")) == 1)
    assert world.events("ResizeInfeasible")[0].startswith("Pod resize Infeasible: {")
    assert resources_of(world) == sized("1")
    await asyncio.sleep(120)
    assert len(world.events("ResizeInfeasible")) == 1
    ask(world, sized("1"))
    await world.until(lambda: not pending(world))
    assert world.events("ResizeStarted") == []


@scene(play)
async def test_allocated_resize_counts_in_admission_of_new_pods(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    ask(world, sized("3"))
    await world.until(lambda: resources_of(world) == sized("3"))
    put(world, container(sized("2")), name="late")
    await world.until(lambda: world.status("default/late").get("phase") == "Failed")
    assert world.status("default/late")["reason"] == "OutOfcpu"


@pytest.mark.parametrize(("change", "count"), [(sized("2", "64Mi"), 0), (sized("1", "128Mi"), 1)])
@scene(play)
async def test_a_policy_restarts_the_container_for_its_resource_only(
    world: World, *, change: JsonObject, count: int
) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(world, container(sized("1"), resizePolicy=policy), container(sized("1"), "side"))
    await world.running("default/web")
    ask(world, change, sized("1"))
    await world.until(lambda: resources_of(world) == change and not progress(world))
    await world.running("default/web")
    assert world.container("default/web")["restartCount"] == count
    assert world.container("default/web", "side")["restartCount"] == 0
    assert (await has(world)).cpu_shares == (2048 if count == 0 else 1024)
    await world.until(lambda: len(world.events("ResizeCompleted")) == 1)
    assert ("Container main resize requires restart" in world.events("Killing")) == bool(count)


@scene(play)
async def test_resize_restart_keeps_other_containers_backoff(world: World) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(
        world,
        container(sized("1"), resizePolicy=policy),
        container(sized("1"), "main-2"),
        annotations={"fake.argosy.dev/exit-after-s.main-2": "1"},
    )

    def message() -> str:
        state = world.container("default/web", "main-2").get("state") or {}
        return str((state.get("waiting") or {}).get("message"))

    await world.until(lambda: message().startswith("back-off 20s"))
    ask(world, sized("1", "128Mi"), sized("1"))
    await world.until(lambda: world.container("default/web")["restartCount"] == 1, 10)
    await asyncio.sleep(3)
    assert message().startswith("back-off 20s")
    assert world.container("default/web", "main-2")["restartCount"] == 2


@scene(play)
async def test_a_sidecar_is_resized_and_an_init_container_keeps_what_it_had(world: World) -> None:
    inits = [container(sized("100m"), "init"), container(sized("100m"), "side", restartPolicy="Always")]
    put(world, container(sized("1")), initContainers=inits, annotations={"fake.argosy.dev/exit-after-s.init": "1"})
    await world.running("default/web")
    changed = [inits[0], {**inits[1], "resources": sized("500m")}]
    world.api.change("pods", "default/web", {"spec": {"initContainers": changed}})
    await world.until(lambda: world.container("default/web", "side")["resources"] == sized("500m"))
    assert (await has(world, "side")).cpu_shares == 512
    assert world.container("default/web", "init")["resources"] == sized("100m")


@scene(play)
async def test_failed_runtime_update_is_reported_and_retried(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    world.runtime.refuse_update = "cgroup is busy"
    ask(world, sized("2"))
    await world.until(lambda: progress(world).get("reason") == "Error")
    assert progress(world)["message"] == "cgroup is busy"
    told = world.container("default/web")
    assert (told["resources"], told["allocatedResources"]["cpu"]) == (sized("1"), "2")
    world.runtime.refuse_update = ""
    await world.until(lambda: resources_of(world) == sized("2") and not progress(world), 30)
    await world.until(lambda: len(world.events("ResizeCompleted")) == 1)
    assert len(world.events("ResizeError")) == 1


@scene(play)
async def test_the_same_amounts_in_other_units_change_nothing(world: World) -> None:
    put(world, container(sized("1", "1Gi", limit_memory="1Gi")))
    await world.running("default/web")
    other = sized("1000m", "1024Mi", limit_memory="1024Mi")
    ask(world, other)
    await world.until(lambda: resources_of(world) == other)
    assert world.container("default/web")["allocatedResources"] == other["requests"]
    assert world.events("ResizeStarted") == []


@pytest.mark.parametrize("forgets", [False, True])
@scene(play)
async def test_restarted_kubelet_keeps_allocated_resources(world: World, *, forgets: bool) -> None:
    put(world, container(sized("1")))
    put(world, container(sized("2")), name="other")
    await world.running("default/web")
    await world.running("default/other")
    ask(world, sized("3"))
    await world.until(lambda: pending(world).get("reason") == "Deferred")
    await world.stop()
    if forgets:
        world.runtime.kept.clear()
    world.start()
    await asyncio.sleep(20)
    assert pending(world)["reason"] == "Deferred"
    assert resources_of(world) == sized("1")
    assert (await has(world)).cpu_shares == 1024
    assert len(world.events("ResizeDeferred")) == 1


@scene(play)
async def test_restarted_kubelet_applies_an_allocated_resize(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    world.runtime.refuse_update = "not now"
    ask(world, sized("2"))
    await world.until(lambda: progress(world).get("reason") == "Error")
    await world.stop()
    world.runtime.refuse_update = ""
    world.start()
    await world.until(lambda: resources_of(world) == sized("2") and not progress(world))
    assert (await has(world)).cpu_shares == 2048
    assert world.container("default/web")["restartCount"] == 0


@scene(play)
async def test_resize_requested_while_kubelet_was_down_is_admitted_first(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    await world.stop()
    ask(world, sized("5"))
    world.start()
    await world.until(lambda: pending(world).get("reason") == "Infeasible")
    assert resources_of(world) == sized("1")


@scene(play)
async def test_allocation_checkpoint_is_deleted_with_the_pod(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    assert len(world.runtime.kept) == 1
    await world.delete("web")
    await world.until(lambda: world.pod("default/web") is None)
    assert world.runtime.kept == {}


@scene(play)
async def test_restarted_container_gets_the_current_allocation(world: World) -> None:
    put(world, container(sized("1")))
    await world.running("default/web")
    ask(world, sized("2"))
    await world.until(lambda: resources_of(world) == sized("2"))
    (row,) = await world.runtime.list_containers()
    world.runtime.kill(row.id, 1)
    await world.until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.running("default/web")
    assert (await has(world)).cpu_shares == 2048
    assert resources_of(world) == sized("2")


@scene(play)
async def test_pod_cgroup_grows_first_and_shrinks_last(world: World, *, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes = {"small": ("100m", "64Mi"), "large": ("500m", "256Mi")}
    small, large = (sized("50m", "16Mi", limit_cpu=cpu, limit_memory=ram) for cpu, ram in sizes.values())
    put(world, container(small), container(large, "other"))
    await world.running("default/web")
    assert world.agent is not None
    groups, steps = [("pod", 60, 320)], list[tuple[str, int, int]]()

    def make(_uid: str, _qos: str, limits: PodLimits) -> None:
        step = ("pod", limits.cpu_quota_us // 1000, limits.memory_limit_bytes // MIB)
        if step != groups[-1]:
            groups.append(step)
            steps.append(step)

    update = world.runtime.update_container

    async def updating(container_id: str, resources: Resources) -> None:
        name = next(item.name for item in await world.runtime.list_containers() if item.id == container_id)
        steps.append((name, resources.cpu_quota_us // 1000, resources.memory_limit_bytes // MIB))
        await update(container_id, resources)

    monkeypatch.setattr(world.agent.machine.cgroups, "make", make)
    monkeypatch.setattr(world.runtime, "update_container", updating)
    ask(world, large, large)
    await world.until(lambda: resources_of(world) == large and not progress(world))
    assert steps == [("pod", 100, 512), ("main", 50, 256)]
    steps.clear()
    ask(world, small, small)
    await world.until(lambda: resources_of(world) == small and not progress(world))
    assert steps == [("main", 10, 64), ("other", 10, 64), ("pod", 20, 128)]
    steps.clear()
    ask(world, large, small)
    await world.until(lambda: resources_of(world) == large and not progress(world))
    ask(world, small, large)
    await world.until(lambda: resources_of(world) == small and not progress(world))
    assert steps == [
        ("pod", 60, 320), ("main", 50, 256),
        ("main", 10, 64), ("other", 50, 256),
    ], "what gives back goes first, and the pod's group has room for either"  # fmt: skip


@scene(play)
async def test_restart_policy_allows_a_memory_limit_below_current_usage(
    world: World, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(world, container(sized("1", "64Mi", limit_memory="256Mi"), resizePolicy=policy))
    await world.running("default/web")
    assert world.agent is not None
    monkeypatch.setattr(world.agent.machine.cgroups, "memory_bytes", lambda _uid, _qos, _id="": 200 * MIB)
    less = sized("1", "64Mi", limit_memory="100Mi")
    ask(world, less)
    await world.until(lambda: resources_of(world) == less and not progress(world))
    assert world.container("default/web")["restartCount"] == 1
    assert world.events("ResizeError") == []


@scene(play)
async def test_memory_limit_below_current_usage_is_deferred(world: World, *, monkeypatch: pytest.MonkeyPatch) -> None:
    put(world, container(sized("1", "64Mi", limit_memory="256Mi")))
    await world.running("default/web")
    assert world.agent is not None
    used = {"bytes": 100 * MIB}
    cgroups = world.agent.machine.cgroups
    monkeypatch.setattr(cgroups, "memory_bytes", lambda _uid, _qos, _id="": used["bytes"])
    ask(world, sized("1", "64Mi", limit_memory="100Mi"))
    await world.until(lambda: progress(world).get("reason") == "Error")
    assert progress(world)["message"] == (
        "cannot decrease memory limits: [attempting to set pod memory limit (104857600) below current usage "
        '(104857600), attempting to set container "main" memory limit (104857600) below current usage '
        "(104857600)]"
    )
    assert (await has(world)).memory_limit_bytes == 256 * MIB
    used["bytes"] = 99 * MIB
    await world.until(lambda: not progress(world), 30)
    assert (await has(world)).memory_limit_bytes == 100 * MIB
