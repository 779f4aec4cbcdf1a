"""Parses all the annotations of one Ingress into `Options`, once per configuration change."""

from __future__ import annotations

import functools
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.ingress.annotations import (
    access_rules,
    affinity,
    client_certificates,
    cors,
    error_pages,
    external_auth,
    protection,
    proxying,
)
from argosy.control_plane.ingress.annotations.affinity import Affinity
from argosy.control_plane.ingress.annotations.client_certificates import ClientCertificates
from argosy.control_plane.ingress.annotations.cors import Cors
from argosy.control_plane.ingress.annotations.error_pages import ErrorPages
from argosy.control_plane.ingress.annotations.external_auth import ExternalAuth
from argosy.control_plane.ingress.annotations.proxying import Proxying
from argosy.control_plane.ingress.annotations.reader import MAX_CHARS, PREFIX, Files, Reader
from argosy.control_plane.ingress.nginx_text import TemplateError, fill

REDIRECTS: Final = ("301", "302", "303", "307", "308")
_TARGET: Final = re.compile(r"(?:/|\$[1-9])(?:[\x21\x23\x25-\x7e]|\$[1-9](?![0-9]))*")
"""Matches a rewrite target: printable ASCII without double quotes, with `$` only in `$1` to `$9`."""
_ROOT: Final = re.compile(r"/[\w.~/:,?&=%+@!*-]*", re.ASCII)
_URL: Final = re.compile(r"https?://[\w.~/:,?&=%+@!*#-]+", re.ASCII)
_ALIAS: Final = re.compile(r"(\*\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?")
_CONNECTION: Final = re.compile(r"close|keep-alive", re.IGNORECASE)
_HOST: Final = re.compile(r"(?:[\w.:-]|\$\{?\w+\}?)+", re.ASCII)


@dataclass(frozen=True)
class Options:
    """The settings that an Ingress's annotations apply to all of its paths or hosts."""

    rewrite: str | None = ""
    """The rewrite target, which may contain `$1` to `$9`. It is None if the annotation is invalid."""
    expressions: bool = False
    """Whether the paths are regular expressions."""
    ssl_redirect: bool = True
    force_redirect: bool = False
    proxying: Proxying = field(default_factory=Proxying)
    access: tuple[str, ...] = ()
    """The nginx directives that allow or deny access."""
    asks: ExternalAuth | None = None
    clients: ClientCertificates | None = None
    cors: Cors | None = None
    errors: ErrorPages | None = None
    affinity: Affinity | None = None
    moved: tuple[int, str] | None = None
    """The status code and URL of a redirect that applies to every request."""
    app_root: str = ""
    www: bool = False
    """Whether to redirect `www.HOST` to HOST, or the bare name to HOST if that starts with `www.`."""
    aliases: tuple[str, ...] = ()
    host_header: str = ""
    prefix_header: str = ""
    connection_header: str = ""
    logged: bool = True
    canary: bool = False


DEFAULT: Final = Options()


def read_options(
    annotations: Mapping[str, str], namespace: str, files: Files
) -> tuple[Options, list[str], dict[str, str]]:
    """Parse an Ingress's annotations, and return the options, warnings about ignored values, and rejections.

    The rejections map each annotation that makes the Ingress's routes respond with 503 to the reason.
    """
    ours = tuple(sorted(item for item in annotations.items() if item[0].lower().startswith(PREFIX)))
    if not ours:
        return DEFAULT, [], {}
    options, complaints, refusals = _read_alone(ours) or _read(Reader(dict(ours), namespace, files))
    return options, list(complaints), dict(refusals)


class _NeedsSecretsError(Exception):
    """The annotations refer to a Secret, so the result of parsing them cannot be cached."""


class _Alone(Reader):
    def optional_file(self, name: str, kind: str) -> str:
        raise _NeedsSecretsError

    def file(self, name: str, kind: str) -> str:
        raise _NeedsSecretsError


@functools.lru_cache(8192)
def _read_alone(annotations: tuple[tuple[str, str], ...]) -> tuple[Options, list[str], dict[str, str]] | None:
    """Parse annotations that need no Secret, or return None if they do.

    The result is cached because many Ingresses have the same annotations, and all are parsed again on every change.
    """
    try:
        return _read(_Alone(dict(annotations), "", lambda _: ""))
    except _NeedsSecretsError:
        return None


def _read(reader: Reader) -> tuple[Options, list[str], dict[str, str]]:
    annotations = reader.annotations
    reader.complaints += protection.ignored(annotations)
    reader.refusals |= protection.refused(annotations)
    target = reader.text("rewrite-target")
    rewrite: str | None = target
    if target and (len(target) > MAX_CHARS or not _TARGET.fullmatch(target)):
        reader.complain(
            "rewrite-target", f"{target[:MAX_CHARS]!r} is not a valid path; the only variables allowed are $1 to $9"
        )
        rewrite = None
    options = Options(
        rewrite=rewrite,
        expressions=reader.flag("use-regex"),
        ssl_redirect=reader.flag("ssl-redirect", True),
        force_redirect=reader.flag("force-ssl-redirect"),
        proxying=proxying.read(reader),
        access=access_rules.read(reader),
        asks=external_auth.read(reader),
        clients=client_certificates.read(reader),
        cors=cors.read(reader),
        errors=error_pages.read(reader),
        affinity=affinity.read(reader),
        moved=_moved(reader),
        app_root=reader.matching("app-root", "", _ROOT, "path"),
        www=reader.flag("from-to-www-redirect"),
        aliases=_aliases(reader),
        host_header=_host_header(reader),
        prefix_header=reader.matching("x-forwarded-prefix", "", _TARGET, "path"),
        connection_header=reader.matching(
            "connection-proxy-header", "", _CONNECTION, "Connection header: use close or keep-alive"
        ),
        logged=reader.flag("enable-access-log", True),
        canary=reader.flag("canary"),
    )
    return options, reader.complaints, reader.refusals


def _moved(reader: Reader) -> tuple[int, str] | None:
    for kind, code in (("temporal", "302"), ("permanent", "301")):
        if not (url := reader.text(f"{kind}-redirect")):
            continue
        if len(url) > MAX_CHARS or not _URL.fullmatch(url):
            reader.refuse(f"{kind}-redirect", f"{url[:MAX_CHARS]!r} is not a valid http or https URL")
            return None
        return int(reader.choice(f"{kind}-redirect-code", code, REDIRECTS)), url
    return None


def _host_header(reader: Reader) -> str:
    """Return the `upstream-vhost` value. It may use the variables that service meshes recommend for it."""
    text = reader.matching("upstream-vhost", "", _HOST, "host")
    try:
        fill(text, dict.fromkeys(("host", "http_host", "namespace", "service_name", "service_port"), ""))
    except TemplateError as error:
        reader.complain("upstream-vhost", str(error))
        return ""
    return text


def _aliases(reader: Reader) -> tuple[str, ...]:
    found = []
    for name in dict.fromkeys(part.strip().lower() for part in reader.text("server-alias").split(",")):
        if len(name) <= 253 and _ALIAS.fullmatch(name):
            found.append(name)
        elif name:
            reader.complain(
                "server-alias",
                f"{name[:MAX_CHARS]!r} is not a valid host name; regular expressions are not supported",
            )
    return tuple(found)
