"""Tests for in-place pod resize (KEP-1287) on a hollow node: allocation, actuation, status and persistence."""

import asyncio
import json
from typing import Any

import pytest

from argosy._kube.objects import conditions
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod_spec.resources import PodCgroupLimits
from argosy.node_agent.runtime.interface import ContainerState, Resources
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

GIB, MIB = 1 << 30, 1 << 20


def make_resources(cpu: str, memory: str = "64Mi", *, limit_cpu: str = "", limit_memory: str = "") -> JsonObject:
    limits = {name: text for name, text in (("cpu", limit_cpu), ("memory", limit_memory)) if text}
    return {"requests": {"cpu": cpu, "memory": memory}, **({"limits": limits} if limits else {})}


def container(resources: JsonObject, name: str = "main", **more: Any) -> JsonObject:
    return {"name": name, "image": "busybox:1", "resources": resources, **more}


def put(world: World, *containers: JsonObject, name: str = "web", **spec: Any) -> None:
    made = make_pod(name, containers=list(containers), **spec)
    made["metadata"]["generation"] = 1
    made["status"]["qosClass"] = "Burstable"
    world.api.put("pods", made)


def request_resize(world: World, *resources: JsonObject, name: str = "web") -> None:
    """Change a pod's resources, as a patch of pods/resize does."""
    pod = world.pod(f"default/{name}")
    assert pod is not None
    pairs = zip(pod["spec"]["containers"], resources, strict=True)
    world.api.change("pods", f"default/{name}", {"spec": {"containers": [{**c, "resources": r} for c, r in pairs]}})


async def runtime_resources(world: World, name: str = "main", pod: str = "web") -> Resources:
    """Return the resources that the runtime has for the running container."""
    sandboxes = {item.id for item in await world.runtime.list_sandboxes() if item.name == pod}
    rows = await world.runtime.list_containers()
    (row,) = [i for i in rows if i.name == name and i.state is ContainerState.RUNNING and i.sandbox_id in sandboxes]
    return world.runtime.resources(row.id)


def pending_condition(world: World, name: str = "web") -> JsonObject:
    return conditions.get(world.pod(f"default/{name}") or {}, "PodResizePending") or {}


def in_progress_condition(world: World, name: str = "web") -> JsonObject:
    return conditions.get(world.pod(f"default/{name}") or {}, "PodResizeInProgress") or {}


def resources_of(world: World, name: str = "web") -> JsonObject:
    found: JsonObject = world.container(f"default/{name}").get("resources") or {}
    return found


@scene(run_on_node)
async def test_a_running_pod_grows_and_shrinks_without_a_restart(world: World) -> None:
    first = make_resources("100m", "64Mi", limit_cpu="200m", limit_memory="128Mi")
    put(world, container(first))
    await world.wait_for_ready("default/web")
    told = world.container("default/web")
    assert (told["resources"], told["allocatedResources"]) == (first, first["requests"])
    larger = make_resources("1", "128Mi", limit_cpu="2", limit_memory="1Gi")
    request_resize(world, larger)
    await world.wait_until(lambda: resources_of(world) == larger)
    now = await runtime_resources(world)
    assert (now.cpu_shares, now.cpu_quota_us, now.memory_limit_bytes) == (1024, 200_000, GIB)
    smaller = make_resources("50m", "16Mi", limit_cpu="100m", limit_memory="32Mi")
    request_resize(world, smaller)
    await world.wait_until(lambda: resources_of(world) == smaller)
    now = await runtime_resources(world)
    assert (now.cpu_shares, now.cpu_quota_us, now.memory_limit_bytes) == (51, 10_000, 32 * MIB)
    await world.wait_until(lambda: not in_progress_condition(world))
    told = world.container("default/web")
    assert (told["restartCount"], told["allocatedResources"]) == (0, smaller["requests"])
    assert not pending_condition(world)
    assert world.status("default/web")["observedGeneration"] == 3
    await world.wait_until(lambda: len(world.events("ResizeCompleted")) == 2)
    words, _, shown = world.events("ResizeStarted")[0].partition(": ")
    assert words == "Pod resize started"
    assert json.loads(shown) == {"containers": [{"name": "main", "resources": larger}], "generation": 2}


