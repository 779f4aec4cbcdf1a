"""One watch of each resource for all hollow nodes of a process; a change finds whom it concerns by an index."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from argosy.client import Client
from argosy.host import Host
from argosy.informer import Handler, Informer
from argosy.node_agent.node.informers import AnyInformer, service_essence
from argosy.objects import meta
from argosy.objects.types import JsonObject

PART_INDEX = "part"


class Part:
    """Of a shared informer the objects under one value of its index: an informer's face on them."""

    def __init__(self, whole: SharedInformer, value: str) -> None:
        self._whole = whole
        self._value = value
        self._handlers: list[Handler] = []
        self._synced = asyncio.Event()

    @property
    def has_synced(self) -> bool:
        return self._synced.is_set()

    def get(self, key: str) -> JsonObject | None:
        found = self._whole.informer.get(key)
        return found if found is not None and self._whole.value(found) == self._value else None

    def list(self) -> list[JsonObject]:
        return self._whole.informer.by_index(PART_INDEX, self._value)

    def add_handler(
        self,
        *,
        added: Callable[[JsonObject], None] | None = None,
        updated: Callable[[JsonObject, JsonObject], None] | None = None,
        deleted: Callable[[JsonObject], None] | None = None,
    ) -> Handler:
        handler = Handler(added, updated, deleted)
        self._handlers.append(handler)
        if self.has_synced and added is not None:
            for obj in self.list():
                added(obj)
        return handler

    async def wait_synced(self) -> None:
        await self._synced.wait()

    async def run(self) -> None:
        """Handlers are told while this runs."""
        await self._whole.informer.wait_synced()
        for obj in self.list():
            self.added(obj)
        self._whole.join(self._value, self)
        self._synced.set()
        try:
            await asyncio.get_running_loop().create_future()
        finally:
            self._whole.leave(self._value, self)

    # What the shared informer tells

    def added(self, obj: JsonObject) -> None:
        for handler in self._handlers:
            if handler.added is not None:
                handler.added(obj)

    def updated(self, old: JsonObject, new: JsonObject) -> None:
        for handler in self._handlers:
            if handler.updated is not None:
                handler.updated(old, new)

    def deleted(self, obj: JsonObject) -> None:
        for handler in self._handlers:
            if handler.deleted is not None:
                handler.deleted(obj)


class SharedInformer:
    """`value` gives the part that an object belongs to: always the same one, as long as it lives."""

    def __init__(self, informer: Informer, value: Callable[[JsonObject], str]) -> None:
        self.informer = informer
        self.value = value
        self._parts: dict[str, dict[Part, None]] = {}
        informer.add_index(PART_INDEX, lambda obj: (value(obj),))
        informer.add_handler(added=self._added, updated=self._updated, deleted=self._deleted)

    def join(self, value: str, part: Part) -> None:
        self._parts.setdefault(value, {})[part] = None

    def leave(self, value: str, part: Part) -> None:
        del self._parts[value][part]

    def _added(self, obj: JsonObject) -> None:
        for part in self._parts.get(self.value(obj), ()):
            part.added(obj)

    def _updated(self, old: JsonObject, new: JsonObject) -> None:
        for part in self._parts.get(self.value(new), ()):
            part.updated(old, new)

    def _deleted(self, obj: JsonObject) -> None:
        for part in self._parts.get(self.value(obj), ()):
            part.deleted(obj)


class NoInformer:
    """Of what a hollow node asks for when it needs it: nobody is told of changes."""

    has_synced = False

    def get(self, key: str) -> JsonObject | None:
        return None

    def list(self) -> list[JsonObject]:
        return []

    def add_handler(
        self,
        *,
        added: Callable[[JsonObject], None] | None = None,
        updated: Callable[[JsonObject, JsonObject], None] | None = None,
        deleted: Callable[[JsonObject], None] | None = None,
    ) -> Handler:
        return Handler(added, updated, deleted)

    async def wait_synced(self) -> None:
        """There is nothing to wait for."""

    async def run(self) -> None:
        """There is nothing to keep."""


class SharedInformers:
    """What hollow nodes follow: each its own pods and its own Node, all of them the same Services."""

    def __init__(self, client: Client, host: Host) -> None:
        """`run` must run for the nodes to see anything."""
        bound = Informer(client.pods.lean(), host, fields="spec.nodeName!=")
        self._pods = SharedInformer(bound, lambda pod: str(meta.spec(pod).get("nodeName") or ""))
        self._nodes = SharedInformer(Informer(client.nodes.lean(), host), meta.name)
        services = Informer(client.services, host, transform=service_essence)
        self._services = SharedInformer(services, lambda _service: "")

    def pods(self, node: str) -> AnyInformer:
        return Part(self._pods, node)

    def nodes(self, node: str) -> AnyInformer:
        return Part(self._nodes, node)

    def services(self) -> AnyInformer:
        return Part(self._services, "")

    def single(self, plural: str, namespace: str, name: str) -> AnyInformer:
        return NoInformer()

    def pod(self, key: str) -> JsonObject | None:
        """One on any node, by `namespace/name`."""
        return self._pods.informer.get(key)

    async def run(self) -> None:
        """Until cancelled."""
        async with asyncio.TaskGroup() as group:
            for shared in (self._nodes, self._pods, self._services):
                group.create_task(shared.informer.run())
