"""Pure code that combines the cluster's Gateway API objects into a plan: Gateways, listeners and attached routes.

`nginx/` renders the plan and `statuses` reports on it. The semantics follow the API's documentation
(gateway-api.sigs.k8s.io).
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType

from argosy.control_plane.ingress.gateway import addresses, hostnames, listeners, references, routes
from argosy.control_plane.ingress.gateway.addresses import Ranges
from argosy.control_plane.ingress.gateway.backends import Backends, TlsPolicy
from argosy.control_plane.ingress.gateway.listeners import Listener
from argosy.control_plane.ingress.gateway.names import CONTROLLER, GROUP, ROUTES
from argosy.control_plane.ingress.gateway.problems import UNSUPPORTED, Problem, ProblemError
from argosy.control_plane.ingress.gateway.references import Objects, age
from argosy.control_plane.ingress.gateway.routes import Route
from argosy.objects import meta
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class Machine:
    """The addresses and capabilities that the ingress replicas have for serving Gateways."""

    ranges: Ranges
    streams: bool = True
    """Whether nginx has its stream module."""
    system_authority: str = ""
    """The path of the machine's CA bundle."""


@dataclass
class ListenerSet:
    obj: JsonObject
    listeners: list[Listener] = field(default_factory=list)
    refused: Problem | None = None


@dataclass
class Gateway:
    obj: JsonObject
    own: list[Listener]
    sets: list[ListenerSet] = field(default_factory=list)
    refused: Problem | None = None
    slot: int = 0
    """The Gateway's offset in the address ranges, or 0 if it has no address."""
    no_address: Problem | None = None
    client_certificate: str = ""
    """The path of the client certificate that the Gateway presents to TLS backends."""
    unresolved: Problem | None = None
    """The reason why the referenced client certificate cannot be used, if any."""
    plain_kinds: dict[int, str] = field(default_factory=dict)
    """For each plain HTTP port, the single route kind that it serves."""

    @property
    def listeners(self) -> list[Listener]:
        return [*self.own, *(listener for each in self.sets for listener in each.listeners)]


@dataclass(frozen=True)
class Plan:
    classes: Sequence[tuple[JsonObject, Problem | None]] = ()
    gateways: Sequence[Gateway] = ()
    routes: Sequence[Route] = ()
    """The routes that have at least one parent of this controller."""
    policies: Sequence[TlsPolicy] = ()


Parents = dict[tuple[str, str], tuple[Gateway, list[Listener]]]
"""The Gateways and ListenerSets that routes can attach to, by (kind, key)."""


def build(objects: Objects, machine: Machine, refusals: Mapping[str, str] = MappingProxyType({})) -> Plan:
    """Build the plan. `refusals` holds nginx's error, by UID, for each Gateway, ListenerSet or route to leave out."""
    classes = {
        meta.name(obj): (obj, _parameters(meta.spec(obj), "GatewayClass " + meta.name(obj)))
        for obj in objects.all("GatewayClass")
        if meta.spec(obj)["controllerName"] == CONTROLLER
    }
    gateways = {}
    for obj in sorted(objects.all("Gateway"), key=age):
        if own_class := classes.get(meta.spec(obj)["gatewayClassName"]):
            gateway = gateways[meta.key(obj)] = _gateway(objects, machine, obj)
            gateway.refused = own_class[1] or gateway.refused or _by_nginx(refusals, obj, "Invalid")
    _give_addresses([each for each in gateways.values() if not each.refused], machine.ranges)
    parents: Parents = {("Gateway", key): (each, each.own) for key, each in gateways.items()}
    for obj in sorted(objects.all("ListenerSet"), key=age):
        kind, key = _named(obj, meta.spec(obj)["parentRef"])
        if kind == "Gateway" and key in gateways:
            found = _add_set(objects, machine, gateways[key], obj, _by_nginx(refusals, obj, "Invalid"))
            parents["ListenerSet", meta.key(obj)] = gateways[key], found.listeners
    backends = Backends(objects, machine.system_authority)
    ours = []
    for obj in sorted((obj for kind in ROUTES for obj in objects.all(kind)), key=age):
        named = [each for each in meta.spec(obj).get("parentRefs") or () if _named(obj, each) in parents]
        if named:
            route = routes.read(obj, backends)
            refused = route.refused or _by_nginx(refusals, obj, UNSUPPORTED)
            route.parents = [
                (each, refused or _attach(objects, route, each, *parents[_named(obj, each)])) for each in named
            ]
            ours.append(route)
    return Plan(list(classes.values()), list(gateways.values()), ours, backends.policies)


def _by_nginx(refusals: Mapping[str, str], obj: JsonObject, reason: str) -> Problem | None:
    said = refusals.get(meta.uid(obj))
    return Problem(reason, f"rejected by nginx: {said}") if said else None


def _parameters(holder: JsonObject, whose: str) -> Problem | None:
    said = f"{whose} has a parametersRef, and this controller takes no parameters"
    return Problem("InvalidParameters", said) if holder.get("parametersRef") else None


