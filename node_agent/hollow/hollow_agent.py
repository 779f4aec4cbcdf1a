"""A hollow node: the complete kubelet on a fake runtime, for the simulator and for scale tests.

Create a `FakeRuntime(host, images=["busybox:1"])`, then await `hollow_agent("node-1", "10.77.3.1", host, client,
runtime).run()`.

It uses no files, sockets, threads or real time. Probes succeed unless the pod's annotation `fake.argosy.dev/ready`,
`…/live` or `…/started` is "false".
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from argosy.client import Client
from argosy.host import Host
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.config import IDS_PER_POD, Config
from argosy.node_agent.machine.machine import Machine, NodeLinks, ObjectSource
from argosy.node_agent.node.informers import Informers
from argosy.node_agent.node.node_status import Capacity, Level, SystemInfo
from argosy.node_agent.pod.machine_interfaces import VolumeError, VolumePlace, Warn
from argosy.node_agent.pod.probes.probe import Outcome, Result, Subject
from argosy.node_agent.pod.static.sources import Source
from argosy.node_agent.pod_spec.environment import Surroundings
from argosy.node_agent.pod_spec.resources import PodLimits
from argosy.node_agent.runtime.fake import PREFIX, FakeRuntime
from argosy.node_agent.runtime.interface import ContainerStatus, Device, Dns, FileSystem, IdRange, Mount
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.wire.http import MemoryHttp


class NoVolumes:
    """Fake volumes that mount nothing.

    The annotation `fake.argosy.dev/uses-bytes.VOLUME` sets an emptyDir's usage.
    """

    def __init__(self, source: ObjectSource, links: NodeLinks) -> None:
        self._source = source

    async def run(self) -> None:
        """Do nothing, since there are no drivers."""

    async def measure(self) -> None:
        """Do nothing, since there are no drivers."""

    async def release(self, pod_uid: str, warn: Warn) -> None:
        """Do nothing, since there are no drivers."""

    def devices(self, pod: JsonObject, container: JsonObject) -> list[Device]:
        return []

    async def set_up(self, pod: JsonObject, around: Surroundings, warn: Warn | None = None) -> None:
        """Mount nothing. Raises VolumeError if the annotation `fake.argosy.dev/volumes` is `fail` or `stale`."""
        outcome = meta.annotations(pod).get(PREFIX + "volumes")
        if outcome:
            raise VolumeError("v", "told to fail", stale=outcome == "stale")

    def places(self, pod: JsonObject) -> list[VolumePlace]:
        return []

    def mount_image(self, pod: JsonObject, name: str, files: FileSystem) -> None:
        """Do nothing, since hollow nodes mount nothing."""

    async def reach(self, pod: JsonObject, container: JsonObject) -> None:
        """Do nothing, since all volumes are already available."""

    def mounts(self, pod: JsonObject, container: JsonObject, env: Mapping[str, str]) -> list[Mount]:
        return []

    def read(self, pod: JsonObject, volume: str, path: str) -> bytes | None:
        return None

    async def usage_bytes(self, pod: JsonObject) -> Mapping[str, int]:
        key, notes = f"{PREFIX}uses-bytes.", meta.annotations(pod)
        return {
            name.removeprefix(key): int(value)
            for name, value in notes.items()
            if name.startswith(key) and value.isdecimal()
        }

    def refresh_s(self, pod: JsonObject) -> float | None:
        return None

    async def tear_down(self, pod_uid: str) -> None:
        """Do nothing, since nothing was mounted."""

    def pod_uids(self) -> list[str]:
        return []


class NoFiles:
    def __init__(self, kept: dict[str, JsonObject]) -> None:
        """Store allocations in `kept`, which outlives the kubelet as a disk would."""
        self._kept = kept

    def allocation(self, uid: str) -> JsonObject | None:
        return self._kept.get(uid)

    def keep_allocation(self, uid: str, content: JsonObject) -> None:
        self._kept[uid] = content

    def prepare(self, pod: JsonObject) -> str:
        return f"/var/log/pods/{meta.namespace(pod)}_{meta.name(pod)}_{meta.uid(pod)}"

    def container_mounts(
        self, pod: JsonObject, container: JsonObject, attempt: int, pod_ips: Sequence[str]
    ) -> list[Mount]:
        return []

    def termination_message(self, pod: JsonObject, container: JsonObject | None, status: ContainerStatus) -> str:
        return meta.annotations(pod).get(PREFIX + "termination-message", "")

    def last_attempt(self, pod: JsonObject, container_name: str) -> int:
        return -1

    def link_log(self, pod: JsonObject, container_name: str, container_id: str, log_path: str) -> None:
        """Do nothing, since there are no logs."""

    def log_bytes(self, pod: JsonObject, container_name: str) -> int:
        return 0

    def id_range(self, uid: str) -> IdRange:
        return IdRange(IDS_PER_POD, IDS_PER_POD)

    def node_dns(self) -> Dns:
        return Dns()

    def forget_attempt(self, pod: JsonObject, container_name: str, attempt: int) -> None:
        """Do nothing, since there are no logs."""

    def remove(self, uid: str) -> None:
        self._kept.pop(uid, None)

    def sweep(self) -> None:
        """Do nothing, since there are no logs."""

    def pod_uids(self) -> list[str]:
        return []


class NoCgroups:
    def parent(self, pod_uid: str, qos: str) -> str:
        return f"/kubepods/{qos.lower()}/pod{pod_uid}"

    def make(self, pod_uid: str, qos: str, limits: PodLimits) -> None:
        """Do nothing, since there are no cgroups."""

    def memory_bytes(self, pod_uid: str, qos: str, container_id: str = "") -> int:
        return 0

    def processes(self, pod_uid: str, qos: str) -> int:
        return 0

    def weigh(self, burstable_milli: int) -> None:
        """Do nothing, since there are no cgroups."""

    def pids(self, pod_uid: str, container_id: str = "") -> list[int]:
        return []

    def kill(self, pod_uid: str, container_id: str = "") -> None:
        """Do nothing, since there are no cgroups."""

    def remove(self, pod_uid: str) -> None:
        """Do nothing, since there are no cgroups."""

    def pod_uids(self) -> list[str]:
        return []


class HollowFacts:
    def __init__(self, cpus: float, memory_bytes: int) -> None:
        self._capacity = Capacity(cpus, memory_bytes, 100 << 30)
        self.levels: dict[str, Level] = {}
        """The levels of the eviction signals, set by tests."""

    def capacity(self) -> Capacity:
        return self._capacity

    def signals(self) -> Mapping[str, Level]:
        return self.levels

    def system(self) -> SystemInfo:
        return SystemInfo(kernel="0.0-hollow", os_image="Hollow", boot_id="hollow", machine_id="hollow")

    def has_apparmor(self) -> bool:
        return True

    def masked_paths(self) -> Sequence[str]:
        return ()


class HollowNetwork:
    """A fake pod network that passes the pod CIDRs to the fake runtime. Every pod address is reachable."""

    def __init__(self, runtime: FakeRuntime) -> None:
        self._runtime = runtime

    def configure(self, pod_cidrs: Sequence[str]) -> None:
        self._runtime.set_pod_cidr(*pod_cidrs)

    def follow_tunnel(self) -> None:
        """Do nothing, since there is no tunnel."""

    def held(self) -> Mapping[str, str]:
        return self._runtime.held

    def free(self, addresses: Iterable[str]) -> None:
        for address in addresses:
            self._runtime.held.pop(address, None)


class HollowProber:
    """A prober that succeeds unless an annotation says otherwise. Tests may change annotations between probes."""

    def __init__(self, agent: Sequence[NodeAgent]) -> None:
        self._agent = agent

    async def probe(self, probe: JsonObject, subject: Subject, timeout_s: float) -> Result:
        pod = subject.pod
        for agent in self._agent:
            pod = agent.pods.get(meta.namespace(pod), meta.name(pod)) or pod
        for kind, word in (("readinessProbe", "ready"), ("livenessProbe", "live"), ("startupProbe", "started")):
            if subject.container.get(kind) is probe and meta.annotations(pod).get(PREFIX + word) == "false":
                return Result(Outcome.FAILURE, f"annotation {PREFIX}{word} is false")
        return Result(Outcome.SUCCESS)


class HollowBoots:
    def __init__(self, fresh: bool) -> None:
        self._fresh = fresh

    def is_new(self) -> bool:
        return self._fresh

    def remember(self) -> None:
        self._fresh = False


def hollow_config(name: str, ip: str, **changes: object) -> Config:
    return Config(node_name=name, node_ip=ip, api_servers=("memory",), **changes)  # type: ignore[arg-type]


def hollow_agent(
    name: str,
    ip: str,
    host: Host,
    client: Client,
    runtime: FakeRuntime,
    *,
    cpus: float = 4.0,
    memory_bytes: int = 8 << 30,
    config: Config | None = None,
    informers: Informers | None = None,
    manifests: Sequence[Source] | None = None,
) -> NodeAgent:
    """Build a hollow node's kubelet. To simulate a kubelet crash, pass the same `runtime` to the next one."""
    agents: list[NodeAgent] = []
    machine = Machine(
        runtime=runtime,
        volumes_of=NoVolumes,
        files=NoFiles(runtime.kept),
        cgroups=NoCgroups(),
        facts=HollowFacts(cpus, memory_bytes),
        network=HollowNetwork(runtime),
        prober=HollowProber(agents),
        http=MemoryHttp(),
        boots=HollowBoots(fresh=False),
        manifests=manifests,
    )
    agent = NodeAgent(config or hollow_config(name, ip), host, client, machine, informers)
    agents.append(agent)
    return agent
