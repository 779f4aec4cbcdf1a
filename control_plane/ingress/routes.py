"""Pure code that translates Ingress objects into servers by host, their locations and their upstreams.

Hosts, path types and precedence follow the Ingress API's documentation. A path that cannot be served responds with
503 and causes a warning on its Ingress, but never affects other Ingresses. If two Ingresses claim the same path on a
host, the older wins. A route whose access control cannot be honoured (annotations/protection.py) is closed to all
clients.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field, replace
from typing import Final

from argosy.control_plane.ingress import paths
from argosy.control_plane.ingress.annotations import affinity, protection
from argosy.control_plane.ingress.annotations.affinity import Sessions
from argosy.control_plane.ingress.annotations.client_certificates import ClientCertificates
from argosy.control_plane.ingress.annotations.error_pages import ErrorPages, Pages
from argosy.control_plane.ingress.annotations.external_auth import ExternalAuth
from argosy.control_plane.ingress.annotations.options import DEFAULT, Options, read_options
from argosy.control_plane.ingress.annotations.reader import Files
from argosy.control_plane.ingress.backends import BackendError
from argosy.control_plane.ingress.paths import ROOT, PathError, PathMatch
from argosy.control_plane.ingress.secret_files import CERTIFICATE, SecretFile
from argosy.objects import meta
from argosy.objects.types import JsonObject

SOMEBODY_ASKS: Final = "another Ingress requests access control that cannot be enforced"
ACME: Final = "/.well-known/acme-challenge"
"""The path of ACME challenges. CAs fetch them over plain HTTP, whether or not a certificate exists yet."""
DEFAULT_CERTIFICATE: Final = SecretFile(CERTIFICATE, "", "")
"""The fallback certificate for TLS hosts that have none of their own."""
_SERVICE_HOST: Final = re.compile(r"([a-z0-9-]+)\.([a-z0-9-]+)\.svc(?:\.cluster\.local)?")


@dataclass(frozen=True)
class Location:
    """How the requests for one path are handled."""

    place: PathMatch
    upstream: str = ""
    """The nginx upstream. If empty, the location responds with 503 unless it redirects."""
    rewrite: tuple[str, str] = ("", "")
    """The rewrite's regular expression and replacement."""
    options: Options = DEFAULT
    redirect: bool = False
    """Whether plain HTTP is redirected to HTTPS."""
    closed: bool = False
    """Whether the location responds with 503 and an explanation, because an annotation was refused."""
    moved: tuple[int, str] | None = None
    """The status code and URL of a redirect that applies to every request."""
    sessions: Sessions | None = None
    asked: str = ""
    """The upstream of the external auth Service."""
    service: tuple[str, str, str] = ("", "", "")
    """The backend Service's namespace, name and port, for headers and the access log."""
    pages: Pages | None = None
    """The custom error pages. Without an `upstream`, they replace this location's own 503."""


CLOSED: Final = Location(ROOT, closed=True)


@dataclass
class Server:
    """The configuration of one host. The empty host is the default for all hosts without a server of their own."""

    host: str
    locations: dict[tuple[object, ...], Location] = field(default_factory=dict)
    """The locations by `PathMatch.key`."""
    certificate: str = ""
    """The path of the PEM file with the certificate and key."""
    expressions: bool = False
    """Whether all the host's paths are regular expressions."""
    clients: ClientCertificates | None = None
    aliases: list[str] = field(default_factory=list)
    moved_to: str = ""
    """The host to which all requests are redirected, if any."""


@dataclass(frozen=True)
class Routes:
    servers: Mapping[str, Server]
    upstreams: Mapping[str, tuple[str, ...]]
    """The `IP:PORT` of each ready endpoint, by upstream name."""
    complaints: Mapping[str, tuple[str, ...]]
    """Warnings about what cannot be served, by the `namespace/name` of the Ingress."""
    hashed: Mapping[str, str] = field(default_factory=dict)
    """The hash key of each upstream that uses consistent hashing. The others use round-robin."""


Endpoints = Callable[[str, str, JsonObject], tuple[str, ...]]
"""A function from (namespace, Service, backend port) to ready `IP:PORT`s. It may raise BackendError."""


