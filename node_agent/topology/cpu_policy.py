"""The CPU manager's policy `static`: containers of Guaranteed pods that ask for whole CPUs have them to themselves,
and all others share the rest (KEP-3570). Messages are upstream's."""

from __future__ import annotations

from argosy.node_agent.pod_spec.resources import amount
from argosy.node_agent.topology import cpu_choice, requests, settings
from argosy.node_agent.topology.cpu_choice import Cpus
from argosy.node_agent.topology.hints import Hint, Nodes, Refusal, hints_for
from argosy.node_agent.topology.layout import Layout, format_list, parse_list
from argosy.objects import meta
from argosy.objects.types import JsonObject


def exclusive_count(pod: JsonObject, container: JsonObject | None = None) -> int:
    """How many CPUs a container is to have to itself; without one, the pod at its peak."""

    def of(item: JsonObject) -> dict[str, int]:
        request = amount(item, "requests", "cpu")
        return {"cpu": request.value if request is not None and request.milli % 1000 == 0 else 0}

    return requests.asked(pod, container, of).get("cpu", 0) if requests.is_pinned(pod) else 0


class StaticCpus:
    def __init__(self, layout: Layout, given: settings.Settings) -> None:
        """Raises ValueError for a reservation that this machine cannot meet."""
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
        """By pod uid and container name."""

    @property
    def free(self) -> Cpus:
        """Those that can still become exclusive."""
        return self.allocatable.difference(*(cpus for pod in self.held.values() for cpus in pod.values()))

    @property
    def shared(self) -> Cpus:
        """Where all other containers run. A container cannot be without CPUs: with the last free one gone, not
        even a strict reservation holds."""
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
        """For a container that `wants`. Raises Refusal."""
        count, uid = exclusive_count(pod, container), meta.uid(pod)
        usable = self.free | requests.reusable(pod, self.held.get(uid, {}))
        if settings.FULL_CORES in self.options:
            usable = self._whole_cores(usable, count)
        near = usable & self.layout.on(hint.nodes or ())
        chosen = self._choose(near, min(count, len(near)))
        chosen |= self._choose(usable - chosen, count - len(chosen))
        self.held.setdefault(uid, {})[container["name"]] = chosen

    def _whole_cores(self, usable: Cpus, count: int) -> Cpus:
        """Without the siblings of reserved CPUs. Raises Refusal."""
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
        """As upstream's file `cpu_manager_state` has it."""
        entries = {uid: {name: format_list(cpus) for name, cpus in pod.items()} for uid, pod in self.held.items()}
        return {"policyName": "static", "defaultCpuSet": format_list(self.shared), "entries": entries}

    def restore(self, state: JsonObject) -> None:
        """Without pods that had CPUs which are gone or reserved by now. Raises what a damaged state does."""
        entries = state.get("entries") or {}
        found = {uid: {name: parse_list(text) for name, text in pod.items()} for uid, pod in entries.items()}
        self.held = {uid: pod for uid, pod in found.items() if all(cpus <= self.allocatable for cpus in pod.values())}
