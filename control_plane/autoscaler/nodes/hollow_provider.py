"""A node provider without real machines, for tests and the simulator. Nodes appear after a delay.

    provider = HollowProvider(machines, [Group("small", 0, 5, 0, template)])
    provider.faults.never_comes = True

`faults` injects failures. `machines` starts and stops whatever represents a node: a hollow kubelet, or just a Node
object.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from typing import Protocol

from argosy.control_plane.autoscaler.nodes.provider import ErrorClass, Group, Instance, InstanceState, ProviderError
from argosy.objects.types import JsonObject
from argosy.tasks import background


def provider_id(instance: str) -> str:
    return f"hollow://{instance}"


class Machines(Protocol):
    async def start(self, name: str, template: JsonObject) -> None:
        """Start a node with this name, and return once it has registered."""

    async def stop(self, name: str) -> None:
        """Stop the node and delete its Node object."""


@dataclass
class Faults:
    """The faults that tests can inject. Each stays in effect until it is cleared."""

    away: bool = False
    """Make every call fail as if the provider were unreachable."""
    refuses: str = ""
    """Reject scale-up requests with this message."""
    cannot_make: ErrorClass | None = None
    """Make new instances fail with this error class."""
    never_comes: bool = False
    """Report new instances as being created, but never register their nodes."""
    says_target: int | None = None
    """Report this target size for every group instead of the real one."""
    keeps: bool = False
    """Reject deletions."""


class HollowProvider:
    """A `NodeProvider` that keeps its groups and instances in memory."""

    def __init__(self, machines: Machines, groups: Iterable[Group], start_s: float = 30.0) -> None:
        self.faults = Faults()
        self.start_s = start_s
        self.listed = {group.name: group for group in groups}
        self.calls: list[str] = []
        """A log of the calls that changed something, in order."""
        self._machines = machines
        self._instances: dict[str, dict[str, Instance]] = {name: {} for name in self.listed}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._count = 0

    async def refresh(self) -> None:
        self._reach()

    async def groups(self) -> Sequence[Group]:
        self._reach()
        lie = self.faults.says_target
        return [group if lie is None else replace(group, target_size=lie) for group in self.listed.values()]

    async def instances(self, group: str) -> Sequence[Instance]:
        self._reach()
        return list(self._instances[group].values())

    async def increase(self, group: str, count: int) -> None:
        self._reach()
        if self.faults.refuses:
            raise ProviderError(self.faults.refuses, "RESOURCE_EXHAUSTED")
        self.calls.append(f"increase {group} {count}")
        self._change_target(group, count)
        for _ in range(count):
            self._count += 1
            name = f"{group}-{self._count}"
            instance = Instance(name, InstanceState.CREATING, provider_id(name))
            error = self.faults.cannot_make
            if error is not None:
                instance = replace(
                    instance, error_class=error, error_code=error.value, error_message="no capacity is available"
                )
            elif not self.faults.never_comes:
                self._tasks[name] = background.spawn(self._come(group, name), f"hollow node {name}")
            self._instances[group][name] = instance

    async def delete_nodes(self, group: str, names: Sequence[str]) -> None:
        self._reach()
        if self.faults.keeps:
            raise ProviderError("deletion is not allowed")
        for name in names:
            if name not in self._instances[group]:
                raise ProviderError(f"{name} is not in group {group}", "NOT_FOUND")
        self.calls.append(f"delete {group} {','.join(names)}")
        self._change_target(group, -len(names))
        for name in names:
            task = self._tasks.pop(name, None)
            if task is not None:
                task.cancel()
            del self._instances[group][name]
            await self._machines.stop(name)

    async def decrease_target(self, group: str, count: int) -> None:
        self._reach()
        self.calls.append(f"decrease {group} {count}")
        self._change_target(group, -count)

    async def close(self) -> None:
        for task in self._tasks.values():
            task.cancel()
        await asyncio.gather(*self._tasks.values(), return_exceptions=True)

    def _reach(self) -> None:
        if self.faults.away:
            raise ProviderError("the provider is unreachable", "UNAVAILABLE", busy=True)

    def _change_target(self, name: str, by: int) -> None:
        group = self.listed[name]
        self.listed[name] = replace(group, target_size=group.target_size + by)

    async def _come(self, group: str, name: str) -> None:
        await asyncio.sleep(self.start_s)
        await self._machines.start(name, self.listed[group].template or {})
        self._instances[group][name] = Instance(name, InstanceState.RUNNING, provider_id(name))
