"""Renders the nginx directives that handle the requests for one Ingress path.

Only settings that differ from nginx_config.HEAD are written, so that nginx loads a thousand plain routes quickly.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.ingress.annotations import cors
from argosy.control_plane.ingress.annotations.external_auth import LOOP_HEADER, ExternalAuth
from argosy.control_plane.ingress.annotations.options import Options
from argosy.control_plane.ingress.nginx_text import fill, quote
from argosy.control_plane.ingress.routes import Location, Server

CLOSED: Final = (
    r'"This route is blocked: it needs a feature that this ingress controller lacks, or a missing resource.'
    r' See the events of its Ingress for details.\n"'
)
HSTS: Final = 'add_header Strict-Transport-Security "max-age=31536000; includeSubDomains" always;'
HIDDEN_HSTS: Final = "hide_header Strict-Transport-Security;"
HOST: Final = {"host": "$host", "http_host": "$http_host"}
HEADERS: Final = {
    "Host": "$asked_host",
    "Upgrade": "$http_upgrade",
    "Connection": "$connection_upgrade",
    "X-Real-IP": "$remote_addr",
    "X-Forwarded-For": "$remote_addr",
    "X-Forwarded-Host": "$asked_host",
    "X-Forwarded-Port": "$server_port",
    "X-Forwarded-Proto": "$scheme",
    "X-Forwarded-Scheme": "$scheme",
    "X-Scheme": "$scheme",
    "X-Request-ID": "$asked_id",
    "Proxy": '""',
}
"""The request headers sent to pods. A location that sets any header inherits none, and must repeat them all."""
CLIENT_HEADERS: Final = {
    "ssl-client-verify": "$ssl_client_verify",
    "ssl-client-subject-dn": "$ssl_client_s_dn",
    "ssl-client-issuer-dn": "$ssl_client_i_dn",
}


@dataclass(frozen=True)
class Asking:
    """The names of the nginx locations that implement a route's external authentication."""

    path: str
    """The path of the internal location that sends the auth subrequest. Clients cannot reach it."""
    page: str
    """The location that redirects to the sign-in page, or "" if there is none."""


def proxied(location: Location, server: Server, asking: Asking | None, *, tls: bool) -> Iterator[str]:
    """Yield the directives for a route that proxies to pods."""
    options, module = location.options, location.options.proxying.module
    yield f"set $proxy_upstream_name {'-'.join(location.service)};"
    if not options.logged:
        yield "access_log off;"
    answers: list[str] = []
    if options.cors:
        answers += cors.lines(options.cors, module)
    yield from (f"{line};" for line in options.access)
    headers = _other_headers(location, server, tls=tls)
    if asking and options.asks:
        yield from _asking(options.asks, asking, headers, answers)
    if location.sessions:
        answers.append(f"add_header Set-Cookie $cookie_{location.sessions.key} always;")
    if answers and tls:
        answers += [HSTS, f"{module}_{HIDDEN_HSTS}"]
    yield from answers
    yield from (f"{line};" for line in options.proxying.lines)
    if options.proxying.names_service:
        yield f"{module}_ssl_name {location.service[1]}.{location.service[0]}.svc;"
    if headers or module == "grpc":
        lower = {name.lower() for name in headers}
        headers = {name: value for name, value in HEADERS.items() if name.lower() not in lower} | headers
        yield from (f"{module}_set_header {name} {value};" for name, value in headers.items())
    if location.rewrite[0]:
        if has_prefix(location):
            yield f"set $forwarded_prefix $prefix_{prefix_key(location)};"
        yield f"rewrite {quote(location.rewrite[0])} {quote(location.rewrite[1])} break;"
    upstream = location.upstream
    if location.sessions:
        upstream = f"{location.sessions.key}_$pod_{location.sessions.key}"
    yield f"{module}_pass {options.proxying.scheme}://{upstream};"


