"""Pure code that parses the listeners of a Gateway or ListenerSet and decides whether they can be served."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.ingress.gateway import references
from argosy.control_plane.ingress.gateway.names import GROUP
from argosy.control_plane.ingress.gateway.problems import UNSUPPORTED, Problem, ProblemError
from argosy.control_plane.ingress.gateway.references import Objects
from argosy.control_plane.ingress.gateway.routes import Route
from argosy.objects import meta
from argosy.objects.types import JsonObject

KINDS: Final = {
    "HTTP": ("HTTPRoute", "GRPCRoute"),
    "HTTPS": ("HTTPRoute", "GRPCRoute"),
    "TLS": ("TLSRoute",),
    "TCP": ("TCPRoute",),
    "UDP": ("UDPRoute",),
}
"""The route kinds that a listener accepts, by protocol."""
STREAMS: Final = ("TLS", "TCP", "UDP")
INSECURE: Final = "AllowInsecureFallback"


@dataclass
class Listener:
    owner: JsonObject
    """The Gateway or ListenerSet that defines the listener."""
    spec: JsonObject
    kinds: list[str] = field(default_factory=list)
    refused: Problem | None = None
    unresolved: Problem | None = None
    conflict: Problem | None = None
    certificate: str = ""
    """The path of the PEM file with the certificate and key."""
    client_authority: str = ""
    """The path of the PEM file with the CAs for client certificates. If empty, clients are not verified."""
    any_client: bool = False
    """Whether clients are asked for a certificate but also admitted with an untrusted one or none."""
    routes: dict[str, tuple[Route, list[str]]] = field(default_factory=dict)
    """The attached routes by UID, oldest first, each with the hostnames that it has on this listener."""

    @property
    def port(self) -> int:
        return int(self.spec["port"])

    @property
    def protocol(self) -> str:
        return str(self.spec["protocol"])

    @property
    def socket(self) -> tuple[int, bool]:
        """The pair (port, is UDP). Listeners with the same value share a socket."""
        return self.port, self.protocol == "UDP"

    @property
    def hostname(self) -> str:
        return str(self.spec.get("hostname") or "")

    @property
    def terminates(self) -> bool:
        return self.protocol == "HTTPS" or (self.spec.get("tls") or {}).get("mode") == "Terminate"

    @property
    def unserved(self) -> Problem | None:
        """The reason why the listener is not served, or None if it is."""
        if self.terminates and not self.certificate and self.unresolved:
            return Problem("Invalid", self.unresolved.message)
        return self.conflict or (self.refused and Problem("Invalid", self.refused.message))


def read(objects: Objects, gateway: JsonObject, owner: JsonObject, *, streams: bool) -> list[Listener]:
    """Parse the listeners of `owner`. `streams` says whether nginx has its stream module."""
    found = [Listener(owner, spec) for spec in meta.spec(owner)["listeners"]]
    for listener in found:
        if listener.protocol not in KINDS:
            said = f"protocol {listener.protocol} is not supported; supported protocols: {', '.join(KINDS)}"
            listener.refused = Problem("UnsupportedProtocol", said)
            continue
        if listener.protocol in STREAMS and not streams:
            said = f"protocol {listener.protocol} needs nginx's stream module, which `argosy setup` installs"
            listener.refused = Problem("UnsupportedProtocol", said)
        _read_kinds(listener)
        if listener.terminates:
            _read_certificate(objects, listener)
        if listener.protocol == "HTTPS":
            _read_clients(objects, gateway, listener)
    return found


def _read_kinds(listener: Listener) -> None:
    possible = KINDS[listener.protocol]
    asked = listener.spec["allowedRoutes"].get("kinds") or [{"group": GROUP, "kind": kind} for kind in possible]
    for each in asked:
        if each["group"] != GROUP or each["kind"] not in possible:
            said = f"protocol {listener.protocol} takes {' and '.join(possible)}, not {each['kind']}.{each['group']}"
            listener.unresolved = Problem("InvalidRouteKinds", said)
        elif each["kind"] not in listener.kinds:
            listener.kinds.append(each["kind"])


def _read_certificate(objects: Objects, listener: Listener) -> None:
    tls = listener.spec.get("tls") or {}
    named = tls.get("certificateRefs") or ()
    if tls.get("options"):
        listener.refused = Problem(UNSUPPORTED, f"tls.options are not supported: {', '.join(tls['options'])}")
    elif len(named) != 1:
        said = f"tls.certificateRefs has {len(named)} entries but must have one: use one listener per certificate"
        listener.refused = Problem(UNSUPPORTED, said)
    try:
        paths = [references.certificate(objects, listener.owner, each, "InvalidCertificateRef") for each in named]
    except ProblemError as error:
        listener.unresolved = error.problem
    else:
        listener.certificate = next(iter(paths), "")


def client_checks(gateway: JsonObject) -> dict[int, JsonObject]:
    """Return the client certificate `validation` settings by port. Port 0 holds the default."""
    frontend = (meta.spec(gateway).get("tls") or {}).get("frontend") or {}
    by_port = {0: frontend.get("default") or {}, **{one["port"]: one["tls"] for one in frontend.get("perPort") or ()}}
    return {port: tls.get("validation") or {} for port, tls in by_port.items()}


def _read_clients(objects: Objects, gateway: JsonObject, listener: Listener) -> None:
    checks = client_checks(gateway)
    check = checks.get(listener.port, checks[0])
    if not check:
        return
    path, errors = references.authorities(objects, gateway, check["caCertificateRefs"], "InvalidCACertificateKind")
    listener.client_authority, listener.any_client = path, check.get("mode") == INSECURE
    if errors:
        listener.unresolved = listener.unresolved or errors[0].problem
    if not path:
        listener.refused = Problem("NoValidCACertificate", "there is no usable CA to verify client certificates")


def mark_conflicts(own: Sequence[Listener], earlier: Sequence[Listener]) -> None:
    """Mark the conflicting listeners in `own`.

    Listeners in `earlier` belong to other owners and win their conflicts. In a conflict within `own`, all sides lose.
    """
    for others in (earlier, own):
        rivals: dict[tuple[int, bool], list[Listener]] = {}
        for other in others:
            if other.protocol in KINDS and not other.conflict:
                rivals.setdefault(other.socket, []).append(other)
        for listener in own:
            if listener.protocol in KINDS and not listener.conflict:
                found = (_conflict(listener, other) for other in rivals.get(listener.socket, ()))
                listener.conflict = next(filter(None, found), None)


def _conflict(listener: Listener, other: Listener) -> Problem | None:
    if other is listener or (other.protocol == listener.protocol and other.hostname != listener.hostname):
        return None
    whose = f"listener {other.spec['name']} of {references.shown(other.owner)} has port {other.port}"
    if other.protocol != listener.protocol:
        return Problem("ProtocolConflict", f"{whose} for {other.protocol}")
    return Problem("HostnameConflict", f"{whose} for the same hosts")