@scene(run_on_node)
async def test_a_resize_waits_for_room_and_gets_it_when_another_pod_goes(world: World) -> None:
    put(world, container(make_resources("1")))
    put(world, container(make_resources("2")), name="other")
    await world.wait_for_ready("default/web")
    await world.wait_for_ready("default/other")
    request_resize(world, make_resources("3"))
    await world.wait_until(lambda: pending_condition(world).get("reason") == "Deferred")
    assert pending_condition(world)["message"] == (
        "Node didn't have enough resource: cpu, requested: 3000, used: 2000, capacity: 4000"
    )
    assert pending_condition(world)["observedGeneration"] == 2
    told = world.container("default/web")
    assert (told["resources"], told["allocatedResources"]["cpu"]) == (make_resources("1"), "1")
    await world.wait_until(lambda: len(world.events("ResizeDeferred")) == 1)
    await world.delete("other")
    await world.wait_until(lambda: resources_of(world) == make_resources("3"), 20)
    assert not pending_condition(world)
    assert (await runtime_resources(world)).cpu_shares == 3072


@scene(run_on_node)
async def test_a_pod_that_shrinks_makes_room_for_one_that_waits(world: World) -> None:
    put(world, container(make_resources("1")))
    put(world, container(make_resources("2")), name="other")
    await world.wait_for_ready("default/web")
    await world.wait_for_ready("default/other")
    request_resize(world, make_resources("3"))
    await world.wait_until(lambda: pending_condition(world).get("reason") == "Deferred")
    request_resize(world, make_resources("1"), name="other")
    await world.wait_until(lambda: resources_of(world) == make_resources("3"), 10)