def _other_headers(location: Location, server: Server, *, tls: bool) -> dict[str, str]:
    """Return the request headers that this route sets in addition to HEADERS, or instead of them."""
    options: Options = location.options
    headers: dict[str, str] = {}
    if options.host_header:
        known = zip(("namespace", "service_name", "service_port"), location.service, strict=True)
        headers["Host"] = quote(fill(options.host_header, HOST | dict(known)))
    if has_prefix(location):
        headers["X-Forwarded-Prefix"] = "$forwarded_prefix"
    if options.connection_header:
        headers["Connection"] = options.connection_header
    if any(line.startswith("auth_basic ") for line in options.access):
        headers["Authorization"] = '""'
    if server.clients and tls:
        headers |= CLIENT_HEADERS
        if server.clients.passed:
            headers["ssl-client-cert"] = "$ssl_client_escaped_cert"
    return headers


def has_prefix(location: Location) -> bool:
    """Return whether to send X-Forwarded-Prefix. As in ingress-nginx, that requires a rewrite."""
    return bool(location.options.prefix_header and location.rewrite[0])


def prefix_key(location: Location) -> str:
    return hashlib.sha256(f"{location.rewrite[0]} {location.options.prefix_header}".encode()).hexdigest()[:16]


def prefix_map(location: Location) -> str:
    """Return the map that fills the path's capture groups into the prefix. It must be read before the rewrite."""
    pattern, value = quote(f"~{location.rewrite[0]}"), quote(location.options.prefix_header)
    return f'  map $uri $prefix_{prefix_key(location)} {{ default ""; {pattern} {value}; }}'


def _asking(asks: ExternalAuth, asking: Asking, headers: dict[str, str], answers: list[str]) -> Iterator[str]:
    """Yield the auth_request directives, and add to the request `headers` and the response directives `answers`."""
    yield f"if ($http_{LOOP_HEADER.lower().replace('-', '_')}) {{ return 508; }}"
    yield f"auth_request {asking.path};"
    yield "auth_request_set $auth_cookie $upstream_http_set_cookie;"
    answers.append(f"add_header Set-Cookie $auth_cookie{' always' if asks.always_cookie else ''};")
    for number, name in enumerate(asks.headers):
        yield f"auth_request_set $auth_header_{number} $upstream_http_{name.lower().replace('-', '_')};"
        headers[name] = f"$auth_header_{number}"
    if asking.page:
        yield f"error_page 401 = {asking.page};"


def asking_locations(asks: ExternalAuth, asking: Asking, target: str, host: str, *, loop: bool) -> Iterator[str]:
    """Yield the locations for the auth subrequest and the sign-in redirect.

    `target` is the auth server's base URL and `host` its hostname. `loop` means that the server is this nginx.
    """
    headers = {
        "Host": host,
        "Content-Length": '""',
        "X-Forwarded-Proto": '""',
        "X-Request-ID": "$asked_id",
        "X-Original-URL": "$scheme://$http_host$request_uri",
        "X-Original-Method": "$request_method",
        "X-Sent-From": '"nginx-ingress-controller"',
        "X-Real-IP": "$remote_addr",
        "X-Forwarded-For": "$remote_addr",
        "X-Auth-Request-Redirect": quote(asks.request_redirect),
    }
    if asks.method:
        headers |= {"X-Original-URI": "$request_uri", "X-Scheme": "$scheme"}
    if loop:
        headers[LOOP_HEADER] = "1"
    yield f"    location = {asking.path} {{"
    yield "      internal;"
    yield "      access_log off;"
    yield "      proxy_pass_request_body off;"
    yield from (f"      proxy_set_header {name} {value};" for name, value in headers.items())
    if asks.method:
        yield f"      proxy_method {asks.method};"
    yield "      proxy_ssl_server_name on;"
    yield f"      proxy_ssl_name {host};"
    scheme, _, place = target.partition("://")
    yield f"      set $asked_server {quote(place)};"
    yield f"      proxy_pass {quote(scheme + '://$asked_server' + asks.path)};"
    yield "    }"
    if asking.page:
        yield f"    location {asking.page} {{"
        yield "      add_header Set-Cookie $auth_cookie;"
        yield f"      return 302 {quote(asks.signin)};"
        yield "    }"
