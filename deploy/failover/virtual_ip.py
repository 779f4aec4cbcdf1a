"""Assigns the cluster's virtual IP to the control plane that holds a Lease, as kube-vip does.

Each acquires the Lease through its own API server, so the address is always on a machine that can serve. The kernel
expires the address with the Lease, even if this process hangs or is killed. If the holder's ports are closed, the
Lease is taken over early: at worst, two machines briefly serve the same API.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable
from typing import Final, Protocol

from argosy import logs
from argosy.client import Client
from argosy.deploy.failover.config import Config
from argosy.deploy.linux.netns import CommandError
from argosy.deploy.network.virtual_ip import LEASE_NAME
from argosy.election import LeaderElector, LeaseConfig
from argosy.host import Host

RENEW_DEADLINE_FRACTION: Final = 0.8
RETRY_PERIOD_FRACTION: Final = 0.1
REFRESH_PERIOD_S: Final = 1.0

log = logs.get("deploy.failover.virtual_ip")


class AssignableAddress(Protocol):
    """An IP address that can be added to this machine and removed again, as
    `argosy.deploy.network.virtual_ip.VirtualIp` can.
    """

    def assign(self, lifetime_s: int) -> None:
        """Add the IP address to this machine, or refresh it, so that it expires after `lifetime_s` seconds."""
        ...

    def release(self) -> None:
        """Remove the IP address from this machine."""
        ...


class VirtualIpHolder:
    """Competes for a Lease with the other control planes, and assigns the virtual IP to this machine while it holds
    the Lease.
    """

    def __init__(
        self, config: Config, host: Host, client: Client, address: AssignableAddress, is_gone: Callable[[str], bool]
    ) -> None:
        lease_s = config.lease_s
        times = {
            "lease_s": lease_s,
            "renew_s": lease_s * RENEW_DEADLINE_FRACTION,
            "retry_s": lease_s * RETRY_PERIOD_FRACTION,
        }
        self._elector = LeaderElector(
            client, host, LeaseConfig(LEASE_NAME, config.address, "kube-system", **times), is_gone
        )
        self._address = address

    async def run(self) -> None:
        """Compete for the virtual IP until cancelled, then release the Lease so that the next holder need not
        wait.
        """
        await self._elector.run(self._hold)

    async def _hold(self) -> None:
        """Keep the virtual IP assigned to this machine by refreshing its lifetime, and remove it when cancelled.

        If assigning fails, the CommandError ends this machine's leadership, so that another can take over.
        """
        try:
            while True:
                self._address.assign(max(1, math.ceil(self._elector.leads_for_s)))
                await asyncio.sleep(REFRESH_PERIOD_S)
        finally:
            try:
                self._address.release()
            except CommandError as error:
                log.warning("cannot remove the virtual IP; it will expire", error=error)
