"""The machine under a node agent: what a hollow node replaces."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Protocol

from argosy.client import Client
from argosy.events import EventRecorder
from argosy.host import Host
from argosy.node_agent.node.informers import AnyInformer
from argosy.node_agent.node.node_status import Facts
from argosy.node_agent.plugins.registry import PluginRegistry
from argosy.node_agent.pod.assignments import Assignments
from argosy.node_agent.pod.images.keyring import Keyring
from argosy.node_agent.pod.images.pull_records import MemoryStore, Store
from argosy.node_agent.pod.machine_interfaces import Cgroups, PodFiles, Volumes
from argosy.node_agent.pod.probes.probe import Prober
from argosy.node_agent.pod.static.sources import Source
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.node_agent.runtime.interface import ContainerStatus, Runtime
from argosy.node_agent.runtime.leaked_addresses import AddressLeases
from argosy.node_agent.runtime.shims import Shims
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpClient


class NodeNetwork(AddressLeases, Protocol):
    def configure(self, pod_cidrs: Sequence[str]) -> None:
        """Hand the node's pod ranges to the runtime; idempotent. Raises OSError."""

    def follow_tunnel(self) -> None:
        """Give new pods another MTU when the tunnel to other segments has come or gone. Raises OSError."""


class Logs(Protocol):
    """Keeps containers' logs small."""

    async def keep(self, container: ContainerStatus, reopen: Callable[[str], Awaitable[None]]) -> None:
        """Rotate a running container's log where it is large. `reopen` has the runtime open the log anew, by the
        container's id. What fails is tried again the next time."""


class Boots(Protocol):
    def is_new(self) -> bool:
        """Whether the node has started since the last call of `remember`: nothing that ran then runs now."""

    def remember(self) -> None: ...


@dataclass(frozen=True)
class Machine:
    runtime: Runtime
    volumes_of: VolumesOf
    files: PodFiles
    cgroups: Cgroups
    facts: Facts
    network: NodeNetwork
    prober: Prober
    http: HttpClient
    boots: Boots
    pulls: Store = field(default_factory=MemoryStore)
    """Remembers who may use which image."""
    keyrings: Sequence[Keyring] = ()
    """The node's own logins for registries."""
    stops: Store = field(default_factory=MemoryStore)
    """Remembers when the node last stopped in order."""
    claims: Store = field(default_factory=MemoryStore)
    """Remembers which ResourceClaims are prepared, and their drivers."""
    metrics: AgentMetrics = field(default_factory=AgentMetrics)
    assignments: Assignments = field(default_factory=Assignments)
    """Devices, CPUs and memory that containers have to themselves."""
    shims: Shims | None = None
    logs: Logs | None = None
    manifests: Sequence[Source] | None = None
    """Of static pods. None: the node knows nothing of such pods, and takes a mirror for a pod like others."""
    local_path_dir: str = ""
    """Where claims' volumes are made on this node's disk; empty: nowhere."""
    cgroup_folders: Callable[[str], list[str]] = field(default=lambda _pod_uid: [])
    """A pod's groups in every hierarchy."""
    plugins: PluginRegistry | None = None
    """Where drivers of volumes and devices register; None: nowhere."""


@dataclass(frozen=True)
class NodeLinks:
    """What ties a part of the agent to the cluster, and to the node's pods."""

    node_name: str
    host: Host
    client: Client
    recorder: EventRecorder
    node: AnyInformer
    """Of this Node alone."""
    wake: Callable[[str], None]
    """Has a pod looked at again, by its uid."""


class VolumesOf(Protocol):
    def __call__(self, source: ObjectSource, links: NodeLinks) -> Volumes:
        """The node's volumes, reading ConfigMaps, Secrets and tokens from `source`."""


class ObjectSource(Protocol):
    """Objects that pods refer to."""

    async def config_map(self, namespace: str, name: str) -> JsonObject | None:
        """None when it does not exist. Raises ApiError."""

    async def secret(self, namespace: str, name: str) -> JsonObject | None:
        """None when it does not exist. Raises ApiError."""

    async def claim(self, namespace: str, name: str) -> JsonObject | None:
        """A PersistentVolumeClaim; None when it does not exist. Raises ApiError."""

    async def volume(self, name: str) -> JsonObject | None:
        """A PersistentVolume; None when it does not exist. Raises ApiError."""

    def node_labels(self) -> Mapping[str, str]:
        """Of this node."""

    async def token(self, pod: JsonObject, audience: str, expiration_s: int) -> tuple[str, float]:
        """A service account token bound to the pod, and when it expires (Unix seconds). Raises ApiError."""
