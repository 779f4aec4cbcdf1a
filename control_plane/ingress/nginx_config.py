"""Renders the Ingress routes as nginx configuration. The same routes always produce the same text."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.base.ip_families import host_port
from argosy.control_plane.ingress import nginx_location
from argosy.control_plane.ingress.annotations import affinity, client_certificates, cors, error_pages, external_auth
from argosy.control_plane.ingress.annotations.external_auth import ExternalAuth
from argosy.control_plane.ingress.nginx_location import CLOSED, HEADERS, HIDDEN_HSTS, HSTS, Asking
from argosy.control_plane.ingress.nginx_text import quote
from argosy.control_plane.ingress.path_expressions import is_expression
from argosy.control_plane.ingress.paths import PathMatch
from argosy.control_plane.ingress.routes import Location, Routes, Server

KEPT_CONNECTIONS: Final = 64
"""The number of idle connections that each nginx worker keeps to a Service's pods."""
HTTPS_PORT: Final = 443
OWN_HTTP, OWN_HTTPS = "own_http", "own_https"
"""The upstreams that point at this nginx, for an `auth-url` on a host that it serves itself."""
END: Final = r"\z"
"""Matches the end of the string in a regular expression. `$` would also match before a newline."""

# Request bodies are buffered in Debian's default location on disk, because {folder} is often in memory.
# multi_accept stays off, because the first worker to wake would take a whole burst of connections and keep them.
HEAD: Final = """\
user www-data;
worker_processes {workers};
pid {folder}/nginx.pid;
error_log stderr warn;
worker_shutdown_timeout 240s;
events {{ worker_connections 8192; }}
http {{
  log_format ingress '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" '
    '"$http_user_agent" $request_length $request_time [$proxy_upstream_name] [] $upstream_addr '
    '$upstream_response_length $upstream_response_time $upstream_status $asked_id';
  access_log {access_log};
  server_tokens off;
  types {{ }}
  tcp_nodelay on;
  sendfile on;
  absolute_redirect off;
  uninitialized_variable_warn off;
  server_names_hash_max_size 8192;
  server_names_hash_bucket_size 512;
  variables_hash_max_size 4096;
  variables_hash_bucket_size 256;
  map_hash_max_size 8192;
  map_hash_bucket_size 512;
  proxy_headers_hash_max_size 2048;
  proxy_headers_hash_bucket_size 256;
  keepalive_requests 10000;
  ssl_protocols TLSv1.2 TLSv1.3;
  {ssl_sessions}
  map $http_upgrade $connection_upgrade {{ default upgrade; "" ""; }}
  map $http_host $asked_host {{ default $http_host; "" $host; }}
  map $http_host $asked_port {{ default ""; "~(:[0-9]+)$" $1; }}
  map $http_x_request_id $asked_id {{ default $http_x_request_id; "" $request_id; }}
  map $https $secure_mark {{ default ""; on "; Secure"; }}
  proxy_http_version 1.1;
  proxy_redirect off;
  proxy_buffering off;
  proxy_buffer_size 4k;
  proxy_buffers 4 4k;
  client_body_buffer_size 8k;
  proxy_connect_timeout 5s;
  proxy_read_timeout 60s;
  proxy_send_timeout 60s;
  proxy_next_upstream error timeout;
  proxy_next_upstream_tries 3;
  grpc_connect_timeout 5s;
  grpc_next_upstream_tries 3;
"""
SESSIONS: Final = "ssl_session_cache shared:tls:4m;"
NO_SESSIONS: Final = "ssl_session_cache off; ssl_session_tickets off;"
"""Used if any host requires client certificates, so that a TLS session of one host cannot be used for another."""

TLS_PORT: Final = """\
  map $http_host $tls_port {{ default "{default}"; "~:(?!{http_port}$)(?<port_there>[0-9]+)$" ":$port_there"; }}"""
"""Picks the port for HTTPS redirects.

A request with another port in its Host header came through a port published on the machine. Those accept both HTTP
and TLS, so the redirect keeps that port.
"""


@dataclass(frozen=True)
class Machine:
    """The address, ports and DNS servers of the machine that nginx runs on."""

    ip: str
    http_port: int
    https_port: int
    resolvers: tuple[str, ...] = ()
    """The addresses of the DNS servers."""


@dataclass(frozen=True)
class Addition:
    """Extra configuration for what nginx serves besides Ingresses: text before, inside and after the `http` block."""

    first: str = ""
    http: str = ""
    last: str = ""


NOTHING: Final = Addition()


