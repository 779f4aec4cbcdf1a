"""The CPU manager's `static` policy (KEP-3570), with upstream's messages.

Containers of Guaranteed pods that request whole CPUs get them exclusively, and all others share the rest.
"""

from __future__ import annotations

from argosy.node_agent.pod_spec.resources import amount
from argosy.node_agent.topology import cpu_choice, requests, settings
from argosy.node_agent.topology.cpu_choice import Cpus
from argosy.node_agent.topology.hints import Hint, Nodes, Refusal, hints_for
from argosy.node_agent.topology.layout import Layout, format_list, parse_list
from argosy.objects import meta
from argosy.objects.types import JsonObject


def exclusive_count(pod: JsonObject, container: JsonObject | None = None) -> int:
    """Return the number of exclusive CPUs for a container, or for the pod's peak if `container` is None."""

    def of(item: JsonObject) -> dict[str, int]:
        request = amount(item, "requests", "cpu")
        return {"cpu": request.value if request is not None and request.milli % 1000 == 0 else 0}

    return requests.asked(pod, container, of).get("cpu", 0) if requests.is_pinned(pod) else 0


class StaticCpus:
    def __init__(self, layout: Layout, given: settings.Settings) -> None:
        """Reserve the system's CPUs. Raises ValueError if this machine cannot meet the reservation."""
        self.layout = layout
        self.options = given.cpu_options
        self._all = frozenset(layout.cpus)
        count = len(given.reserved_cpus) or given.reserved["cpu"].value
        if not given.reserved_cpus <= self._all or count > len(self._all):
            asked = f"CPUs {format_list(given.reserved_cpus)}" if given.reserved_cpus else f"{count} CPUs"
            raise ValueError(f"{asked} cannot be reserved: this machine has {format_list(self._all)}")
        self._reserved = given.reserved_cpus or self._choose(self._all, count)
        self.allocatable = self._all - self._reserved
        if settings.STRICT_RESERVATION in self.options and not self.allocatable:
            raise ValueError(f"all CPUs are reserved, and {settings.STRICT_RESERVATION} leaves none for pods")
        self.held: dict[str, dict[str, Cpus]] = {}
        """The exclusive CPUs by pod UID and container name."""

    @property
    def free(self) -> Cpus:
        """The CPUs still available for exclusive use."""
        return self.allocatable.difference(*(cpus for pod in self.held.values() for cpus in pod.values()))

    @property
    def shared(self) -> Cpus:
        """The shared pool. If no CPU is free, it includes the reserved ones even under strict reservation."""
        free = self.free
        return free if free and settings.STRICT_RESERVATION in self.options else free | self._reserved

    def wants(self, pod: JsonObject, container: JsonObject | None = None) -> bool:
        return exclusive_count(pod, container) > 0

    def hints(self, pod: JsonObject, container: JsonObject | None) -> list[list[Hint]]:
        count = exclusive_count(pod, container)
        if not count:
            return []
        reusable = requests.reusable(pod, self.held.get(meta.uid(pod), {}))
        usable = self.free | reusable

        def holds(nodes: Nodes) -> bool:
            there = self.layout.on(nodes)
            return reusable <= there and len(usable & there) >= count

        nodes = {cpu.numa for cpu in self.layout.cpus.values()}
        return [hints_for(nodes, lambda some: len(self.layout.on(some)) >= count, holds)]

    def assign(self, pod: JsonObject, container: JsonObject, hint: Hint) -> None:
        """Assign exclusive CPUs to a container for which `wants` is true. Raises Refusal if that is impossible."""
        count, uid = exclusive_count(pod, container), meta.uid(pod)
        usable = self.free | requests.reusable(pod, self.held.get(uid, {}))
        if settings.FULL_CORES in self.options:
            usable = self._whole_cores(usable, count)
        near = usable & self.layout.on(hint.nodes or ())
        chosen = self._choose(near, min(count, len(near)))
        chosen |= self._choose(usable - chosen, count - len(chosen))
        self.held.setdefault(uid, {})[container["name"]] = chosen

    def _whole_cores(self, usable: Cpus, count: int) -> Cpus:
        """Return `usable` without the siblings of reserved CPUs.

        Raises Refusal if whole cores cannot supply `count`.
        """
        threads, cpus = self.layout.threads_per_core, self.layout.cpus
        reserved_cores = {cpus[number].core for number in self._reserved}
        whole = frozenset(number for number in usable if cpus[number].core not in reserved_cores)
        if count % threads:
            why = f"requested {count} cpus not multiple cpus per core = {threads}"
        elif count > len(whole):
            why = (
                f"not enough free physical CPUs: available physical CPUs = {len(whole)}, "
                f"requested CPUs = {count}, CPUs per core = {threads}"
            )
        else:
            return whole
        raise Refusal("SMTAlignmentError", f"SMT Alignment Error: {why}")

    def _choose(self, free: Cpus, count: int) -> Cpus:
        if settings.DISTRIBUTE in self.options:
            step = self.layout.threads_per_core if settings.FULL_CORES in self.options else 1
            return cpu_choice.distributed(self.layout, free, count, step)
        return cpu_choice.packed(self.layout, free, count, by_cache=settings.BY_CACHE in self.options)

    def state(self) -> JsonObject:
        """Return the state in the format of upstream's `cpu_manager_state`."""
        entries = {uid: {name: format_list(cpus) for name, cpus in pod.items()} for uid, pod in self.held.items()}
        return {"policyName": "static", "defaultCpuSet": format_list(self.shared), "entries": entries}

    def restore(self, state: JsonObject) -> None:
        """Restore the state, dropping pods whose CPUs are now gone or reserved. Parse errors propagate."""
        entries = state.get("entries") or {}
        found = {uid: {name: parse_list(text) for name, text in pod.items()} for uid, pod in entries.items()}
        self.held = {uid: pod for uid, pod in found.items() if all(cpus <= self.allocatable for cpus in pod.values())}
