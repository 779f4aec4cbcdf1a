"""Pure code that parses the filters of a rule and its backendRef into changes to the request and the response."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple
from urllib.parse import unquote

from argosy.control_plane.ingress.gateway.backends import Backend
from argosy.control_plane.ingress.gateway.matches import header_variable
from argosy.control_plane.ingress.gateway.problems import UNSUPPORTED, ProblemError
from argosy.control_plane.ingress.nginx_text import MAX_WORD_BYTES, literal, quote
from argosy.objects.types import JsonObject

_TOKEN: Final = re.compile(r"[A-Za-z0-9!#$%&'*+.^_`|~-]{1,200}")
_CONTROL: Final = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
_FRAMING: Final = ("connection", "content-length", "transfer-encoding", "upgrade")
_OWN_IN_ANSWERS: Final = (*_FRAMING, "date", "server")
"""The response headers that nginx sets itself, which filters therefore cannot change."""


class Header(NamedTuple):
    name: str
    keeps: bool
    """Whether the header's existing values are kept, ahead of `values`."""
    values: tuple[str, ...]


class Mirror(NamedTuple):
    backend: Backend
    share: float
    """The fraction of requests to mirror, up to 1."""


@dataclass
class Filters:
    request: dict[str, Header] = field(default_factory=dict)
    response: dict[str, Header] = field(default_factory=dict)
    """The header changes. Both dicts are keyed by lowercase header name."""
    redirect: JsonObject | None = None
    path: JsonObject | None = None
    """The path modifier of a URLRewrite filter."""
    cors: JsonObject | None = None
    mirrors: list[Mirror] = field(default_factory=list)
    extension: str = ""
    """The name of an unsupported ExtensionRef filter. Its requests must fail rather than pass unfiltered."""

    @property
    def replaces_prefix(self) -> bool:
        return any(each and "replacePrefixMatch" in each for each in (self.path, (self.redirect or {}).get("path")))


def read(filters: Sequence[JsonObject], mirrored: Callable[[JsonObject], Backend | None]) -> Filters:
    """Combine the filters in order. Raises ProblemError if one is not supported.

    `mirrored` resolves a mirror's backend, or reports the problem itself and returns None.
    """
    found = Filters()
    for each in filters:
        match each["type"]:
            case "RequestHeaderModifier":
                _modify(found.request, each["requestHeaderModifier"], _FRAMING)
            case "ResponseHeaderModifier":
                _modify(found.response, each["responseHeaderModifier"], _OWN_IN_ANSWERS)
            case "RequestRedirect":
                found.redirect = each["requestRedirect"]
                _check_path(each["requestRedirect"].get("path"))
            case "URLRewrite":
                found.path = _check_path(each["urlRewrite"].get("path")) or found.path
                if hostname := each["urlRewrite"].get("hostname"):
                    found.request["host"] = Header("Host", False, (hostname,))
            case "CORS":
                found.cors = each["cors"]
            case "RequestMirror":
                found.mirrors += _mirror(each["requestMirror"], mirrored)
            case "ExtensionRef":
                found.extension = "{kind}.{group} {name}".format(**each["extensionRef"])
            case other:
                raise ProblemError(UNSUPPORTED, f"filters of type {other} are not supported")
    for header in found.request.values():
        if header.keeps:
            header_variable(header.name)
    return found


def _modify(headers: dict[str, Header], modifier: JsonObject, fixed: Sequence[str]) -> None:
    """Apply a header modifier to `headers`. Raises ProblemError for a reserved name or an invalid name or value."""
    changes = [
        *(Header(name, False, ()) for name in modifier.get("remove") or ()),
        *(Header(each["name"], False, (each["value"],)) for each in modifier.get("set") or ()),
        *(Header(each["name"], True, (each["value"],)) for each in modifier.get("add") or ()),
    ]
    for change in changes:
        name = change.name.lower()
        if name in fixed or not _TOKEN.fullmatch(name):
            raise ProblemError(UNSUPPORTED, f"header {change.name!r} cannot be changed")
        before = headers.get(name) if change.keeps else None
        headers[name] = before._replace(values=before.values + change.values) if before else change
        _check_text(f"the value of header {change.name!r}", ",".join(headers[name].values))


def new_path(path: JsonObject) -> str:
    """Return the replacement path of an HTTPPathModifier of either type."""
    return str(path.get("replaceFullPath") or path.get("replacePrefixMatch") or "/")


def _check_path(path: JsonObject | None) -> JsonObject | None:
    """Validate an HTTPPathModifier and return it. Raises ProblemError if nginx cannot use its path."""
    if path:
        text = new_path(path)
        decoded = unquote(text)
        if not text.startswith("/") or "\ufffd" in decoded:
            raise ProblemError(UNSUPPORTED, f"the new path {text!r} must begin with a slash, and be UTF-8")
        _check_text(f"the new path {text!r}", decoded)
    return path


def _check_text(what: str, text: str) -> None:
    """Validate text for nginx's configuration. Raises ProblemError if it has control characters or is too long."""
    if _CONTROL.search(text):
        raise ProblemError(UNSUPPORTED, f"{what} has a line break or another control character")
    if len(quote(literal(text)).encode()) > MAX_WORD_BYTES:
        raise ProblemError(UNSUPPORTED, f"{what} is too long for nginx")


def _mirror(mirror: JsonObject, mirrored: Callable[[JsonObject], Backend | None]) -> list[Mirror]:
    """Return the filter's mirror, if it has any effect. Raises ProblemError for a gRPC or HTTP/2 backend."""
    backend = mirrored(mirror["backendRef"])
    if backend and backend.http2:
        raise ProblemError(UNSUPPORTED, "RequestMirror is not supported for gRPC and HTTP/2 backends")
    fraction = mirror.get("fraction") or {"numerator": mirror.get("percent", 100), "denominator": 100}
    share = fraction["numerator"] / fraction["denominator"]
    return [Mirror(backend, share)] if backend and share else []
