"""The failover process of each control plane, which manages the virtual IP and the Services' endpoints."""

from __future__ import annotations

import uvloop

from argosy import logs
from argosy.daemon.entry import Runs, client_of, together, until_signalled
from argosy.daemon.flags import parse
from argosy.deploy.failover.config import Config
from argosy.deploy.failover.endpoints import EndpointKeeper
from argosy.deploy.failover.probes import Probes
from argosy.deploy.failover.roster import Roster
from argosy.deploy.failover.virtual_ip import VirtualIpHolder
from argosy.deploy.network.virtual_ip import VirtualIp
from argosy.deploy.spec.layout import Layout
from argosy.host import real_host


async def main(config: Config) -> None:
    host = real_host()
    async with client_of(config, "argosy-failover") as client:
        roster = Roster(Layout(config.name), config.address)
        probes = Probes(config, roster.addresses)
        parts: list[Runs] = [roster, probes, EndpointKeeper(config, host.clock, client, probes)]
        if config.virtual_ip:
            address = VirtualIp(config.virtual_ip, config.address)
            parts.append(VirtualIpHolder(config, host, client, address, probes.is_gone))
        await until_signalled(together(*parts))


if __name__ == "__main__":
    flags = parse(Config, "argosy.deploy.failover", "Provide failover between control planes on several machines.")
    logs.setup(flags.log_level, flags.log_file)
    uvloop.run(main(flags))
