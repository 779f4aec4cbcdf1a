"""Pure functions that rank pods for node-pressure eviction and build the eviction messages.

The order and the messages follow upstream (pkg/kubelet/eviction, `helpers.go`). `EvictionManager` acts on them.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from argosy.node_agent.node.node_status import Level
from argosy.node_agent.node.pressure import SIGNALS, Threshold, is_critical
from argosy.node_agent.pod_spec.containers import all_containers
from argosy.node_agent.pod_spec.resources import amount, pod_amount
from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class PodConsumption:
    """A pod's resource usage. Memory and disk are in bytes by container name."""

    memory: Mapping[str, int] = field(default_factory=dict)
    disk: Mapping[str, int] = field(default_factory=dict)
    """The bytes in writable layers and logs."""
    volumes: int = 0
    """The bytes that the pod's volumes use on disk."""
    processes: int = 0


def rank(pods: Iterable[JsonObject], usage: Mapping[str, PodConsumption], signal: str) -> list[JsonObject]:
    """Return non-critical pods in eviction order: those above their requests, then by priority, then by excess.

    `usage` is keyed by pod UID; a pod without usage data comes first. PIDs cannot be requested, so for PID pressure
    the order is by priority, then by process count.
    """
    resource = SIGNALS[signal]

    def order(pod: JsonObject) -> tuple[bool, bool, int, int]:
        used = usage.get(meta.uid(pod))
        priority = int(meta.spec(pod).get("priority") or 0)
        if resource == "pids":
            return True, False, priority, -used.processes if used else 0
        if used is None:
            return False, False, priority, 0
        beyond = _usage(used, resource) - _request(pod, resource)
        return True, beyond <= 0, priority, -beyond

    return sorted((pod for pod in pods if not is_critical(pod)), key=order)


def eviction_message(pod: JsonObject, used: PodConsumption | None, short: Threshold, level: Level) -> str:
    """Return the eviction message for the pod's status and event."""
    resource = SIGNALS[short.signal]
    binary = resource in ("memory", "ephemeral-storage")
    threshold, available = short.value(level), level.available
    shown = [quantity.of_bytes(value) if binary else str(value) for value in (threshold, available)]
    text = f"The node was low on resource: {resource}. Threshold quantity: {shown[0]}, available: {shown[1]}. "
    for what, name, using, wanted in _excesses(pod, used, resource):
        text += (
            f"{what} {name} was using {quantity.of_bytes(using)}, "
            f"request is {quantity.of_bytes(wanted) if wanted else 0}, has larger consumption of {resource}. "
        )
    return text


def eviction_annotations(pod: JsonObject, used: PodConsumption | None, short: Threshold) -> dict[str, str]:
    """Return the machine-readable annotations for the eviction event."""
    resource = SIGNALS[short.signal]
    result, containers = {"starved_resource": resource}, {}
    for what, name, using, _ in _excesses(pod, used, resource):
        if what == "Pod":
            result |= {"offending_pod": name, "offending_pod_usage": quantity.of_bytes(using)}
        else:
            containers[name] = quantity.of_bytes(using)
    result["offending_containers"] = ",".join(containers)
    result["offending_containers_usage"] = ",".join(containers.values())
    return result


def _excesses(pod: JsonObject, used: PodConsumption | None, resource: str) -> Iterator[tuple[str, str, int, int]]:
    """Yield ("Pod" or "Container", name, bytes used, bytes requested) for the eviction message.

    This covers a pod with a pod-level memory request, and each container that exceeds its request.
    """
    if used is None:
        return
    own = amount(meta.spec(pod), "requests", resource)
    if own is not None and resource == "memory":
        yield "Pod", meta.name(pod), _usage(used, resource), own.value
    by_name = {"memory": used.memory, "ephemeral-storage": used.disk}.get(resource, {})
    for container in all_containers(pod):
        name, request = str(container["name"]), amount(container, "requests", resource)
        wanted = request.value if request else 0
        if by_name.get(name, 0) > wanted:
            yield "Container", name, by_name[name], wanted


def _usage(used: PodConsumption, resource: str) -> int:
    if resource == "memory":
        return sum(used.memory.values())
    return sum(used.disk.values()) + used.volumes


def _request(pod: JsonObject, resource: str) -> int:
    return pod_amount(pod, resource) // 10**9 if resource in ("memory", "ephemeral-storage") else 0


class ThresholdTimes:
    """Tracks how long each threshold has been met, to apply grace periods."""

    def __init__(self) -> None:
        self._since_s: dict[Threshold, float] = {}

    def due(self, short: Sequence[Threshold], now_s: float) -> list[Threshold]:
        """Return the thresholds that have been met for their whole grace period."""
        self._since_s = {item: self._since_s.get(item, now_s) for item in short}
        return [item for item in short if now_s - self._since_s[item] >= item.grace_s]
