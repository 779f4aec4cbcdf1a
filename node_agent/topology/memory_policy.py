"""The memory manager's `Static` policy (KEP-1769), with upstream's messages.

Containers of Guaranteed pods get their memory and huge pages from as few NUMA nodes as possible, and no node is
overcommitted. The kernel spreads a container's pages freely over its nodes, so nodes that serve one container
together form a group, which serves other containers only as a whole.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

from argosy.node_agent.pod_spec import huge_pages
from argosy.node_agent.topology import requests
from argosy.node_agent.topology.hints import Hint, Nodes, Unexpected, hints_for, width
from argosy.node_agent.topology.layout import Layout
from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class Block:
    resource: str
    size_bytes: int
    nodes: Nodes


def _requested(container: JsonObject) -> dict[str, int]:
    resources = container.get("resources") or {}
    amounts = {**(resources.get("limits") or {}), **(resources.get("requests") or {})}
    return {
        name: quantity.value(text)
        for name, text in amounts.items()
        if name == "memory" or huge_pages.page_bytes(name)
    }


class StaticMemory:
    def __init__(self, layout: Layout, reserved: Mapping[int, Mapping[str, int]]) -> None:
        """Set aside `reserved`, in bytes by NUMA node and resource. Raises ValueError if the machine lacks that
        memory.
        """
        for node, amounts in reserved.items():
            if node not in layout.numa:
                raise ValueError(f"reservedMemory names the NUMA node {node}, which this machine does not have")
            for name, size_bytes in amounts.items():
                if size_bytes > layout.numa[node].memory.get(name, 0):
                    raise ValueError(f"reservedMemory asks for more {name} than the NUMA node {node} has")
        self._nodes = frozenset(layout.numa)
        self.allocatable = [
            Block(name, size_bytes - reserved.get(node, {}).get(name, 0), frozenset({node}))
            for node, numa in layout.numa.items()
            for name, size_bytes in numa.memory.items()
        ]
        self.held: dict[str, dict[str, list[Block]]] = {}
        """The memory blocks by pod UID and container name. An init container's blocks shrink as later containers
        reuse them.
        """

    def wants(self, pod: JsonObject, container: JsonObject | None = None) -> bool:
        return requests.is_pinned(pod) and (container is None or bool(_requested(container)))

    def hints(self, pod: JsonObject, container: JsonObject | None) -> list[list[Hint]]:
        """Return the hints. As upstream, there are none if nothing fits, and `assign` then reports the error."""
        found = self._hints(pod, requests.asked(pod, container, _requested)) if self.wants(pod) else []
        return [found] if found else []

    def _hints(self, pod: JsonObject, asked: Mapping[str, int]) -> list[Hint]:
        uid, passing = meta.uid(pod), requests.passing(pod)
        groups: set[Nodes] = set()
        used: dict[tuple[Nodes, str], int] = {}
        for holder, containers in self.held.items():
            for name, blocks in containers.items():
                groups.update(block.nodes for block in blocks)
                for block in () if holder == uid and name in passing else blocks:
                    used[block.nodes, block.resource] = used.get((block.nodes, block.resource), 0) + block.size_bytes

        def whole(nodes: Nodes, name: str) -> int:
            return sum(item.size_bytes for item in self.allocatable if item.resource == name and item.nodes <= nodes)

        def holds(nodes: Nodes) -> bool:
            if any(group != nodes and group & nodes for group in groups):
                return False
            return all(whole(nodes, name) - used.get((nodes, name), 0) >= size for name, size in asked.items())

        return hints_for(self._nodes, lambda nodes: all(whole(nodes, name) >= asked[name] for name in asked), holds)

    def assign(self, pod: JsonObject, container: JsonObject, hint: Hint) -> None:
        """Assign memory on the hint's nodes, adding more if they are too small.

        Raises Refusal if that is impossible.
        """
        asked = _requested(container)
        fitting = [
            (each.nodes, each.preferred)
            for each in self._hints(pod, asked)
            if each.nodes is not None and each.nodes >= (hint.nodes or frozenset())
        ]
        if not fitting and hint.nodes is None:
            why = "failed to get the default NUMA affinity, no NUMA nodes with enough memory is available"
            raise Unexpected(f"[memorymanager] {why}")
        if not fitting:
            raise Unexpected("[memorymanager] failed to find NUMA nodes to extend the current topology hint")
        nodes, preferred = min(fitting, key=lambda each: width(each[0]))
        if hint.preferred and not preferred and nodes != hint.nodes:
            which = "default" if hint.nodes is None else "extended"
            raise Unexpected(f"[memorymanager] failed to find the {which} preferred hint")
        own = self.held.setdefault(meta.uid(pod), {})
        left = dict(asked)
        for blocks in (own[name] for name in requests.passing(pod) if name in own):
            for at, block in enumerate(blocks):
                if block.nodes == nodes and block.resource in left:
                    taken = min(block.size_bytes, left[block.resource])
                    blocks[at] = replace(block, size_bytes=block.size_bytes - taken)
                    left[block.resource] -= taken
        own[container["name"]] = [Block(name, size_bytes, nodes) for name, size_bytes in asked.items()]

    def state(self) -> JsonObject:
        """Return the state in the format of upstream's `memory_manager_state`, without the per-node totals."""

        def written(block: Block) -> JsonObject:
            return {"numaAffinity": sorted(block.nodes), "type": block.resource, "size": block.size_bytes}

        entries = {uid: {name: list(map(written, pod[name])) for name in pod} for uid, pod in self.held.items()}
        return {"policyName": "Static", "entries": entries}

    def restore(self, state: JsonObject) -> None:
        """Restore the state, dropping pods with memory on NUMA nodes that are gone. Parse errors propagate."""

        def read(block: JsonObject) -> Block:
            return Block(str(block["type"]), int(block["size"]), frozenset(block["numaAffinity"]))

        entries = state.get("entries") or {}
        found = {uid: {name: list(map(read, pod[name])) for name in pod} for uid, pod in entries.items()}
        self.held = {
            uid: pod
            for uid, pod in found.items()
            if all(block.nodes <= self._nodes for blocks in pod.values() for block in blocks)
        }
