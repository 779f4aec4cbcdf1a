"""What all pods of a node share: made once, before the first pod, and handed to everything that works on one.

`NodeAgent` makes it of the machine under it and of what it follows at the API server.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field

from argosy.client import Resource
from argosy.events import EventRecorder
from argosy.host import Host
from argosy.node_agent.pod.assignments import Assignments
from argosy.node_agent.pod.claim_interface import Claims
from argosy.node_agent.pod.images.image_manager import ImageManager
from argosy.node_agent.pod.machine_interfaces import Cgroups, PodFiles, Volumes
from argosy.node_agent.pod.probes.probe_manager import ProbeManager
from argosy.node_agent.pod_spec.environment import Lookup
from argosy.node_agent.pod_spec.sysctls import SAFE
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.node_agent.runtime.interface import Runtime
from argosy.node_agent.runtime.shims import Shims
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpClient

PARALLEL_SANDBOXES = 8


@dataclass(frozen=True)
class PodSettings:
    """What of the node's configuration pods see."""

    node_name: str
    host_ips: Sequence[str]
    cluster_dns: Sequence[str] = ()
    cluster_domain: str = "cluster.local"
    memory_bytes: int = 0
    """Of the node, for OOM scores."""
    allocatable: Mapping[str, str] = field(default_factory=dict)
    allowed_sysctls: Mapping[str, str] = field(default_factory=lambda: SAFE)
    masked_paths: Sequence[str] = ()
    """Hidden from containers, beside what is hidden on every machine."""
    user_namespaces_handler: str = ""
    runtime_name: str = "containerd"
    dead_containers_kept: int = 1
    """Per container name, for `logs --previous` and lastState."""


@dataclass(frozen=True)
class PodContext:
    host: Host
    settings: PodSettings
    runtime: Runtime
    volumes: Volumes
    files: PodFiles
    cgroups: Cgroups
    http: HttpClient
    images: ImageManager
    probes: ProbeManager
    recorder: EventRecorder
    pods: Resource
    """At the API server."""
    lookup: Lookup
    services: Callable[[], Sequence[JsonObject] | None]
    """All services; None before they were read once."""
    network_problem: Callable[[], str]
    """Why pods cannot get an address yet; empty when they can."""
    has_apparmor: Callable[[], bool]
    assignments: Assignments = field(default_factory=Assignments)
    shims: Shims = field(default_factory=Shims)
    claims: Claims = field(default_factory=Claims)
    metrics: AgentMetrics = field(default_factory=AgentMetrics)
    sandbox_slots: asyncio.Semaphore = field(default_factory=lambda: asyncio.Semaphore(PARALLEL_SANDBOXES))
    """Sandboxes that are made at the same time."""
