"""Tracks the control-plane machines through the local etcd member, and saves the list for the CLI."""

from __future__ import annotations

import asyncio
from typing import Final

from argosy import logs
from argosy.base.ip_families import host_port
from argosy.deploy.lifecycle.store import planes
from argosy.deploy.lifecycle.store.cluster_service import Store, StoreError
from argosy.deploy.lifecycle.store.planes import Plane
from argosy.deploy.spec.layout import ETCD_CLIENT_PORT, Layout

PERIOD_S: Final = 1.0

log = logs.get("deploy.failover.roster")


class Roster:
    def __init__(self, layout: Layout, address: str) -> None:
        self._layout = layout
        self._address = address
        self._planes: list[Plane] = []

    def addresses(self) -> list[str]:
        """Return the addresses of the fully joined control planes. Empty until etcd first responds."""
        return [item.address for item in self._planes if not item.is_joining]

    async def run(self) -> None:
        """Poll etcd's member list until cancelled."""
        async with Store(self._layout, [host_port(self._address, ETCD_CLIENT_PORT)]) as store:
            while True:
                try:
                    found = planes.of_members(await store.members(0.0))
                    if found != self._planes:
                        self._planes = found
                        log.info("control planes changed", addresses=",".join(self.addresses()))
                        await asyncio.to_thread(planes.note, self._layout, found)
                except StoreError as error:
                    log.debug("cannot list etcd members", error=error)
                except OSError as error:
                    log.warning("cannot save the list of control planes", error=error)
                await asyncio.sleep(PERIOD_S)
