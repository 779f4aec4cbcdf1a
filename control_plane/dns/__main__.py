"""The entry point of the cluster DNS server: `python -m argosy.control_plane.dns`."""

from __future__ import annotations

import uvloop

from argosy import logs
from argosy.control_plane.dns.config import Config
from argosy.control_plane.dns.metrics_endpoint import status_servers
from argosy.control_plane.dns.server import Dns
from argosy.daemon.api_calls import ApiCalls
from argosy.daemon.entry import client_of, together, until_signalled
from argosy.daemon.flags import parse
from argosy.host import real_host


async def main(config: Config) -> None:
    host = real_host()
    calls = ApiCalls(host.clock)
    async with client_of(config, "dns", calls) as client:
        dns = Dns(config, host, client)
        await until_signalled(together(dns, *status_servers(config.metrics_bind_address, dns, calls)))


if __name__ == "__main__":
    flags = parse(Config, "argosy.control_plane.dns", "Run the cluster DNS server.")
    logs.setup(flags.log_level, flags.log_file)
    uvloop.run(main(flags))