def text(
    routes: Routes,
    *,
    folder: str,
    ip: str,
    http_port: int,
    https_port: int,
    workers: int,
    local_domain: str = "",
    access_log: str = "off",
    resolvers: Sequence[str] = (),
    client_address: str = "",
    addition: Addition = NOTHING,
) -> str:
    """Render the whole configuration. Each port's default server responds with 404 to unknown hosts.

    `folder` is nginx's working directory, and `ip` may be a comma-separated list. With `local_domain`, each HOST is
    also served as HOST.LOCAL_DOMAIN unless that is a host of its own.
    """
    clients = any(server.clients for server in routes.servers.values())
    log = access_log if access_log == "off" else f"{access_log} ingress buffer=32k flush=1s"
    head = HEAD.format(
        folder=folder, workers=workers, access_log=log, ssl_sessions=NO_SESSIONS if clients else SESSIONS
    )
    lines = [head.rstrip(), *(f"  proxy_set_header {name} {value};" for name, value in HEADERS.items())]
    if client_address:
        lines += [f"  {module}_bind {client_address};" for module in ("proxy", "grpc")]
    for name, addresses in sorted(routes.upstreams.items()):
        lines += _upstream(name, addresses, routes.hashed.get(name, ""))
    ips = ip.split(",")
    machine = Machine(ips[0], http_port, https_port, tuple(resolvers))
    lines += _shared(routes, machine)
    plain = [host_port(each, http_port) for each in ips]
    secure = [f"{host_port(each, https_port)} ssl http2" for each in ips]
    tls_port = "" if https_port == HTTPS_PORT else f":{https_port}"
    if local_domain:
        lines.append(TLS_PORT.format(default=tls_port, http_port=http_port))
        tls_port = "$tls_port"
    redirect = f"https://$host{tls_port}$request_uri"
    servers = sorted({"": Server(""), **routes.servers}.items())
    names = {host: _names(server, local_domain, routes) for host, server in servers}
    for host, server in servers:
        mark = "" if host else " default_server"
        lines += _server(server, names[host], [each + mark for each in plain], routes, machine, redirect)
        if server.certificate:
            lines += _server(server, names[host], [each + mark for each in secure], routes, machine)
    lines += _refusing([(host, names[host]) for host, server in servers if not server.certificate], secure)
    return "\n".join(filter(None, [addition.first, *lines, addition.http, "}", addition.last])) + "\n"


def _upstream(name: str, addresses: Sequence[str], hashed: str = "") -> Iterator[str]:
    yield f"  upstream {name} {{"
    if hashed:
        yield f"    hash {quote(hashed)} consistent;"
    yield from (f"    server {address} max_fails=0;" for address in addresses)
    yield f"    keepalive {KEPT_CONNECTIONS};"
    yield "  }"


def _shared(routes: Routes, machine: Machine) -> Iterator[str]:
    """Yield the variables and extra upstreams for affinity, CORS, forwarded prefixes and external auth, each once."""
    locations = [location for server in routes.servers.values() for location in server.locations.values()]
    served = [location for location in locations if location.upstream]
    for sessions in {each.sessions.key: each.sessions for each in served if each.sessions}.values():
        yield from affinity.blocks(sessions, KEPT_CONNECTIONS)
    for shared in {each.options.cors.key: each.options.cors for each in served if each.options.cors}.values():
        yield from cors.maps(shared)
    yield from dict.fromkeys(nginx_location.prefix_map(each) for each in served if nginx_location.has_prefix(each))
    asking = [each.options.asks for each in served if each.options.asks]
    if asking:
        ip = {"0.0.0.0": "127.0.0.1", "::": "::1"}.get(machine.ip, machine.ip)  # noqa: S104  # compared, not listened on
        yield from _upstream(OWN_HTTP, [host_port(ip, machine.http_port)])
        yield from _upstream(OWN_HTTPS, [host_port(ip, machine.https_port)])
        if machine.resolvers:
            yield f"  resolver {' '.join(machine.resolvers)} valid=30s;"
    if any(asks.signin for asks in asking):
        yield from external_auth.escaping_maps()


def _names(server: Server, local_domain: str, routes: Routes) -> list[str]:
    """Return the `server_name` values for a host, including its aliases and local domain names."""
    found = []
    for host in (server.host, *server.aliases):
        found.append(_name(host))
        local = f"{host}.{local_domain}"
        if host and local_domain and local not in routes.servers and not host.endswith(f".{local_domain}"):
            found.append(_name(local))
    return found


def _server(
    server: Server, names: Sequence[str], listen: Sequence[str], routes: Routes, machine: Machine, redirect: str = ""
) -> Iterator[str]:
    """Yield a server block. It serves plain HTTP if `redirect`, the HTTPS redirect target, is given, else HTTPS."""
    yield "  server {"
    yield from (f"    listen {each};" for each in listen)
    yield from (f"    server_name {name};" for name in names)
    yield "    set $proxy_upstream_name -;"
    if not redirect:
        yield f"    ssl_certificate {server.certificate};"
        yield f"    ssl_certificate_key {server.certificate};"
        yield f"    {HSTS}"
        yield f"    proxy_{HIDDEN_HSTS}"
        yield f"    grpc_{HIDDEN_HSTS}"
        if server.clients:
            yield from (f"    {line};" for line in server.clients.lines)
            if server.clients.subject:
                yield f"    {client_certificates.check(server.clients.subject)}"
    if server.moved_to:
        yield f"    return 308 $scheme://{server.moved_to}$asked_port$request_uri;"
    else:
        for number, item in enumerate(_locations(server)):
            yield from _location(item, server, number, routes, machine, redirect)
    yield "  }"


