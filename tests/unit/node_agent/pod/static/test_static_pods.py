"""Tests for static pods and their mirror pods on a hollow node."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence

from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.pod.static import manifest
from argosy.node_agent.pod.static.sources import Manifest
from argosy.node_agent.runtime.fake import FAKE_ANNOTATION_PREFIX
from argosy.node_agent.runtime.interface import ContainerState
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node
from tests.unit.node_agent.pod.static.manifests import WEB, manifest_yaml

MIRROR = f"default/web-{NODE}"
SLOW = {"annotations": {FAKE_ANNOTATION_PREFIX + "stop-after-s": "20"}}


class FakeManifestSource:
    def __init__(self) -> None:
        self.manifests: list[Manifest] = []
        self._changed = asyncio.Event()

    def set_manifests(self, *texts: str) -> None:
        self.manifests = [
            Manifest(f"{at}.yaml", *manifest.parse_manifest(text.encode(), f"{at}.yaml", "file", NODE))
            for at, text in enumerate(texts)
        ]
        self._changed.set()

    async def watch(self) -> AsyncIterator[Sequence[Manifest]]:
        while True:
            self._changed.clear()
            yield self.manifests
            await self._changed.wait()


def run_with_manifests(test: Callable[[World, FakeManifestSource], Awaitable[None]]) -> None:
    async def begin(world: World) -> None:
        folder = FakeManifestSource()
        world.manifests = [folder]
        world.start()
        await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"))
        await test(world, folder)

    run_on_node(begin, start=False)


def mirror(world: World) -> JsonObject:
    return world.pod(MIRROR) or {}


def running_pod_uids(world: World) -> list[str]:
    """Return the UIDs of the pods that have a ready sandbox."""
    return [sandbox.uid for sandbox in world.runtime.sandboxes() if sandbox.ready]


async def containers(world: World) -> list[str]:
    return [item.id for item in await world.runtime.list_containers() if item.state is ContainerState.RUNNING]


@scene(run_with_manifests)
async def test_static_pod_runs_once_and_is_mirrored_until_it_ends(world: World, folder: FakeManifestSource) -> None:
    folder.set_manifests(manifest_yaml(metadata=SLOW))
    await world.wait_for_ready(MIRROR)
    (uid,) = running_pod_uids(world)
    notes, node = meta.annotations(mirror(world)), world.api.one("nodes", NODE)
    assert notes[meta.MIRROR] == notes[manifest.CONFIG_HASH_ANNOTATION] == uid != meta.uid(mirror(world))
    assert meta.owner_references(mirror(world)) == [
        {"apiVersion": "v1", "kind": "Node", "name": NODE, "uid": meta.uid(node), "controller": True}
    ]
    assert "observedGeneration" not in world.status(MIRROR)
    folder.set_manifests()
    await asyncio.sleep(15)
    assert world.status(MIRROR)["phase"] == "Running", "it has its grace period"
    await world.wait_until(lambda: not mirror(world) and not world.runtime.sandboxes(), 7)


@scene(run_with_manifests)
async def test_changing_the_mirror_pod_does_not_affect_the_static_pod(
    world: World, folder: FakeManifestSource
) -> None:
    folder.set_manifests(WEB)
    await world.wait_for_ready(MIRROR)
    before = await containers(world), world.status(MIRROR)
    for harm in (30, 0, {"status": {"phase": "Failed"}}):
        old = meta.uid(mirror(world))
        if isinstance(harm, int):
            await world.delete(f"web-{NODE}", harm)
        else:
            world.api.change("pods", MIRROR, harm)
        await world.wait_until(lambda old=old: meta.uid(mirror(world)) not in ("", old), 2)
        await world.wait_for_ready(MIRROR)
    world.api.change("pods", MIRROR, {"spec": {"activeDeadlineSeconds": 1, "containers": [{"name": "x"}]}})
    await asyncio.sleep(70)
    assert (await containers(world), world.status(MIRROR)) == before


@scene(run_with_manifests)
async def test_a_changed_manifest_begins_as_soon_as_the_old_pod_has_ended(
    world: World, folder: FakeManifestSource
) -> None:
    folder.set_manifests(manifest_yaml(metadata=SLOW))
    await world.wait_for_ready(MIRROR)
    first = running_pod_uids(world)
    for image in ("never:1", "other:1"):
        folder.set_manifests(manifest_yaml(main={"image": image}))
        await asyncio.sleep(9.5)
        assert running_pod_uids(world) == first
    await world.wait_until(lambda: running_pod_uids(world) not in ([], first), 2)
    await world.wait_until(lambda: world.container(MIRROR).get("image") == "other:1", 1)
    assert running_pod_uids(world) == [meta.annotations(mirror(world))[meta.MIRROR]]
    assert not world.events("Pulling")


@scene(run_with_manifests)
async def test_a_renamed_pod_waits_for_its_port(world: World, folder: FakeManifestSource) -> None:
    port = {"ports": [{"containerPort": 80}]}
    folder.set_manifests(manifest_yaml("old", SLOW, port, hostNetwork=True))
    await world.wait_for_ready(f"default/old-{NODE}")
    folder.set_manifests(manifest_yaml("web", None, port, hostNetwork=True))
    await world.wait_for_ready(MIRROR)


@scene(run_with_manifests)
async def test_a_manifest_that_comes_back_at_once_runs_again(world: World, folder: FakeManifestSource) -> None:
    folder.set_manifests(manifest_yaml(metadata=SLOW))
    await world.wait_for_ready(MIRROR)
    first = await containers(world)
    folder.set_manifests()
    await asyncio.sleep(1)
    folder.set_manifests(manifest_yaml(metadata=SLOW))
    await asyncio.sleep(25)
    await world.wait_for_ready(MIRROR)
    assert len(now := await containers(world)) == 1
    assert now != first


@scene(run_with_manifests)
async def test_kubelet_restart_leaves_static_pods_unchanged(world: World, folder: FakeManifestSource) -> None:
    init = [{"name": "first", "image": "busybox:1"}]
    folder.set_manifests(
        manifest_yaml(
            metadata={"annotations": {FAKE_ANNOTATION_PREFIX + "exit-after-s.first": "1"}}, initContainers=init
        )
    )
    await world.wait_for_ready(MIRROR)
    before = mirror(world)
    await asyncio.sleep(100)
    await world.stop()
    world.start()
    await asyncio.sleep(100)
    assert mirror(world) == before
    await world.stop()
    await world.runtime.remove_container(world.container(MIRROR, "first")["containerID"].rpartition("/")[2])
    world.start()
    await asyncio.sleep(100)
    assert (world.condition(MIRROR, "Ready"), world.container(MIRROR, "first")["ready"]) == ("True", True)


@scene(run_with_manifests)
async def test_manifest_changes_while_kubelet_was_down_are_reconciled(
    world: World, folder: FakeManifestSource
) -> None:
    folder.set_manifests(WEB, manifest_yaml("gone"))
    await world.wait_for_ready(MIRROR)
    await world.wait_for_ready(f"default/gone-{NODE}")
    await world.stop()
    folder.set_manifests(manifest_yaml(main={"image": "other:1"}))
    world.start()
    await world.wait_until(lambda: world.container(MIRROR).get("image") == "other:1")
    await world.wait_for_ready(MIRROR)
    assert len(world.runtime.sandboxes()) == len(world.api.all("pods")) == 1


@scene(run_with_manifests)
async def test_pods_of_a_source_that_has_not_answered_are_left_alone(
    world: World, folder: FakeManifestSource
) -> None:
    folder.set_manifests(WEB)
    await world.wait_for_ready(MIRROR)
    before = await containers(world), mirror(world)
    await world.stop()
    folder.manifests = [Manifest("http://pods.test", was_ever_read=False)]
    world.start()
    await asyncio.sleep(200)
    assert (await containers(world), mirror(world)) == before


@scene(run_with_manifests)
async def test_no_api_server_is_needed(world: World, folder: FakeManifestSource) -> None:
    await world.stop()
    world.api.is_away = True
    folder.set_manifests(WEB)
    world.start()
    await world.wait_until(lambda: running_pod_uids(world), 5)
    first = running_pod_uids(world)
    folder.set_manifests(manifest_yaml(main={"image": "other:1"}))
    await world.wait_until(lambda: running_pod_uids(world) not in ([], first), 5)
    await asyncio.sleep(1)
    (killed,) = await containers(world)
    world.runtime.kill(killed, 1)
    await asyncio.sleep(30)
    assert not mirror(world)
    world.api.is_away = False
    await world.wait_for_ready(MIRROR)
    assert world.container(MIRROR)["restartCount"] == 1


@scene(run_with_manifests)
async def test_restart_policies_and_rules_hold(world: World, folder: FakeManifestSource) -> None:
    exits = {
        "annotations": {FAKE_ANNOTATION_PREFIX + "exit-after-s": "1", FAKE_ANNOTATION_PREFIX + "exit-code": "42"}
    }
    rule = {"action": "Restart", "exitCodes": {"operator": "In", "values": [42]}}
    ruled = {"restartPolicy": "Never", "restartPolicyRules": [rule]}
    folder.set_manifests(
        manifest_yaml("web", exits, restartPolicy="Never"),
        manifest_yaml("again", exits, ruled, restartPolicy="Never"),
    )
    await world.wait_until(lambda: world.container(f"default/again-{NODE}").get("restartCount") == 2)
    before = mirror(world)
    assert (before["status"]["phase"], world.container(MIRROR)["restartCount"]) == ("Failed", 0)
    await world.stop()
    world.start()
    await asyncio.sleep(100)
    assert mirror(world) == before


@scene(run_with_manifests)
async def test_static_pod_is_critical_and_preempts_others(world: World, folder: FakeManifestSource) -> None:
    asks = {"resources": {"requests": {"cpu": "3"}}}
    containers_ = [{"name": "main", "image": "busybox:1", **asks}]
    world.api.put("pods", make_pod("plain", containers=containers_))
    await world.wait_for_ready("default/plain")
    folder.set_manifests(manifest_yaml(main=asks))
    await world.wait_for_ready(MIRROR)
    assert world.status("default/plain")["reason"] == "Preempting"
    world.api.put("pods", make_pod("system", containers=containers_, priority=2_000_001_000))
    await world.wait_until(lambda: world.status("default/system").get("reason") == "OutOfcpu")
    assert world.condition(MIRROR, "Ready") == "True"


@scene(run_with_manifests)
async def test_annotations_do_not_make_an_api_pod_static(world: World, folder: FakeManifestSource) -> None:
    world.api.put("pods", make_pod("posing", annotations={meta.CONFIG_SOURCE: "file"}))
    world.api.put("pods", make_pod("stray", annotations={meta.MIRROR: "x"}))
    await world.wait_for_ready("default/posing")
    assert world.pod("default/stray") is None
    await world.delete("posing")
    await world.wait_until(lambda: not world.api.all("pods") and not world.runtime.sandboxes())


@scene(run_with_manifests)
async def test_static_pod_errors_emit_node_events(world: World, folder: FakeManifestSource) -> None:
    refusal = errors.not_found("", "namespaces", "default")
    world.api.fail = lambda verb, resource, _: refusal if (verb, resource) == ("create", "pods") else None
    folder.set_manifests(WEB, manifest_yaml(main={"image": "other:1"}))
    await world.wait_until(lambda: world.events("FailedCreateMirrorPod"))
    assert world.events("FailedCreateMirrorPod")[0].endswith('cannot be created: namespaces "default" not found')
    assert world.events("FailedValidation") == [
        f"1.yaml: duplicate pod name {MIRROR}, ignoring; already defined in 0.yaml"
    ]
    world.api.fail = lambda *_: None
    await world.wait_for_ready(MIRROR)
    assert world.container(MIRROR)["image"] == "busybox:1"


@scene(run_on_node, start=False)
async def test_static_pod_waits_for_preloaded_images(world: World) -> None:
    """The sandbox image is one of them, and the runtime would otherwise pull it from a registry."""
    folder = FakeManifestSource()
    folder.set_manifests(manifest_yaml())
    world.manifests = [folder]
    world.start(pinned_images=("example/pause:1",))
    await asyncio.sleep(15)
    assert running_pod_uids(world) == []
    await world.runtime.pull_image("docker.io/example/pause:1", None, None)
    await asyncio.sleep(2)
    assert len(running_pod_uids(world)) == 1
