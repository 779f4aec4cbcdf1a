"""Renders a Gateway API plan as nginx configuration. The same plan always produces the same text."""

from __future__ import annotations

from argosy.base.ip_families import host_port
from argosy.control_plane.ingress.gateway.addresses import Ranges
from argosy.control_plane.ingress.gateway.listeners import STREAMS, Listener
from argosy.control_plane.ingress.gateway.nginx import servers, streams
from argosy.control_plane.ingress.gateway.nginx.shared import Shared
from argosy.control_plane.ingress.gateway.plan import Plan
from argosy.control_plane.ingress.nginx_config import Addition


def addition(plan: Plan, own_range: str, client_address: str = "", stream_module: str = "") -> Addition:
    """Render the plan for the replica that owns `own_range`, which is one CIDR or two separated by a comma.

    `stream_module` is the module file to load, if nginx's stream module is not built in.
    """
    ranges, of_http, of_streams = Ranges(own_range.split(",")), Shared(), Shared()
    http: list[str] = []
    stream: list[str] = []
    for gateway in plan.gateways:
        sockets: dict[tuple[int, bool], list[Listener]] = {}
        for listener in gateway.listeners if gateway.slot else ():
            if not listener.unserved:
                sockets.setdefault(listener.socket, []).append(listener)
        for (port, _), together in sockets.items():
            addresses = [host_port(address, port) for address in ranges.addresses(gateway.slot)]
            if together[0].protocol in STREAMS:
                stream += streams.of_port(of_streams, gateway, together, addresses)
            else:
                http += servers.of_port(of_http, gateway, together, addresses)
    return Addition(
        first=f"load_module {stream_module};" if stream and stream_module else "",
        http="\n".join([servers.HEAD, *of_http.lines, *http]) if http else "",
        last="\n".join([*streams.head(client_address), *of_streams.lines, *stream, "}"]) if stream else "",
    )
