"""Tests that pods needing newer runtime features either get them or do not run."""

from argosy._base.pb import cri_pb2 as pb
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.runtime import interface as rt
from argosy.node_agent.runtime.cri_convert import container_config_to_proto, sandbox_config_to_proto
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node


def node_status(world: World) -> JsonObject:
    return meta.status(world.api.one("nodes", NODE) or {})


def pod_with_read_only_mount(name: str, mode: str) -> JsonObject:
    mount = {"name": "v", "mountPath": "/v", "readOnly": True, "recursiveReadOnly": mode}
    return make_pod(name, containers=[{"name": "main", "image": "busybox:1", "volumeMounts": [mount]}])


@scene(run_on_node)
async def test_a_user_namespace_reaches_the_runtime(world: World) -> None:
    features = {"recursiveReadOnlyMounts": True, "userNamespaces": True}
    assert node_status(world)["runtimeHandlers"] == [{"name": "", "features": features}]
    sent, create = [], world.runtime.create_container

    async def noted(sandbox_id: str, config: rt.ContainerConfig, sandbox: rt.SandboxConfig) -> str:
        sent.append((sandbox_config_to_proto(sandbox), container_config_to_proto(config)))
        return await create(sandbox_id, config, sandbox)

    world.runtime.create_container = noted
    world.api.put("pods", make_pod("own", hostUsers=False, securityContext={"supplementalGroupsPolicy": "Strict"}))
    await world.wait_for_ready("default/own")
    world.api.put("pods", make_pod("plain", hostUsers=True))
    await world.wait_for_ready("default/plain")
    mappings = [pb.IDMapping(host_id=65536, container_id=0, length=65536)]
    for message in sent[0]:
        context = message.linux.security_context
        assert context.namespace_options.userns_options == pb.UserNamespace(mode=pb.POD, uids=mappings, gids=mappings)
        assert context.supplemental_groups_policy == pb.Strict
    assert not any(item.linux.security_context.namespace_options.HasField("userns_options") for item in sent[1])
    assert (world.agent.machine.metrics.user_namespace_starts, world.agent.machine.metrics.user_namespace_errors) == (
        1,
        0,
    )


def test_mounts_are_mapped_as_their_container() -> None:
    security = rt.SecurityContext(user_namespace_ids=rt.IdRange(131072, 65536))
    config = rt.ContainerConfig("c", 0, "i", "i", mounts=[rt.Mount("/a", "/b")], security=security)
    (mount,) = container_config_to_proto(config).mounts
    assert list(mount.uidMappings) == list(mount.gidMappings) == [pb.IDMapping(host_id=131072, length=65536)]


@scene(run_on_node)
async def test_a_runtime_without_user_namespaces_runs_no_such_pod(world: World) -> None:
    world.runtime.handlers = ()
    await world.wait_until(lambda: not {"runtimeHandlers", "features"} & set(node_status(world)))
    world.api.put("pods", make_pod(hostUsers=False))
    await world.wait_until(lambda: world.events("FailedCreatePodSandBox"))
    assert (
        "runtime does not support user namespaces: the node needs at least containerd 2"
        in world.events("FailedCreatePodSandBox")[0]
    )
    world.runtime.handlers = (rt.RuntimeHandler(""), rt.RuntimeHandler("runc", user_namespaces=True))
    await world.wait_until(lambda: world.events("FailedCreatePodSandBox")[-1].endswith("whose handler is runc"))
    assert not world.runtime.sandboxes()
    assert world.agent.machine.metrics.user_namespace_errors >= 2


@scene(run_on_node)
async def test_recursive_read_only_follows_runtime_support(world: World) -> None:
    async def told(name: str, mode: str) -> str:
        world.api.put("pods", pod_with_read_only_mount(name, mode))
        await world.wait_for_ready(f"default/{name}")
        return world.container(f"default/{name}")["volumeMounts"][0]["recursiveReadOnly"]

    assert [await told(mode.lower(), mode) for mode in ("Enabled", "IfPossible", "Disabled")] == [
        "Enabled",
        "Enabled",
        "Disabled",
    ]
    world.runtime.handlers = ()
    assert await told("modest", "IfPossible") == "Disabled"
    world.api.put("pods", pod_with_read_only_mount("strict", "Enabled"))
    await world.wait_until(lambda: any("not supported by the runtime" in said for said in world.events("Failed")))


@scene(run_on_node, start=False)
async def test_a_node_may_have_a_handler_of_its_own_for_user_namespaces(world: World) -> None:
    world.runtime.handlers = (rt.RuntimeHandler(""), rt.RuntimeHandler("runc", user_namespaces=True))
    world.start(user_namespaces_handler="runc")
    world.api.put("pods", make_pod(hostUsers=False))
    await world.wait_for_ready("default/web")