def _named(source: JsonObject, parent: JsonObject) -> tuple[str, str]:
    kind = parent["kind"] if parent["group"] == GROUP else ""
    return kind, f"{parent.get('namespace') or meta.namespace(source)}/{parent['name']}"


def _gateway(objects: Objects, machine: Machine, obj: JsonObject) -> Gateway:
    spec = meta.spec(obj)
    gateway = Gateway(obj, listeners.read(objects, obj, obj, streams=machine.streams))
    listeners.mark_conflicts(gateway.own, ())
    gateway.refused = _parameters(spec.get("infrastructure") or {}, "its infrastructure")
    for address in spec.get("addresses") or ():
        if address["type"] != "IPAddress":
            said = f"addresses of type {address['type']} are not supported, only IPAddress"
            gateway.refused = Problem("UnsupportedAddress", said)
    if spec.get("defaultScope", "None") != "None":
        gateway.refused = Problem("Invalid", "defaultScope is not supported")
    if reference := ((spec.get("tls") or {}).get("backend") or {}).get("clientCertificateRef"):
        try:
            gateway.client_certificate = references.certificate(
                objects, obj, reference, "InvalidClientCertificateRef"
            )
        except ProblemError as error:
            gateway.unresolved = error.problem
    return gateway


def _give_addresses(gateways: Sequence[Gateway], ranges: Ranges) -> None:
    slots = addresses.assign([each.obj for each in gateways], ranges)
    for gateway in gateways:
        slot = slots[meta.key(gateway.obj)]
        gateway.slot, gateway.no_address = (slot, None) if isinstance(slot, int) else (0, slot)


def _add_set(
    objects: Objects, machine: Machine, gateway: Gateway, obj: JsonObject, refused: Problem | None
) -> ListenerSet:
    found = ListenerSet(obj, refused=refused)
    allowed = (meta.spec(gateway.obj).get("allowedListeners") or {}).get("namespaces") or {}
    parent = references.shown(gateway.obj)
    if not references.admits(objects, allowed, gateway.obj, obj):
        found.refused = Problem("NotAllowed", f"the allowedListeners of {parent} do not include this namespace")
    elif gateway.refused:
        found.refused = Problem("ParentNotAccepted", f"{parent} is not accepted")
    elif not refused:
        found.listeners = listeners.read(objects, gateway.obj, obj, streams=machine.streams)
        listeners.mark_conflicts(found.listeners, gateway.listeners)
    gateway.sets.append(found)
    return found


def _attach(
    objects: Objects, route: Route, parent: JsonObject, gateway: Gateway, offered: Sequence[Listener]
) -> Problem | None:
    """Attach the route to the parent's listeners that accept it. Return the reason if none does."""
    whose = f"{parent['kind']} {parent['name']}"
    chosen = [
        each
        for each in offered
        if parent.get("sectionName", each.spec["name"]) == each.spec["name"]
        and parent.get("port", each.port) == each.port
    ]
    if not chosen:
        asked = "".join(f" with {name} {parent[name]}" for name in ("sectionName", "port") if name in parent)
        return Problem("NoMatchingParent", f"{whose} has no listener{asked}")
    chosen = [
        each
        for each in chosen
        if route.kind in each.kinds
        and references.admits(objects, each.spec["allowedRoutes"]["namespaces"], each.owner, route.obj)
    ]
    if not chosen:
        said = f"no listener of {whose} allows a {route.kind} from namespace {meta.namespace(route.obj)}"
        return Problem("NotAllowedByListeners", said)
    names = meta.spec(route.obj).get("hostnames") or ()
    fitting = [(each, common) for each in chosen if (common := hostnames.in_common(each.hostname, names))]
    if not fitting:
        return Problem("NoMatchingListenerHostname", f"no listener of {whose} matches any of the route's hostnames")
    obstacles = [_obstacle(route, gateway, each) for each, _ in fitting]
    if all(obstacles):
        return obstacles[0]
    for (listener, common), obstacle in zip(fitting, obstacles, strict=True):
        if obstacle:
            route.left_out.append(f"not attached to listener {listener.spec['name']} of {whose}: {obstacle.message}")
        else:
            listener.routes[meta.uid(route.obj)] = route, common
    for policy in route.policies:
        policy.gateways[meta.key(gateway.obj)] = gateway.obj
    return None


def _obstacle(route: Route, gateway: Gateway, listener: Listener) -> Problem | None:
    """Return why nginx cannot serve the route on this listener although the API allows it, or None."""
    if listener.protocol == "HTTP":
        kind = gateway.plain_kinds.setdefault(listener.port, route.kind)
        if kind != route.kind:
            said = (
                f"without TLS nginx speaks HTTP/1 or HTTP/2 on a port, and port {listener.port} has an older {kind}"
            )
            return Problem("UnsupportedProtocol", f"{said}: give gRPC a port of its own, or use HTTPS")
    if listener.protocol == "TLS" and listener.terminates and route.policies:
        return Problem("UnsupportedProtocol", "a BackendTLSPolicy is not supported behind a listener of protocol TLS")
    return None
