"""Builds the CPU, memory and topology policies from the flags. Without any, it imports none and reads no topology."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from argosy.node_agent.config import Config
from argosy.node_agent.machine import hardware
from argosy.node_agent.machine.facts import meminfo
from argosy.node_agent.node import pressure
from argosy.node_agent.node.node_status import Capacity, Level, allocatable_list
from argosy.node_agent.topology import settings
from argosy.node_agent.topology.hints import TopologyPolicy
from argosy.node_agent.topology.layout import Layout
from argosy.objects import quantity

if TYPE_CHECKING:
    from argosy.node_agent.topology.cpu_policy import StaticCpus
    from argosy.node_agent.topology.memory_policy import StaticMemory


@dataclass(frozen=True)
class Policies:
    """The node's resource policies. A None field stands for the policy `none`."""

    cpus: StaticCpus | None = None
    memory: StaticMemory | None = None
    topology: TopologyPolicy | None = None
    by_pod: bool = False
    """Whether the topology manager's scope is `pod`, which puts all of a pod's containers on the same NUMA nodes."""


def of_machine(config: Config) -> Policies:
    """Build the policies for this machine. Raises ValueError for invalid flags or reservations that leave nothing."""
    cpus, memory_bytes = os.sched_getaffinity(0), meminfo().get("MemTotal", 0)
    share = min(1.0, (config.node_memory_bytes or memory_bytes) / memory_bytes)
    policies = make(config, lambda: hardware.layout(cpus, memory_bytes, share))
    allocatable_list(config, Capacity(len(cpus), memory_bytes, sys.maxsize))
    return policies


def make(config: Config, read_layout: Callable[[], Layout]) -> Policies:
    """Build the configured policies. Raises ValueError for flags that contradict each other or the machine."""
    given = settings.read(config)
    names = (config.cpu_manager_policy, config.memory_manager_policy, config.topology_manager_policy)
    if names == ("none", "None", "none"):
        return Policies()
    from argosy.node_agent.topology.cpu_policy import StaticCpus
    from argosy.node_agent.topology.memory_policy import StaticMemory

    layout = read_layout()
    cpus = StaticCpus(layout, given) if config.cpu_manager_policy == "static" else None
    memory = topology = None
    if config.memory_manager_policy == "Static":
        memory = StaticMemory(layout, given.reserved_memory)
        _check_reserved_memory(config, given, layout)
    if config.topology_manager_policy != "none":
        topology = TopologyPolicy(config.topology_manager_policy, layout, given.prefers_closest)
    if (memory or topology) and len(layout.numa) > given.most_numa_nodes:
        raise ValueError(
            f"the topology and memory managers are unsupported on machines with more than {given.most_numa_nodes} "
            f"NUMA nodes; raise the limit with the topology manager option {settings.MOST_NODES}"
        )
    return Policies(cpus, memory, topology, config.topology_manager_scope == "pod")


def _check_reserved_memory(config: Config, given: settings.Settings, layout: Layout) -> None:
    """Raise ValueError unless reservedMemory adds up to the reservations plus the hard eviction threshold."""
    whole = sum(sum(node.memory.values()) for node in layout.numa.values())
    hard = [item for item in pressure.thresholds(config.eviction_hard) if item.signal == pressure.MEMORY]
    kept = given.reserved["memory"].value if "memory" in given.reserved else 0
    kept += sum(item.value(Level(0, config.node_memory_bytes or whole)) for item in hard)
    said = given.reserved_memory_bytes
    if not said or said != kept:
        raise ValueError(
            f"reservedMemory adds up to {quantity.of_bytes(said)} of memory, but must be nonzero and equal "
            f"{quantity.of_bytes(kept)}: the sum of kubeReserved, systemReserved and memory.available in "
            "evictionHard"
        )
