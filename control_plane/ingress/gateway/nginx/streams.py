"""nginx's servers for the TLS, TCP and UDP listeners of a port. Pure.

A TLS port reads the name that the client asks for and passes the connection on as it is: to pods, or, where the
listener ends TLS, to a server of its own on loopback that has the certificate.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from argosy.control_plane.ingress.gateway.listeners import Listener
from argosy.control_plane.ingress.gateway.nginx.servers import owner, routes_by_name
from argosy.control_plane.ingress.gateway.nginx.shared import Shared
from argosy.control_plane.ingress.gateway.plan import Gateway
from argosy.control_plane.ingress.gateway.routes import Route
from argosy.control_plane.ingress.nginx_text import quote

_CHANCE: Final = "$remote_addr$remote_port$msec"
_HOSTS_A_BLOCK: Final = 250


def head(client_address: str) -> Iterator[str]:
    yield "stream {"
    yield "  map_hash_max_size 8192; map_hash_bucket_size 512;"
    yield "  variables_hash_max_size 4096; variables_hash_bucket_size 256;"
    yield "  ssl_protocols TLSv1.2 TLSv1.3;"
    yield "  proxy_connect_timeout 5s; proxy_next_upstream_tries 3; proxy_timeout 1h;"
    if client_address:
        yield f"  proxy_bind {client_address};"


def of_port(
    shared: Shared, gateway: Gateway, listeners: Sequence[Listener], addresses: Sequence[str]
) -> Iterator[str]:
    """Of routes that want the same connections the oldest has them."""
    first = listeners[0]
    if first.protocol != "TLS":
        routes = routes_by_name(first).get("")
        target = _target(shared, routes[0]) if routes else ""
        if first.protocol == "UDP":
            # Without reuseport the datagrams of one client would come to any worker, each with a flow of its own.
            yield _server([f"{address} udp reuseport" for address in addresses], target, "proxy_timeout 30s;")
        else:
            yield _server(addresses, target, "proxy_half_close on;")
        return
    by_name = {each.hostname: each for each in listeners}
    targets: dict[str, str] = {}
    for number, listener in enumerate(listeners):
        routes_of = routes_by_name(listener)
        own = {
            name: _target(shared, found[0]) for name, found in routes_of.items() if owner(by_name, name) is listener
        }
        if listener.terminates:
            block, host = divmod(number, _HOSTS_A_BLOCK)
            inner = f"127.{block + 1}.{gateway.slot}.{host + 1}:{listener.port}"
            certificate = f"ssl_certificate {listener.certificate}; ssl_certificate_key {listener.certificate};"
            yield _server([f"{inner} ssl"], shared.by_host("$ssl_server_name", own), certificate)
            own = dict.fromkeys(own, inner)
        targets |= {listener.hostname: "", **own}
    yield _server(addresses, shared.by_host("$ssl_preread_server_name", targets), "ssl_preread on;")


def _target(shared: Shared, route: Route) -> str:
    """An upstream, or a variable that names one; where that is empty the connection is closed."""
    choices = [
        (each.weight, shared.upstream(each.backend.name, each.backend.addresses))
        if each.backend and each.backend.addresses
        else (each.weight, "")
        for each in route.rules[0].targets
    ]
    return shared.weighted(_CHANCE, choices)


def _server(listen: Sequence[str], target: str, more: str) -> str:
    action = f"proxy_pass {target}" if target else f"return {quote('')}"
    sockets = " ".join(f"listen {each};" for each in listen)
    return f"  server {{ {sockets} {more} {action}; }}"
