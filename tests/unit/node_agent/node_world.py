"""The shared harness for kubelet tests: one hollow node and an in-memory API, in virtual time."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import orjson

from argosy._base.host import Host, SeededRng
from argosy._base.pb import api_pb2 as pb
from argosy._faults.simulation.core import virtual
from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._wire.memory import MemoryNetwork
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.hollow.hollow_agent import build_hollow_config, build_hollow_kubelet
from argosy.node_agent.pod.static.sources import ManifestSource
from argosy.node_agent.runtime.fake import FakeRuntime
from tests.support.memory_api import MemoryApi, apply_merge_patch

NODE = "node-1"
MERGE_KEYS = {"conditions": "type", "podIPs": "ip", "hostIPs": "ip"}


def strategic_merge(target: Any, patch: Any) -> Any:
    """Apply the subset of strategic merge patch that status updates need."""
    if not isinstance(patch, dict):
        return patch
    result = dict(target) if isinstance(target, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        elif key in MERGE_KEYS and isinstance(value, list):
            result[key] = _merge_list(result.get(key) or [], value, MERGE_KEYS[key])
        else:
            result[key] = strategic_merge(result.get(key), value)
    return result


def _merge_list(old: list[JsonObject], patch: list[JsonObject], key: str) -> list[JsonObject]:
    if any(item.get("$patch") == "replace" for item in patch):
        return [item for item in patch if "$patch" not in item]
    gone = [item[key] for item in patch if item.get("$patch") == "delete"]
    result = [item for item in old if item[key] not in gone]
    for item in [item for item in patch if "$patch" not in item]:
        for index, present in enumerate(result):
            if present[key] == item[key]:
                result[index] = apply_merge_patch(present, item)
                break
        else:
            result.append(apply_merge_patch({}, item))
    return result


class NodeApi(MemoryApi):
    """An in-memory API that also supports strategic merge patches and assigns pod CIDRs."""

    lagging = False
    """Whether pod lists at resourceVersion 0 are empty, as from a stale cache."""
    pod_cidr = "10.244.1.0/24"
    """The pod CIDR for new nodes, or empty to assign none yet."""
    is_away = False
    """Whether requests for named objects fail, so that no kubelet can register."""

    def _key(self, target: pb.Target) -> tuple[str, str, str]:
        if self.is_away:
            raise errors.unavailable("away")
        return super()._key(target)

    def _list(self, body: bytes) -> bytes:
        request = pb.ListRequest.FromString(body)
        if self.lagging and request.target.resource == "pods" and request.resource_version == "0":
            return bytes(pb.ObjectList(resource_version="1").SerializeToString())
        return super()._list(body)

    def _patch(self, body: bytes) -> bytes:
        request = pb.PatchRequest.FromString(body)
        if request.type != pb.PatchRequest.STRATEGIC:
            return super()._patch(body)
        patch = orjson.loads(request.body)
        return self._replace("patch", request.target, lambda old: strategic_merge(old, patch))

    def _create(self, body: bytes) -> bytes:
        request = pb.CreateRequest.FromString(body)
        answer = super()._create(body)
        if request.target.resource == "nodes":
            name = orjson.loads(request.json)["metadata"]["name"]
            if self.pod_cidr:
                self.assign_pod_cidr(name, self.pod_cidr)
            self.change("nodes", name, {"status": orjson.loads(request.json)["status"]})
        return answer

    def assign_pod_cidr(self, node: str, cidr: str) -> None:
        self.change("nodes", node, {"spec": {"podCIDR": cidr, "podCIDRs": [cidr]}})


class World:
    def __init__(self, host: Host, api: NodeApi, client: Client) -> None:
        self.host = host
        self.api = api
        self.client = client
        self.runtime = FakeRuntime(host, images=["busybox:1", "other:1"])
        self.manifests: list[ManifestSource] | None = None
        self.agent: NodeAgent | None = None
        self._task: asyncio.Task[None] | None = None

    def start(self, **changes: Any) -> NodeAgent:
        config = build_hollow_config(NODE, "10.77.3.1", **changes)
        self.agent = build_hollow_kubelet(
            NODE, "10.77.3.1", self.host, self.client, self.runtime, config=config, manifests=self.manifests
        )
        self._task = asyncio.get_running_loop().create_task(self.agent.run())
        return self.agent

    async def stop(self) -> None:
        """Stop the kubelet abruptly, as kill -9 would."""
        if self._task is not None:
            self._task.cancel()
            await asyncio.gather(self._task, return_exceptions=True)
            self._task = None

    def pod(self, key: str) -> JsonObject | None:
        return self.api.one("pods", key)

    def status(self, key: str) -> JsonObject:
        found = self.pod(key)
        return meta.status(found) if found else {}

    def container(self, key: str, name: str = "main") -> JsonObject:
        for field in ("containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"):
            for item in self.status(key).get(field) or []:
                if item["name"] == name:
                    return item
        return {}

    def condition(self, key: str, type_: str) -> str:
        pod = self.pod(key)
        found = conditions.get(pod, type_) if pod else None
        return str(found["status"]) if found else ""

    def events(self, reason: str) -> list[str]:
        return [event["message"] for event in self.api.all("events") if event["reason"] == reason]

    async def wait_until(self, what: Callable[[], Any], limit_s: float = 60.0) -> None:
        """Advance virtual time until `what` returns true."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + limit_s
        while not what():
            assert loop.time() < deadline, f"did not happen within {limit_s} s"
            await asyncio.sleep(0.05)

    async def wait_for_ready(self, key: str) -> None:
        await self.wait_until(lambda: self.condition(key, "Ready") == "True")

    async def delete(self, name: str, grace_s: int | None = None) -> None:
        await self.client.resource("", "v1", "pods").delete(name, namespace="default", grace_period_s=grace_s)


def make_pod(name: str = "web", **spec: Any) -> JsonObject:
    """Build a one-container pod bound to the node. Keywords other than `annotations` go into the spec."""
    annotations = spec.pop("annotations", {})
    containers = spec.pop("containers", [{"name": "main", "image": "busybox:1"}])
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "annotations": annotations},
        "spec": {
            "nodeName": NODE,
            "restartPolicy": "Always",
            "terminationGracePeriodSeconds": 30,
            "containers": containers,
            **spec,
        },
        "status": {"phase": "Pending", "qosClass": "BestEffort"},
    }


def run_on_node(scene: Callable[[World], Awaitable[None]], *, start: bool = True) -> None:
    """Run `scene` on a node that is Ready, in virtual time."""

    async def main() -> None:
        loop = asyncio.get_running_loop()
        host = virtual.virtual_host(loop, "node")
        network = MemoryNetwork(SeededRng(1))
        api = NodeApi(host)
        client = await api.client(network.host("node"))
        world = World(host, api, client)
        try:
            if start:
                world.start()
                await world.wait_until(lambda: conditions.is_true(api.one("nodes", NODE) or {}, "Ready"))
            await scene(world)
        finally:
            await world.stop()

    virtual.run(main())
