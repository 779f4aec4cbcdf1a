"""Pure functions that compute the status of each object in a plan, and the patch that writes it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from argosy.control_plane.ingress.gateway import listeners
from argosy.control_plane.ingress.gateway.listeners import Listener
from argosy.control_plane.ingress.gateway.names import CONTROLLER, GROUP
from argosy.control_plane.ingress.gateway.plan import Gateway, ListenerSet, Machine, Plan
from argosy.control_plane.ingress.gateway.problems import UNSUPPORTED, Problem
from argosy.control_plane.ingress.gateway.routes import Route
from argosy.control_plane.ingress.ingress_class import FIELD_MANAGER
from argosy.objects import meta
from argosy.objects.types import JsonObject

FEATURES: Final = (
    "BackendTLSPolicy", "GRPCRoute", "GRPCRouteNamedRouteRule", "Gateway", "GatewayAddressEmpty",
    "GatewayBackendClientCertificate", "GatewayFrontendClientCertificateValidation",
    "GatewayFrontendClientCertificateValidationInsecureFallback", "GatewayHTTPListenerIsolation",
    "GatewayHTTPSListenerDetectMisdirectedRequests", "GatewayPort8080", "GatewayStaticAddresses", "HTTPRoute",
    "HTTPRoute303RedirectStatusCode", "HTTPRoute307RedirectStatusCode", "HTTPRoute308RedirectStatusCode",
    "HTTPRouteBackendProtocolWebSocket", "HTTPRouteBackendRequestHeaderModification", "HTTPRouteBackendTimeout",
    "HTTPRouteCORS", "HTTPRouteDestinationPortMatching", "HTTPRouteHostRewrite", "HTTPRouteMethodMatching",
    "HTTPRouteNamedRouteRule", "HTTPRouteParentRefPort", "HTTPRoutePathRedirect", "HTTPRoutePathRewrite",
    "HTTPRoutePortRedirect", "HTTPRouteQueryParamMatching", "HTTPRouteRequestMirror",
    "HTTPRouteRequestMultipleMirrors", "HTTPRouteRequestPercentageMirror", "HTTPRouteRequestTimeout",
    "HTTPRouteResponseHeaderModification", "HTTPRouteSchemeRedirect", "ListenerSet", "ReferenceGrant",
)  # fmt: skip
STREAM_FEATURES: Final = ("TCPRoute", "TLSRoute", "TLSRouteModeMixed", "TLSRouteModeTerminate", "UDPRoute")
"""The features that need nginx's stream module, under their names in the Gateway API's conformance tests."""
SHARED: Final = {"parents": ("parentRef", 32), "ancestors": ("ancestorRef", 16)}
"""The status lists that other controllers also write, each with its identifying field and maximum length."""
MAX_MESSAGE_CHARS: Final = 32768
_TIMEOUTS: Final = (
    "timeouts limit only how long a backend is idle: nginx does not cut off a response that is still streaming"
)


class Wanted(NamedTuple):
    obj: JsonObject
    status: JsonObject
    """The desired status. Its conditions lack time and generation, and SHARED lists hold only our entries."""


def of_plan(plan: Plan, machine: Machine) -> Iterator[Wanted]:
    features = [{"name": name} for name in sorted((*FEATURES, *(STREAM_FEATURES if machine.streams else ())))]
    for obj, refused in plan.classes:
        yield Wanted(obj, {"conditions": [_holds("Accepted", refused)], "supportedFeatures": features})
    for gateway in plan.gateways:
        yield Wanted(gateway.obj, _of_gateway(gateway, machine))
        yield from (Wanted(each.obj, _of_set(each, gateway)) for each in gateway.sets)
    for route in plan.routes:
        entries = [_entry("parentRef", parent, _of_route(route, refused)) for parent, refused in route.parents]
        yield Wanted(route.obj, {"parents": entries})
    for policy in plan.policies:
        said = [_holds("Accepted", policy.refused), _holds("ResolvedRefs", policy.unresolved)]
        entries = [_entry("ancestorRef", _reference(obj), said) for _, obj in sorted(policy.gateways.items())]
        yield Wanted(policy.obj, {"ancestors": entries})


def _condition(kind: str, status: bool, reason: str, message: str = "") -> JsonObject:
    return {"type": kind, "status": str(status), "reason": reason, "message": message[:MAX_MESSAGE_CHARS]}


def _holds(kind: str, unless: Problem | None, message: str = "") -> JsonObject:
    return _condition(kind, False, *unless) if unless else _condition(kind, True, kind, message)


def _entry(field: str, reference: JsonObject, conditions: list[JsonObject]) -> JsonObject:
    return {field: reference, "controllerName": CONTROLLER, "conditions": conditions}


def _reference(obj: JsonObject) -> JsonObject:
    return {"group": GROUP, "kind": obj["kind"], "namespace": meta.namespace(obj), "name": meta.name(obj)}


def _not_listening(gateway: Gateway) -> Problem | None:
    return Problem("Invalid", gateway.refused.message) if gateway.refused else gateway.no_address


def _accepted(refused: Problem | None, own: Sequence[Listener]) -> JsonObject:
    """Return the Accepted condition. It lists the invalid listeners, and is True if at least one is valid."""
    invalid = [f"listener {each.spec['name']}: {each.unserved.message}" for each in own if each.unserved]
    if refused or not invalid:
        return _holds("Accepted", refused)
    return _condition("Accepted", len(invalid) < len(own), "ListenersNotValid", "; ".join(invalid))


def _of_gateway(gateway: Gateway, machine: Machine) -> JsonObject:
    idle = _not_listening(gateway)
    if all(each.unserved for each in gateway.listeners):
        idle = idle or Problem("Invalid", "none of its listeners can be served")
    conditions = [_accepted(gateway.refused, gateway.own), _holds("Programmed", idle)]
    unresolved = [
        f"listener {each.spec['name']}: {each.unresolved.message}" for each in gateway.own if each.unresolved
    ]
    of_listeners = Problem("ListenersNotResolved", "; ".join(unresolved)) if unresolved else None
    conditions.append(_holds("ResolvedRefs", gateway.unresolved or of_listeners))
    if any(check.get("mode") == listeners.INSECURE for check in listeners.client_checks(gateway.obj).values()):
        said = "clients are admitted without a valid certificate"
        conditions.append(_condition("InsecureFrontendValidationMode", True, "ConfigurationChanged", said))
    addresses = machine.ranges.addresses(gateway.slot) if gateway.slot else []
    return {
        "addresses": [{"type": "IPAddress", "value": each} for each in addresses],
        "conditions": conditions,
        "listeners": [_of_listener(each, gateway) for each in gateway.own],
        "attachedListenerSets": sum(any(not one.unserved for one in each.listeners) for each in gateway.sets),
    }


def _of_set(found: ListenerSet, gateway: Gateway) -> JsonObject:
    accepted = _accepted(found.refused, found.listeners)
    idle = gateway.no_address and Problem("ParentNotProgrammed", gateway.no_address.message)
    if accepted["status"] == "False":
        idle = Problem(accepted["reason"], accepted["message"])
    return {
        "conditions": [accepted, _holds("Programmed", idle)],
        "listeners": [_of_listener(each, gateway) for each in found.listeners],
    }


def _of_listener(listener: Listener, gateway: Gateway) -> JsonObject:
    idle = _not_listening(gateway)
    conditions = [
        _holds("Accepted", listener.conflict or listener.refused),
        _holds("Programmed", listener.unserved or (idle and Problem("Pending", idle.message))),
        _holds("ResolvedRefs", listener.unresolved),
        _condition("Conflicted", bool(listener.conflict), *(listener.conflict or Problem("NoConflicts", ""))),
    ]
    return {
        "name": listener.spec["name"],
        "supportedKinds": [{"group": GROUP, "kind": kind} for kind in listener.kinds],
        "attachedRoutes": len(listener.routes),
        "conditions": conditions,
    }


def _of_route(route: Route, refused: Problem | None) -> list[JsonObject]:
    notes = [*route.left_out, *([_TIMEOUTS] if any(rule.timeout_s for rule in route.rules) else ())]
    conditions = [_holds("Accepted", refused, "; ".join(notes)), _holds("ResolvedRefs", route.unresolved)]
    if route.dropped and not refused:
        conditions.append(_condition("PartiallyInvalid", True, UNSUPPORTED, "; ".join(route.dropped)))
    return conditions


# ---- status patches


def withdrawal(obj: JsonObject) -> JsonObject:
    """Return the status patch that removes what this controller wrote, for an object that it does not manage.

    Once the fields are removed, the CRD's defaults restore the status of a new object.
    """
    present = meta.status(obj)
    if "conditions" not in present:
        return change(obj, {field: [] for field in SHARED if field in present}, "")
    writers = {
        entry.get("manager")
        for entry in meta.metadata(obj).get("managedFields") or ()
        if entry.get("subresource") == "status"
    }
    is_ours = writers == {FIELD_MANAGER} and any("observedGeneration" in each for each in present["conditions"])
    return dict.fromkeys(present) if is_ours else {}


def change(obj: JsonObject, wanted: JsonObject, now: str) -> JsonObject:
    """Return the top-level status fields that must be written, each in full. `now` is an RFC 3339 time."""
    present, generation = meta.status(obj), meta.generation(obj)

    def stamped(new: JsonObject, old: JsonObject) -> JsonObject:
        since = {(each["type"], each["status"]): each["lastTransitionTime"] for each in old.get("conditions") or ()}
        conditions = [
            {**each, "observedGeneration": generation, "lastTransitionTime": since.get(_state(each), now)}
            for each in new["conditions"]
        ]
        return {**new, "conditions": conditions}

    def each_stamped(field: str, key: str, old: Sequence[JsonObject]) -> list[JsonObject]:
        return [stamped(new, next((one for one in old if one[key] == new[key]), {})) for new in wanted[field]]

    found = stamped(wanted, present) if "conditions" in wanted else dict(wanted)
    if "listeners" in wanted:
        found["listeners"] = each_stamped("listeners", "name", present.get("listeners") or ())
    for field in SHARED.keys() & wanted.keys():
        (key, most), before = SHARED[field], present.get(field) or []
        ours = [each for each in before if each["controllerName"] == CONTROLLER]
        others = [each for each in before if each["controllerName"] != CONTROLLER]
        new = each_stamped(field, key, ours)[: most - len(others)]
        # Keep the order if nothing changed. Two controllers that each put their entries last would write forever.
        found[field] = before if new == ours else others + new
    return {field: value for field, value in found.items() if (value or None) != (present.get(field) or None)}


def _state(condition: JsonObject) -> tuple[str, str]:
    return condition["type"], condition["status"]
