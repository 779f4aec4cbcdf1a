"""The Node's `status.volumesInUse`, by which agent and attach-detach controller keep out of each other's way.

The agent lists a volume before it looks whether that is in `volumesAttached`. The controller takes it out of
`volumesAttached` before it looks whether it is in use. So one of them always sees the other, and nothing is detached
while it is mounted.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Final

from argosy import logs
from argosy.node_agent.machine.machine import NodeLinks
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("node_agent.volumes.csi.in_use")

RETRY_MIN_S: Final = 0.1
RETRY_MAX_S: Final = 7.0


class VolumesInUse:
    def __init__(
        self, links: NodeLinks, volumes: Callable[[], Mapping[str, bool]], usable: Callable[[str], None]
    ) -> None:
        """`volumes` gives all on the node by their unique names: whether each is known to need attachment. `usable`
        is called with one for which `is_attached` has become true."""
        self._links = links
        self._volumes = volumes
        self._usable = usable
        self._answered: JsonObject = {}
        """The Node after the last write."""
        self._attached: frozenset[str] = frozenset()
        self._look = asyncio.Event()
        self._written = asyncio.Event()

    def is_attached(self, name: str) -> bool:
        """And the controller knows not to detach it."""
        return name in self._attached

    def changed(self) -> None:
        self._written.clear()
        self._look.set()

    async def written(self) -> None:
        await self._written.wait()

    async def run(self) -> None:
        """Until cancelled."""
        links, pause_s = self._links, RETRY_MIN_S
        links.node.add_handler(added=lambda _node: self._look.set(), updated=lambda *_: self._look.set())
        await links.node.wait_synced()
        while True:
            self._look.clear()
            try:
                await self._write(anyway=pause_s > RETRY_MIN_S)
            except ApiError as error:
                log.warning("the volumes in use were not written", code=error.code, error=error.message)
                await asyncio.sleep(pause_s * (0.5 + links.host.rng.random()))
                pause_s = min(RETRY_MAX_S, pause_s * 2)
                continue
            pause_s = RETRY_MIN_S
            if not self._look.is_set():
                self._written.set()
            await self._look.wait()

    async def _write(self, *, anyway: bool) -> None:
        """`anyway`: a write that failed may have arrived. Raises ApiError."""
        links = self._links
        listed = self._status().get("volumesInUse") or []
        # Of what a former agent left, only the list itself says whether it was attached.
        wanted = sorted(name for name, attaches in self._volumes().items() if attaches or name in listed)
        self._attached &= frozenset(wanted)
        if anyway or wanted != sorted(listed):
            patch = {"status": {"volumesInUse": wanted or None}}
            self._answered = await links.client.nodes.patch(links.node_name, patch, subresource="status")
        status, before = self._status(), self._attached
        attached = frozenset(item["name"] for item in status.get("volumesAttached") or ())
        self._attached = attached.intersection(wanted, status.get("volumesInUse") or ())
        for name in sorted(self._attached - before):
            self._usable(name)

    def _status(self) -> JsonObject:
        """The informer may still have what was there before the last write."""
        nodes = (self._answered, self._links.node.get(self._links.node_name) or {})
        return meta.status(max(nodes, key=lambda node: int(meta.resource_version(node) or 0)))