@scene(run_on_node)
async def test_resize_beyond_node_capacity_is_infeasible_until_reduced(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    request_resize(world, make_resources("5"))
    await world.wait_until(lambda: pending_condition(world).get("reason") == "Infeasible")
    assert (
        pending_condition(world)["message"]
        == "Node didn't have enough capacity: cpu, requested: 5000, capacity: 4000"
    )
    await world.wait_until(lambda: len(world.events("ResizeInfeasible")) == 1)
    assert world.events("ResizeInfeasible")[0].startswith("Pod resize Infeasible: {")
    assert resources_of(world) == make_resources("1")
    await asyncio.sleep(120)
    assert len(world.events("ResizeInfeasible")) == 1
    request_resize(world, make_resources("1"))
    await world.wait_until(lambda: not pending_condition(world))
    assert world.events("ResizeStarted") == []


@scene(run_on_node)
async def test_allocated_resize_counts_in_admission_of_new_pods(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    request_resize(world, make_resources("3"))
    await world.wait_until(lambda: resources_of(world) == make_resources("3"))
    put(world, container(make_resources("2")), name="late")
    await world.wait_until(lambda: world.status("default/late").get("phase") == "Failed")
    assert world.status("default/late")["reason"] == "OutOfcpu"


@pytest.mark.parametrize(("change", "count"), [(make_resources("2", "64Mi"), 0), (make_resources("1", "128Mi"), 1)])
@scene(run_on_node)
async def test_a_policy_restarts_the_container_for_its_resource_only(
    world: World, *, change: JsonObject, count: int
) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(world, container(make_resources("1"), resizePolicy=policy), container(make_resources("1"), "side"))
    await world.wait_for_ready("default/web")
    request_resize(world, change, make_resources("1"))
    await world.wait_until(lambda: resources_of(world) == change and not in_progress_condition(world))
    await world.wait_for_ready("default/web")
    assert world.container("default/web")["restartCount"] == count
    assert world.container("default/web", "side")["restartCount"] == 0
    assert (await runtime_resources(world)).cpu_shares == (2048 if count == 0 else 1024)
    await world.wait_until(lambda: len(world.events("ResizeCompleted")) == 1)
    assert ("Container main resize requires restart" in world.events("Killing")) == bool(count)


@scene(run_on_node)
async def test_resize_restart_keeps_other_containers_backoff(world: World) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(
        world,
        container(make_resources("1"), resizePolicy=policy),
        container(make_resources("1"), "main-2"),
        annotations={"fake.argosy.dev/exit-after-s.main-2": "1"},
    )

    def message() -> str:
        state = world.container("default/web", "main-2").get("state") or {}
        return str((state.get("waiting") or {}).get("message"))

    await world.wait_until(lambda: message().startswith("back-off 20s"))
    request_resize(world, make_resources("1", "128Mi"), make_resources("1"))
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1, 10)
    await asyncio.sleep(3)
    assert message().startswith("back-off 20s")
    assert world.container("default/web", "main-2")["restartCount"] == 2


@scene(run_on_node)
async def test_a_sidecar_is_resized_and_an_init_container_keeps_what_it_had(world: World) -> None:
    inits = [
        container(make_resources("100m"), "init"),
        container(make_resources("100m"), "side", restartPolicy="Always"),
    ]
    put(
        world,
        container(make_resources("1")),
        initContainers=inits,
        annotations={"fake.argosy.dev/exit-after-s.init": "1"},
    )
    await world.wait_for_ready("default/web")
    changed = [inits[0], {**inits[1], "resources": make_resources("500m")}]
    world.api.change("pods", "default/web", {"spec": {"initContainers": changed}})
    await world.wait_until(lambda: world.container("default/web", "side")["resources"] == make_resources("500m"))
    assert (await runtime_resources(world, "side")).cpu_shares == 512
    assert world.container("default/web", "init")["resources"] == make_resources("100m")


@scene(run_on_node)
async def test_failed_runtime_update_is_reported_and_retried(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    world.runtime.update_error = "cgroup is busy"
    request_resize(world, make_resources("2"))
    await world.wait_until(lambda: in_progress_condition(world).get("reason") == "Error")
    assert in_progress_condition(world)["message"] == "cgroup is busy"
    told = world.container("default/web")
    assert (told["resources"], told["allocatedResources"]["cpu"]) == (make_resources("1"), "2")
    world.runtime.update_error = ""
    await world.wait_until(
        lambda: resources_of(world) == make_resources("2") and not in_progress_condition(world), 30
    )
    await world.wait_until(lambda: len(world.events("ResizeCompleted")) == 1)
    assert len(world.events("ResizeError")) == 1


@scene(run_on_node)
async def test_the_same_amounts_in_other_units_change_nothing(world: World) -> None:
    put(world, container(make_resources("1", "1Gi", limit_memory="1Gi")))
    await world.wait_for_ready("default/web")
    other = make_resources("1000m", "1024Mi", limit_memory="1024Mi")
    request_resize(world, other)
    await world.wait_until(lambda: resources_of(world) == other)
    assert world.container("default/web")["allocatedResources"] == other["requests"]
    assert world.events("ResizeStarted") == []


@pytest.mark.parametrize("forgets", [False, True])
@scene(run_on_node)
async def test_restarted_kubelet_keeps_allocated_resources(world: World, *, forgets: bool) -> None:
    put(world, container(make_resources("1")))
    put(world, container(make_resources("2")), name="other")
    await world.wait_for_ready("default/web")
    await world.wait_for_ready("default/other")
    request_resize(world, make_resources("3"))
    await world.wait_until(lambda: pending_condition(world).get("reason") == "Deferred")
    await world.stop()
    if forgets:
        world.runtime.pod_checkpoints.clear()
    world.start()
    await asyncio.sleep(20)
    assert pending_condition(world)["reason"] == "Deferred"
    assert resources_of(world) == make_resources("1")
    assert (await runtime_resources(world)).cpu_shares == 1024
    assert len(world.events("ResizeDeferred")) == 1


@scene(run_on_node)
async def test_restarted_kubelet_applies_an_allocated_resize(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    world.runtime.update_error = "not now"
    request_resize(world, make_resources("2"))
    await world.wait_until(lambda: in_progress_condition(world).get("reason") == "Error")
    await world.stop()
    world.runtime.update_error = ""
    world.start()
    await world.wait_until(lambda: resources_of(world) == make_resources("2") and not in_progress_condition(world))
    assert (await runtime_resources(world)).cpu_shares == 2048
    assert world.container("default/web")["restartCount"] == 0


@scene(run_on_node)
async def test_resize_requested_while_kubelet_was_down_is_admitted_first(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    await world.stop()
    request_resize(world, make_resources("5"))
    world.start()
    await world.wait_until(lambda: pending_condition(world).get("reason") == "Infeasible")
    assert resources_of(world) == make_resources("1")


@scene(run_on_node)
async def test_allocation_checkpoint_is_deleted_with_the_pod(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    assert len(world.runtime.pod_checkpoints) == 1
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert world.runtime.pod_checkpoints == {}


@scene(run_on_node)
async def test_restarted_container_gets_the_current_allocation(world: World) -> None:
    put(world, container(make_resources("1")))
    await world.wait_for_ready("default/web")
    request_resize(world, make_resources("2"))
    await world.wait_until(lambda: resources_of(world) == make_resources("2"))
    (row,) = await world.runtime.list_containers()
    world.runtime.kill(row.id, 1)
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")
    assert (await runtime_resources(world)).cpu_shares == 2048
    assert resources_of(world) == make_resources("2")


@scene(run_on_node)
async def test_pod_cgroup_grows_first_and_shrinks_last(world: World, *, monkeypatch: pytest.MonkeyPatch) -> None:
    sizes = {"small": ("100m", "64Mi"), "large": ("500m", "256Mi")}
    small, large = (make_resources("50m", "16Mi", limit_cpu=cpu, limit_memory=ram) for cpu, ram in sizes.values())
    put(world, container(small), container(large, "other"))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    groups, steps = [("pod", 60, 320)], list[tuple[str, int, int]]()

    def make(_uid: str, _qos: str, limits: PodCgroupLimits) -> None:
        step = ("pod", limits.cpu_quota_us // 1000, limits.memory_limit_bytes // MIB)
        if step != groups[-1]:
            groups.append(step)
            steps.append(step)

    update = world.runtime.update_container

    async def updating(container_id: str, resources: Resources) -> None:
        name = next(item.name for item in await world.runtime.list_containers() if item.id == container_id)
        steps.append((name, resources.cpu_quota_us // 1000, resources.memory_limit_bytes // MIB))
        await update(container_id, resources)

    monkeypatch.setattr(world.agent.machine.cgroups, "ensure_pod_cgroup", make)
    monkeypatch.setattr(world.runtime, "update_container", updating)
    request_resize(world, large, large)
    await world.wait_until(lambda: resources_of(world) == large and not in_progress_condition(world))
    assert steps == [("pod", 100, 512), ("main", 50, 256)]
    steps.clear()
    request_resize(world, small, small)
    await world.wait_until(lambda: resources_of(world) == small and not in_progress_condition(world))
    assert steps == [("main", 10, 64), ("other", 10, 64), ("pod", 20, 128)]
    steps.clear()
    request_resize(world, large, small)
    await world.wait_until(lambda: resources_of(world) == large and not in_progress_condition(world))
    request_resize(world, small, large)
    await world.wait_until(lambda: resources_of(world) == small and not in_progress_condition(world))
    assert steps == [
        ("pod", 60, 320), ("main", 50, 256),
        ("main", 10, 64), ("other", 50, 256),
    ], "what gives back goes first, and the pod's group has room for either"  # fmt: skip


@scene(run_on_node)
async def test_restart_policy_allows_a_memory_limit_below_current_usage(
    world: World, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(world, container(make_resources("1", "64Mi", limit_memory="256Mi"), resizePolicy=policy))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    monkeypatch.setattr(world.agent.machine.cgroups, "memory_bytes", lambda _uid, _qos, _id="": 200 * MIB)
    less = make_resources("1", "64Mi", limit_memory="100Mi")
    request_resize(world, less)
    await world.wait_until(lambda: resources_of(world) == less and not in_progress_condition(world))
    assert world.container("default/web")["restartCount"] == 1
    assert world.events("ResizeError") == []


@scene(run_on_node)
async def test_memory_limit_below_current_usage_is_deferred(world: World, *, monkeypatch: pytest.MonkeyPatch) -> None:
    put(world, container(make_resources("1", "64Mi", limit_memory="256Mi")))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    used = {"bytes": 100 * MIB}
    cgroups = world.agent.machine.cgroups
    monkeypatch.setattr(cgroups, "memory_bytes", lambda _uid, _qos, _id="": used["bytes"])
    request_resize(world, make_resources("1", "64Mi", limit_memory="100Mi"))
    await world.wait_until(lambda: in_progress_condition(world).get("reason") == "Error")
    assert in_progress_condition(world)["message"] == (
        "cannot decrease memory limits: [attempting to set pod memory limit (104857600) below current usage "
        '(104857600), attempting to set container "main" memory limit (104857600) below current usage '
        "(104857600)]"
    )
    assert (await runtime_resources(world)).memory_limit_bytes == 256 * MIB
    used["bytes"] = 99 * MIB
    await world.wait_until(lambda: not in_progress_condition(world), 30)
    assert (await runtime_resources(world)).memory_limit_bytes == 100 * MIB


@scene(run_on_node)
async def test_running_and_waiting_init_containers_are_resized(world: World) -> None:
    small, large = make_resources("100m", limit_memory="64Mi"), make_resources("500m", limit_memory="96Mi")
    put(world, container(small), initContainers=[container(small, "first"), container(small, "second")])
    await world.wait_until(lambda: world.status("default/web").get("initContainerStatuses", [{}])[0].get("resources"))
    changed = [container(large, "first"), container(large, "second")]
    world.api.change("pods", "default/web", {"spec": {"initContainers": changed}})
    await world.wait_until(lambda: world.container("default/web", "first")["resources"] == large)
    assert (await runtime_resources(world, "first")).memory_limit_bytes == 96 * MIB
    assert world.status("default/web")["allocatedResources"] == large["requests"]
    (row,) = await world.runtime.list_containers()
    world.runtime.kill(row.id, 0)
    await world.wait_until(lambda: "running" in world.container("default/web", "second")["state"])
    assert (await runtime_resources(world, "second")).cpu_shares == 512


@scene(run_on_node)
async def test_pod_level_resize_reaches_the_containers_that_inherit_its_limits(world: World) -> None:
    policy = [{"resourceName": "memory", "restartPolicy": "RestartContainer"}]
    put(
        world,
        container({}),
        container({"limits": {"cpu": "100m"}}, "restarts", resizePolicy=policy),
        container({"limits": {"memory": "32Mi"}}, "own", resizePolicy=policy),
        resources=make_resources("1", limit_memory="128Mi"),
    )
    await world.wait_for_ready("default/web")
    larger = make_resources("2", limit_memory="256Mi")
    world.api.change("pods", "default/web", {"spec": {"resources": larger}})
    await world.wait_until(lambda: world.status("default/web")["resources"]["limits"]["memory"] == "256Mi")
    names = ("main", "restarts", "own")
    assert [(await runtime_resources(world, name)).memory_limit_bytes // MIB for name in names] == [256, 256, 32]
    assert [world.container("default/web", name)["restartCount"] for name in names] == [0, 1, 0]
    assert resources_of(world) == {}
    assert world.container("default/web", "restarts")["resources"]["limits"] == {"cpu": "100m", "memory": "256Mi"}
    assert not in_progress_condition(world)


@scene(run_on_node)
async def test_pod_level_resize_waits_for_room_and_for_usage_to_drop_across_restarts(
    world: World, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    first, second = make_resources("1", limit_memory="256Mi"), make_resources("3", limit_memory="96Mi")
    put(world, container({"limits": {"memory": "64Mi"}}), resources=first)
    put(world, container(make_resources("2")), name="other")
    await world.wait_for_ready("default/web")
    await world.wait_for_ready("default/other")
    assert world.agent is not None
    cgroups, limits = type(world.agent.machine.cgroups), set[int]()
    monkeypatch.setattr(cgroups, "memory_bytes", lambda *_: 100 * MIB)
    monkeypatch.setattr(cgroups, "ensure_pod_cgroup", lambda *given: limits.add(given[-1].memory_limit_bytes))
    world.api.change("pods", "default/web", {"spec": {"resources": second}})
    await world.wait_until(lambda: pending_condition(world).get("reason") == "Deferred")
    assert world.status("default/web")["allocatedResources"] == first["requests"]
    await world.delete("other")
    await world.wait_until(lambda: in_progress_condition(world).get("reason") == "Error")
    await world.stop()
    world.start()
    await asyncio.sleep(30)
    status = world.status("default/web")
    assert (status["allocatedResources"], status["resources"]) == (second["requests"], first)
    assert "attempting to set pod memory limit" in in_progress_condition(world)["message"]
    assert 96 * MIB not in limits
    monkeypatch.setattr(cgroups, "memory_bytes", lambda *_: MIB)
    await world.wait_until(lambda: world.status("default/web")["resources"] == second)
    assert 96 * MIB in limits


@scene(run_on_node)
async def test_checkpoint_without_pod_level_resources_starts_no_resize(world: World) -> None:
    own = {"limits": {"cpu": "1"}}
    put(world, container(own), resources=make_resources("1", limit_memory="128Mi"), overhead={"memory": "8Mi"})
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    files, uid = world.agent.machine.files, (world.pod("default/web") or {})["metadata"]["uid"]
    for checkpoint in ({"allocated": {"main": own}, "actual": {}}, {}):
        await world.stop()
        files.save_allocation(uid, checkpoint)
        world.start()
        await asyncio.sleep(30)
        assert world.events("ResizeStarted") == []
        assert world.status("default/web")["allocatedResources"] == {"cpu": "1", "memory": "72Mi"}


@scene(run_on_node)
async def test_restarted_container_does_not_inherit_a_pending_pod_level_limit(world: World) -> None:
    put(world, container({}), resources=make_resources("1", limit_cpu="1"))
    await world.wait_for_ready("default/web")
    world.api.change("pods", "default/web", {"spec": {"resources": make_resources("5", limit_cpu="5")}})
    await world.wait_until(lambda: pending_condition(world))
    (row,) = await world.runtime.list_containers()
    world.runtime.kill(row.id, 1)
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    assert (await runtime_resources(world)).cpu_quota_us == 100_000
