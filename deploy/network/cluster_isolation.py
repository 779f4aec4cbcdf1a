"""Keeps a cluster's pods from the other clusters on this machine.

By the uplink pods reach what this machine reaches, and it reaches the LAN of each of its clusters. The supervisor has
the LAN's namespace refuse what is sent to the others' ranges. Each cluster sees to its own LAN only, so it looks from
time to time which others there are.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import Final

from argosy import logs
from argosy.deploy.linux import netns
from argosy.deploy.network import ranges
from argosy.deploy.spec.layout import Layout, lan_ipv6

log = logs.get("deploy.cluster_isolation")

PERIOD_S: Final = 5.0
"""Less than a new cluster takes until somebody answers in it."""
PROTOCOL: Final = 183
"""Marks our routes among others'."""


class ClusterIsolation:
    """`run` lasts until cancelled; the routes go with the LAN's namespace."""

    def __init__(self, layout: Layout, lan: str, *, ipv6: bool = False) -> None:
        """`lan` is the cluster's own range. Without `ipv6` its LAN forwards none of that."""
        self._layout = layout
        self._lan = lan
        self._ipv6 = ipv6
        self._refused: Collection[str] | None = None

    async def run(self) -> None:
        while True:
            try:
                await asyncio.to_thread(self.look)
            except (netns.CommandError, OSError) as error:
                log.warning("pods may reach other clusters of this machine", error=error)
            await asyncio.sleep(PERIOD_S)

    def look(self) -> None:
        """Raises CommandError."""
        found = set(ranges.of_others(self._layout.name).values()) - {self._lan}
        if found == self._refused:
            return
        own = self._layout.namespace("lan")
        for family in ("-4", "-6") if self._ipv6 else ("-4",):
            netns.tool(["ip", "-n", own, family, "route", "flush", "type", "unreachable", "proto", str(PROTOCOL)])
        refused = sorted([*found, *(map(lan_ipv6, found) if self._ipv6 else ())])
        netns.batch([f"route add unreachable {lan} proto {PROTOCOL}" for lan in refused], own)
        self._refused = found