def _refusing(hosts: Sequence[tuple[str, Sequence[str]]], listen: Sequence[str]) -> Iterator[str]:
    """Yield a server that rejects TLS for hosts without a certificate, which a wildcard or default would get.

    One server covers them all, because each costs nginx a TLS context and a thousand would dominate the reload time.
    The 421 is for requests that arrive on a connection established for another host.
    """
    if hosts:
        yield "  server {"
        mark = "" if all(host for host, _ in hosts) else " default_server"
        yield from (f"    listen {each}{mark};" for each in listen)
        yield from (f"    server_name {name};" for _, names in hosts for name in names)
        yield "    ssl_reject_handshake on;"
        yield "    return 421;"
        yield "  }"


def _name(host: str) -> str:
    """Return the `server_name` for a host. An Ingress wildcard matches one label, whereas nginx's matches several."""
    if host.startswith("*."):
        return f'"~^[^.]+{re.escape(host[1:])}$"'
    return host or "_"


def _locations(server: Server) -> list[tuple[str, Location | None]]:
    """Return the nginx location patterns with their locations. If two patterns are equal, the first one wins."""
    found: dict[str, Location | None] = {}
    if server.expressions:
        # nginx uses the first expression that matches, so put the longest first.
        by_length = sorted(server.locations.values(), key=lambda each: -len(each.place.expression))
        for location in by_length:
            found.setdefault(_expression(location.place), location)
        found.setdefault("/", None)
        return list(found.items())
    for location in server.locations.values():
        place = location.place
        if place.exact and place.path.endswith("/") and place.path != "/":
            # With `=`, nginx would redirect the path without the trailing slash to this one.
            found.setdefault(f"~ {quote('^' + re.escape(place.path) + END)}", location)
        elif place.exact:
            found.setdefault(f"= {quote(place.path)}", location)
    for location in server.locations.values():
        place = location.place
        if place.exact:
            continue
        if place.path == "/":
            found.setdefault("/", location)
        elif place.loose:
            found.setdefault(quote(place.path), location)
        else:
            # Match whole path segments: the path itself, and everything below it.
            found.setdefault(f"= {quote(place.path)}", location)
            found.setdefault(quote(place.path + "/"), location)
    found.setdefault("/", None)
    return sorted(found.items())


def _expression(place: PathMatch) -> str:
    if place.path == "/" and not is_expression(place.expression):
        return '= "/"' if place.exact else "/"
    return f"~* {quote('^' + place.expression)}"


def _location(
    item: tuple[str, Location | None], server: Server, number: int, routes: Routes, machine: Machine, redirect: str
) -> Iterator[str]:
    pattern, location = item
    asks = location.options.asks if location and location.upstream else None
    asking = Asking(f"/_external-auth-{number}", f"@signin_{number}" if asks.signin else "") if asks else None
    target = _asked(asks, location, server, routes, machine) if asks and location else ("", False)
    yield f"    location {pattern} {{"
    if location is None:
        yield "      return 404;"
    elif location.closed:
        yield f"      return 503 {CLOSED};"
    elif location.moved:
        yield f"      return {location.moved[0]} {quote(location.moved[1])};"
    elif redirect and (location.redirect or server.clients):
        yield f"      return 308 {redirect};"
        asking = None
    else:
        served = location.upstream and (target[0] or not asks)
        if served:
            yield from (
                f"      {line}" for line in nginx_location.proxied(location, server, asking, tls=not redirect)
            )
        if location.pages and (served or not asks):
            module = location.options.proxying.module
            yield from (f"      {line}" for line in error_pages.lines(location.pages, number, module))
        if not served:
            yield "      return 503;"
            asking = None
    yield "    }"
    if location and location.pages:
        yield from error_pages.locations(location.pages, number, location.service, HEADERS)
    if asks and asking:
        host = quote(asks.host) if asks.host else "$host"
        yield from nginx_location.asking_locations(asks, asking, target[0], host, loop=target[1])


def _asked(
    asks: ExternalAuth, location: Location, server: Server, routes: Routes, machine: Machine
) -> tuple[str, bool]:
    """Return the base URL of the `auth-url` server ("" if it cannot be resolved), and whether it is this nginx."""
    if location.asked:
        return f"{asks.scheme}://{location.asked}", False
    wildcard = f"*.{asks.host.partition('.')[2]}"
    own = server if not asks.host else routes.servers.get(asks.host) or routes.servers.get(wildcard)
    if own:
        return (f"https://{OWN_HTTPS}" if own.certificate else f"http://{OWN_HTTP}"), True
    is_address = re.fullmatch(r"[0-9.]+|\[.*\]", asks.host)
    return (f"{asks.scheme}://{asks.host}:{asks.port}" if is_address or machine.resolvers else ""), False
