"""Implements external authentication, where a server approves each request: `auth-url` and related annotations.

nginx calls the server through its auth_request module. The URL's host can be a Service (`NAME.NAMESPACE.svc`), a host
that this ingress serves itself (usually `$host`), an IP address, or any other name, which nginx resolves through DNS.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from argosy.control_plane.ingress.annotations.reader import MAX_CHARS, Reader
from argosy.control_plane.ingress.nginx_text import REQUEST, TemplateError, fill

METHODS: Final = ("GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "CONNECT", "OPTIONS", "TRACE")
LOOP_HEADER: Final = "X-Argosy-Asking"
"""Marks auth requests that this ingress sends to itself, so that they cannot trigger another one and loop."""
_URL: Final = re.compile(
    r"(?P<scheme>https?)://(?P<host>\$\{?(?:http_)?host\}?|[A-Za-z0-9._-]+|\[[0-9a-fA-F:.]+\])(?::(?P<port>[0-9]{1,5}))?"
    r"(?P<path>(?:[/?][\w.~/:,?&=%+@!*${}-]*)?)",
    re.ASCII,
)
_HEADERS: Final = re.compile(r"[A-Za-z0-9_-]+(\s*,\s*[A-Za-z0-9_-]+)*\s*,?")
_WORD: Final = re.compile(r"[\w.~-]+", re.ASCII)
_LINK: Final = re.compile(r"[\w.~/:,?&=%+-]+", re.ASCII)
SPECIAL: Final = {"%": "%25", "&": "%26", "+": "%2B", "#": "%23", ";": "%3B"}
MAX_SPECIAL: Final = 40
"""The most special characters that are escaped in the return URI for the sign-in page. With more, it is `/`."""


@dataclass(frozen=True)
class ExternalAuth:
    scheme: str
    host: str
    """The auth server's host. If empty, the request's own host is used."""
    port: int
    path: str
    """The path to request. Like the other strings here, it may contain nginx variables."""
    method: str = ""
    signin: str = ""
    headers: tuple[str, ...] = ()
    """The headers of the auth response that are passed on to the pods."""
    request_redirect: str = "$request_uri"
    always_cookie: bool = False


def read(reader: Reader) -> ExternalAuth | None:
    url = reader.text("auth-url")
    if not url:
        return None
    found = _URL.fullmatch(url)
    if found is None or len(url) > MAX_CHARS or int(found["port"] or 80) not in range(1, 65536):
        reader.refuse("auth-url", f"{url[:MAX_CHARS]!r} is not a valid http or https URL")
        return None
    if (method := reader.text("auth-method").upper()) and method not in METHODS:
        reader.refuse("auth-method", f"{method!r} is not one of {', '.join(METHODS)}")
    headers = reader.text("auth-response-headers")
    if headers and not _HEADERS.fullmatch(headers):
        reader.refuse("auth-response-headers", f"{headers!r} is not a valid list of headers")
        headers = ""
    try:
        path = fill(found["path"], REQUEST)
    except TemplateError as error:
        reader.refuse("auth-url", str(error))
        return None
    return ExternalAuth(
        scheme=found["scheme"],
        host="" if found["host"].startswith("$") else found["host"].lower(),
        port=int(found["port"] or (443 if found["scheme"] == "https" else 80)),
        path=path if path.startswith("/") else f"/{path}",
        method=method,
        signin=_signin(reader),
        headers=tuple(dict.fromkeys(name.strip() for name in headers.split(",") if name.strip())),
        request_redirect=reader.matching("auth-request-redirect", "$request_uri", _LINK, "address"),
        always_cookie=reader.flag("auth-always-set-cookie"),
    )


def _signin(reader: Reader) -> str:
    """Return the sign-in URL for unauthenticated browsers, with the original URL as a query parameter."""
    url = reader.text("auth-signin")
    if not url:
        return ""
    if not _URL.fullmatch(url) or len(url) > MAX_CHARS:
        reader.refuse("auth-signin", f"{url[:MAX_CHARS]!r} is not a valid http or https URL")
        return ""
    try:
        filled = fill(url, REQUEST)
    except TemplateError as error:
        reader.refuse("auth-signin", str(error))
        return ""
    parameter = reader.matching("auth-signin-redirect-param", "rd", _WORD, "parameter name")
    _, mark, query = filled.partition("?")
    if any(part.startswith(f"{parameter}=") for part in query.split("&")):
        return filled
    return f"{filled}{'&' if query else '' if mark else '?'}{parameter}=$scheme://$http_host$escaped_request_uri"


def escaping_maps() -> Iterator[str]:
    """Yield the maps that define `$escaped_request_uri`. nginx cannot URL-escape, so each map does one character.

    A space, which cannot occur in a URI, separates the escaped part from the rest.
    """
    kept = f"[^{''.join(SPECIAL)}]*"
    yield '  map "" $escaped_0 { default " $request_uri"; }'
    for step in range(MAX_SPECIAL):
        yield f"  map $escaped_{step} $escaped_{step + 1} {{"
        yield f"    default $escaped_{step};"
        yield from (f'    "~^(\\S*) ({kept})[{char}](.*)$" "$1$2{code} $3";' for char, code in SPECIAL.items())
        yield "  }"
    yield f'  map $escaped_{MAX_SPECIAL} $escaped_request_uri {{ default "/"; "~^(\\S*) ({kept})$" "$1$2"; }}'
