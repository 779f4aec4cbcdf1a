"""The kubelet's dependencies on its machine, which a hollow node replaces with fakes."""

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
        """Configure the runtime's network with the node's pod CIDRs. Idempotent. Raises OSError on failure."""

    def follow_tunnel(self) -> None:
        """Update new pods' MTU if the tunnel to other subnets has appeared or gone. Raises OSError on failure."""


class Logs(Protocol):
    """Rotates container logs."""

    async def keep(self, container: ContainerStatus, reopen: Callable[[str], Awaitable[None]]) -> None:
        """Rotate a running container's log if it is too large. Failures are retried on the next call.

        `reopen` takes a container ID and makes the runtime reopen its log.
        """


class Boots(Protocol):
    def is_new(self) -> bool:
        """Return whether the node has rebooted since `remember` was last called."""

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
    """Records which pods may use which image."""
    keyrings: Sequence[Keyring] = ()
    """The node's own registry credentials."""
    stops: Store = field(default_factory=MemoryStore)
    """Records the times of the last graceful shutdown."""
    claims: Store = field(default_factory=MemoryStore)
    """Records the prepared ResourceClaims and their drivers."""
    metrics: AgentMetrics = field(default_factory=AgentMetrics)
    assignments: Assignments = field(default_factory=Assignments)
    """Assigns exclusive devices, CPUs and memory to containers."""
    shims: Shims | None = None
    logs: Logs | None = None
    manifests: Sequence[Source] | None = None
    """The sources of static pods. If None, there are none, and mirror pods are treated as ordinary pods."""
    local_path_dir: str = ""
    """The directory for local-path volumes; empty disables the provisioner."""
    cgroup_folders: Callable[[str], list[str]] = field(default=lambda _pod_uid: [])
    """Returns a pod's cgroup directories in every hierarchy."""
    plugins: PluginRegistry | None = None
    """The registry for volume and device plugins; None disables them."""


@dataclass(frozen=True)
class NodeLinks:
    """Gives a kubelet component access to the cluster and to the node's pods."""

    node_name: str
    host: Host
    client: Client
    recorder: EventRecorder
    node: AnyInformer
    """The informer that watches only this Node."""
    wake: Callable[[str], None]
    """Triggers a sync of the pod with the given UID."""


class VolumesOf(Protocol):
    def __call__(self, source: ObjectSource, links: NodeLinks) -> Volumes:
        """Return the node's volume manager, which reads ConfigMaps, Secrets and tokens from `source`."""


class ObjectSource(Protocol):
    """Fetches the objects that pods refer to."""

    async def config_map(self, namespace: str, name: str) -> JsonObject | None:
        """Return the ConfigMap, or None if it does not exist. Raises ApiError if the request fails."""

    async def secret(self, namespace: str, name: str) -> JsonObject | None:
        """Return the Secret, or None if it does not exist. Raises ApiError if the request fails."""

    async def claim(self, namespace: str, name: str) -> JsonObject | None:
        """Return the PVC, or None if it does not exist. Raises ApiError if the request fails."""

    async def volume(self, name: str) -> JsonObject | None:
        """Return the PersistentVolume, or None if it does not exist. Raises ApiError if the request fails."""

    def node_labels(self) -> Mapping[str, str]:
        """Return this node's labels."""

    async def token(self, pod: JsonObject, audience: str, expiration_s: int) -> tuple[str, float]:
        """Return a service account token bound to the pod, and its expiry in Unix seconds. May raise ApiError."""