def build(ingresses: Iterable[JsonObject], endpoints: Endpoints, files: Files) -> Routes:
    """Build the routes for this controller's Ingresses, which may be in any order.

    Each pass covers all Ingresses, because it depends on the host-wide results of the previous one: first TLS, then
    regular expressions and client certificates, then paths, and finally default backends and aliases.
    """
    claims = sorted((_Claim(ingress, files) for ingress in ingresses), key=_rank)
    writer = _Writer(endpoints, files, {host for claim in claims for host in claim.closed_hosts()})
    for claim in claims:
        writer.secure(claim)
    for claim in claims:
        writer.prepare(claim)
    for claim in claims:
        writer.add_rules(claim)
    # Default backends come after all rules, because they get only what no Ingress's rule matches.
    for claim in claims:
        writer.add_default(claim)
    for claim in claims:
        writer.add_names(claim)
    complaints = {meta.key(claim.ingress): tuple(dict.fromkeys(claim.found)) for claim in claims}
    return Routes(writer.servers, writer.upstreams, complaints, writer.hashed)


def wanted_files(ingress: JsonObject) -> set[SecretFile]:
    """Return the Secret files that `build` will request for this Ingress."""
    found: set[SecretFile] = set()

    def note(want: SecretFile) -> str:
        found.add(want)
        return "/"

    namespace, tls = meta.namespace(ingress), meta.spec(ingress).get("tls") or ()
    options, _, _ = read_options(meta.annotations(ingress), namespace, note)
    found |= {SecretFile(CERTIFICATE, namespace, str(item["secretName"])) for item in tls if item.get("secretName")}
    return found | ({DEFAULT_CERTIFICATE} if tls or options.clients else set())


def _rank(claim: _Claim) -> tuple[bool, str, str]:
    """Return a sort key that puts older Ingresses first and canaries last, so a canary never displaces another."""
    made = str(meta.metadata(claim.ingress).get("creationTimestamp") or "")
    return claim.options.canary, made, meta.key(claim.ingress)


class _Claim:
    """One Ingress with its parsed options and the warnings collected for it."""

    def __init__(self, ingress: JsonObject, files: Files) -> None:
        self.ingress = ingress
        self.options, self.found, self.refused = read_options(
            meta.annotations(ingress), meta.namespace(ingress), files
        )
        """`refused` maps each annotation that cannot be honoured to the reason."""
        if self.refused:
            where = " on all of its hosts" if protection.covers_hosts(self.refused) else ""
            reasons = ", ".join(f"{name} ({why})" for name, why in sorted(self.refused.items()))
            self.found.append(f"returns 503{where} because these annotations cannot be applied: {reasons}")
        spec = meta.spec(ingress)
        self.rules: Sequence[JsonObject] = spec.get("rules") or ()
        self.tls: Sequence[JsonObject] = spec.get("tls") or ()
        self.default: JsonObject | None = spec.get("defaultBackend")
        self.secured: set[str] = set()
        """The hosts for which the Ingress requests TLS."""

    def hosts(self) -> dict[str, None]:
        """Return the Ingress's hosts. With a default backend, these include the `tls` hosts and the default host."""
        found = dict.fromkeys(self.rule_hosts())
        if self.default is not None:
            found |= {str(host): None for item in self.tls for host in item.get("hosts") or ()} | {"": None}
        return found

    def rule_hosts(self) -> list[str]:
        return [str(rule.get("host") or "") for rule in self.rules]

    def closed_hosts(self) -> set[str]:
        """Return the hosts to close entirely, because this Ingress requests host-wide protection that was refused."""
        return set(self.rule_hosts()) if protection.covers_hosts(self.refused) else set()


