"""The entry point of the ingress controller: `python -m control_plane.ingress`."""

from __future__ import annotations

import uvloop

from argosy import logs
from argosy.control_plane.ingress.config import Config
from argosy.control_plane.ingress.controller import Ingress
from argosy.control_plane.ingress.ingress_class import FIELD_MANAGER
from argosy.control_plane.ingress.nginx_process import Nginx
from argosy.daemon.entry import client_of, until_signalled
from argosy.daemon.flags import parse
from argosy.host import real_host


async def main(config: Config) -> None:
    async with client_of(config, FIELD_MANAGER) as client:
        await until_signalled(Ingress(config, real_host(), client, Nginx(config.folder)).run())


if __name__ == "__main__":
    flags = parse(Config, "argosy.control_plane.ingress", "Run the cluster's ingress controller.")
    logs.setup(flags.log_level, flags.log_file)
    uvloop.run(main(flags))