class _Writer:
    def __init__(self, endpoints: Endpoints, files: Files, closed: AbstractSet[str]) -> None:
        """`closed` holds the hosts that no Ingress may serve."""
        self._endpoints = endpoints
        self._files = files
        self._closed = closed
        self._aliases: set[str] = set()
        self.servers: dict[str, Server] = {}
        self.upstreams: dict[str, tuple[str, ...]] = {}
        self.hashed: dict[str, str] = {}

    # ---- whole hosts

    def secure(self, claim: _Claim) -> None:
        """Assign the Ingress's TLS certificates. It cannot set the certificate of a host that it does not serve."""
        offered: list[tuple[Sequence[str], str]] = []
        for item in claim.tls:
            secret = str(item.get("secretName") or "")
            path = self._files(SecretFile(CERTIFICATE, meta.namespace(claim.ingress), secret)) if secret else ""
            if secret and not path:
                claim.found.append(
                    f"TLS secret {secret!r} is missing or cannot be used, so a self-signed certificate is served"
                )
            offered.append((item.get("hosts") or (), path))
        for host in claim.hosts():
            fitting = [(_fit(names, host), path) for names, path in offered if _fit(names, host)]
            if not fitting:
                continue
            path = max(fitting, key=lambda item: item[0])[1]
            claim.secured.add(host)
            server = self._server(host)
            server.certificate = server.certificate or path
            if path and server.certificate != path:
                claim.found.append(f"host {host!r} uses the certificate of another Ingress")

    def prepare(self, claim: _Claim) -> None:
        """Apply the host-wide settings that paths depend on: fallback and client certificates, and expressions."""
        for host in claim.secured:
            self._secure_anyhow(host)
        for rule, host in zip(claim.rules, claim.rule_hosts(), strict=True):
            server = self._server(host)
            items = (rule.get("http") or {}).get("paths") or ()
            server.expressions |= any(paths.needs_expressions(item, claim.options) for item in items)
            if claim.options.clients and host not in self._closed:
                server.clients = server.clients or claim.options.clients
                self._secure_anyhow(host)

    def _secure_anyhow(self, host: str) -> None:
        server = self._server(host)
        server.certificate = server.certificate or self._files(DEFAULT_CERTIFICATE)

    def add_names(self, claim: _Claim) -> None:
        """Add the aliases and www redirects of the Ingress's hosts, unless those names are already taken."""
        for host in claim.rule_hosts():
            if not host or host in self._closed:
                continue
            server = self._server(host)
            for alias in claim.options.aliases:
                if alias in self.servers or alias in self._aliases:
                    claim.found.append(f"alias {alias!r} is already in use as a host or alias")
                else:
                    self._aliases.add(alias)
                    server.aliases.append(alias)
            other = host.removeprefix("www.") if host.startswith("www.") else f"www.{host}"
            if claim.options.www and not host.startswith("*.") and other not in self.servers:
                self.servers[other] = Server(other, certificate=server.certificate, moved_to=host)

    def _server(self, host: str) -> Server:
        return self.servers.setdefault(host, Server(host))

    # ---- paths

    def add_rules(self, claim: _Claim) -> None:
        for rule, host in zip(claim.rules, claim.rule_hosts(), strict=True):
            server = self._server(host)
            if host in self._closed:
                self._close(claim, host)
                continue
            refused = bool(claim.refused) or self._has_other_clients(claim, server)
            for item in (rule.get("http") or {}).get("paths") or ():
                location = None if refused else self._location(claim, server, item)
                if refused:
                    location = Location(paths.refusing_place(item), closed=True)
                if location is None or (there := self._put(host, location)) == location:
                    continue
                shown = f"path {item.get('path') or '/'!r} of host {host!r}"
                if there.closed:
                    claim.found.append(f"{shown} returns 503 because {SOMEBODY_ASKS}")
                else:
                    claim.found.append(f"{shown} is served by another Ingress or rule")
            self._add_root(claim, server)

    def add_default(self, claim: _Claim) -> None:
        if claim.default is None:
            return
        location = CLOSED if claim.refused else self._leading(claim, ROOT, claim.default, ("", ""), redirect=False)
        for host in claim.hosts():
            if host in self._closed:
                self._close(claim, host)
                continue
            mine = location if location.closed else replace(location, redirect=_redirects(claim, host, ROOT))
            if self._put(host, mine) != mine and not host and not claim.rules:
                claim.found.append("the default backend is not used: another Ingress serves unmatched requests")

    def _add_root(self, claim: _Claim, server: Server) -> None:
        """Add the `app-root` redirect, unless `/` belongs to an Ingress with different options."""
        there = (each for each in server.locations.values() if each.place.path == "/")
        if claim.options.app_root and not claim.refused and all(each.options == claim.options for each in there):
            place = PathMatch("/", exact=True, expression="/")
            server.locations[place.key(by_expression=server.expressions)] = Location(
                place, moved=(302, f"$scheme://$asked_host{claim.options.app_root}")
            )

    def _has_other_clients(self, claim: _Claim, server: Server) -> bool:
        """Return whether the Ingress's client certificate settings conflict with the host's. If so, add a warning."""
        if not claim.options.clients or claim.options.clients == server.clients:
            return False
        claim.found.append(f"host {server.host!r} uses the client certificate settings of another Ingress")
        return True

    def _close(self, claim: _Claim, host: str) -> None:
        self._put(host, CLOSED)
        if host not in claim.closed_hosts():
            claim.found.append(f"host {host!r} returns 503 because {SOMEBODY_ASKS}")

    def _put(self, host: str, location: Location) -> Location:
        """Add the location unless its path is taken, and return the location that has the path."""
        server = self._server(host)
        return server.locations.setdefault(location.place.key(by_expression=server.expressions), location)

    def _location(self, claim: _Claim, server: Server, item: JsonObject) -> Location | None:
        """Return the location for one Ingress path, or None if the path is invalid and unprotected."""
        try:
            place = paths.place(item, claim.options)
        except PathError as error:
            claim.found.append(str(error))
            # A protected path must not fall through to another Ingress's `/`.
            protects = protection.protecting_annotations(meta.annotations(claim.ingress))
            return Location(paths.refusing_place(item), closed=True) if protects else None
        redirect = _redirects(claim, server.host, place)
        try:
            rewrite = paths.rewrite(item, claim.options, place, by_expression=server.expressions)
        except PathError as error:
            claim.found += [str(error)] if str(error) else []
            return Location(place, options=claim.options, redirect=redirect)
        return self._leading(claim, place, item.get("backend") or {}, rewrite, redirect=redirect)

    def _leading(
        self, claim: _Claim, place: PathMatch, backend: JsonObject, rewrite: tuple[str, str], *, redirect: bool
    ) -> Location:
        """Return the location that forwards permitted requests to the backend, or redirects them."""
        options = claim.options
        nowhere = Location(place, options=options, redirect=redirect, moved=options.moved)
        if options.moved:
            return nowhere
        service = backend.get("service")
        if service is None:
            claim.found.append("resource backends are not supported")
            return nowhere
        namespace, name, port = meta.namespace(claim.ingress), str(service.get("name")), service.get("port") or {}
        shown = (namespace, name, str(port.get("name") or port.get("number")))
        upstream = self._upstream(claim, namespace, name, port, options.proxying.pool)
        asked, pages = self._asked(claim, options.asks), self._pages(claim, options.errors)
        if not upstream or asked is None:
            # The 503 is returned before authentication, so a protected route must not show its error page.
            is_open = pages and not options.access and not options.asks
            return (
                replace(nowhere, service=shown, pages=replace(pages, codes=(503,))) if is_open and pages else nowhere
            )
        if options.proxying.hashed:
            self.hashed[upstream] = options.proxying.hashed
        sessions = None
        if options.affinity:
            path = options.affinity.path or affinity.default_path(place.path)
            sessions = Sessions(options.affinity, path, self.upstreams[upstream], upstream)
        return Location(
            place,
            upstream,
            rewrite,
            options,
            redirect=redirect,
            sessions=sessions,
            asked=asked,
            service=shown,
            pages=pages,
        )

    def _pages(self, claim: _Claim, errors: ErrorPages | None) -> Pages | None:
        if errors is None:
            return None
        upstream = self._upstream(claim, meta.namespace(claim.ingress), errors.service, {}, "errors")
        return Pages(upstream, errors.codes, meta.name(claim.ingress)) if upstream else None

    def _asked(self, claim: _Claim, asks: ExternalAuth | None) -> str | None:
        """Return the external auth Service's upstream, "" if no Service is used, or None if it has no endpoints."""
        found = _SERVICE_HOST.fullmatch(asks.host) if asks else None
        if asks is None or found is None:
            return ""
        return self._upstream(claim, found[2], found[1], {"number": asks.port}, f"asked-{asks.scheme}") or None

    def _upstream(self, claim: _Claim, namespace: str, name: str, port: JsonObject, pool: str) -> str:
        try:
            addresses = self._endpoints(namespace, name, port)
        except BackendError as error:
            claim.found.append(str(error))
            return ""
        if not addresses:
            return ""
        # This is unambiguous because names contain no underscores and port names are never numbers.
        upstream = f"{namespace}_{name}_{port.get('name') or port.get('number')}{pool and f'_{pool}'}"
        self.upstreams[upstream] = addresses
        return upstream


def _redirects(claim: _Claim, host: str, place: PathMatch) -> bool:
    """Return whether plain HTTP is redirected to HTTPS."""
    if place.path.startswith(ACME):
        return False
    return (host in claim.secured and claim.options.ssl_redirect) or claim.options.force_redirect


def _fit(names: Sequence[str], host: str) -> int:
    """Rate how well a `tls` entry matches a host: 3 by name, 2 by wildcard, 1 if it lists no hosts, else 0."""
    if not names:
        return 1
    if host in names:
        return 3
    return 2 if host and f"*.{host.partition('.')[2]}" in names else 0
