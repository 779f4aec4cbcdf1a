"""Lets our own nginx serve the application's routes, whichever controller production has for them."""

import re
from collections.abc import Iterator
from typing import Final

from argosy._faults.check.temporary.stand_ins.addons import needs_addon
from argosy._faults.check.temporary.stand_ins.inventory import Inventory, Reference, StandIn, name_object
from argosy._faults.manifests.fields import dig
from argosy._kube.kinds.networking import ingress_ownership
from argosy._kube.kinds.networking.ingress import CLASS_ANNOTATION
from argosy._kube.kinds.networking.ingress_actions import ALB_PREFIX
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.ingress import stand_in
from argosy.control_plane.ingress.annotations.reader import ANNOTATION_PREFIX
from argosy.control_plane.ingress.annotations.supported import SUPPORT_BY_ANNOTATION, SupportLevel
from argosy.control_plane.ingress.gateway import names as gateway

OWN_CLASS: Final = "nginx"
"""The name of the classes that the add-ons bring."""
_GATEWAY_API: Final = f"{gateway.GROUP}/v1"
_BY_NGINX: Final = "served by Argosy's nginx"
_SHAPES_TRAFFIC: Final = re.compile(r"retr(y|ies)|timeout|next-upstream|deregistration|middleware|backend-config")
"""Matches the key or the value of an annotation that decides what a user sees while a pod goes away."""


def list_addon_flags(inventory: Inventory) -> list[str]:
    """Return the flags of `argosy up` for the controllers that the user does not install."""
    ingresses = inventory.select("Ingress", group="networking.k8s.io")
    has_ingress = any(
        inventory.lacks(_find_class(each) or Reference("IngressClass", OWN_CLASS)) for each in ingresses
    )
    flags = ["--ingress", f"--flag=ingress:{stand_in.FLAG}"] if has_ingress else []
    return [*flags, "--gateway"] if needs_addon(inventory, gateway.GROUP) else flags


def provide_routes(inventory: Inventory) -> Iterator[StandIn]:
    """Yield the classes and the Gateways that routes name."""
    for reference in filter(None, map(_find_class, inventory.select("Ingress", group="networking.k8s.io"))):
        if inventory.lacks(reference):
            spec = {"controller": ingress_ownership.CONTROLLER_NAME}
            yield StandIn.build("networking.k8s.io/v1", reference, _BY_NGINX, spec=spec)
    if not needs_addon(inventory, gateway.GROUP):
        return
    missing = _list_missing_gateways(inventory)
    names = [dig(each, "spec", "gatewayClassName", default="") for each in inventory.select("Gateway")]
    own_class = "argosy-stand-in"  # The user may have replaced the add-on's.
    for name in [*names, *([own_class] if missing else [])]:
        if inventory.lacks(reference := Reference("GatewayClass", name)):
            yield StandIn.build(_GATEWAY_API, reference, _BY_NGINX, spec={"controllerName": gateway.CONTROLLER_NAME})
    for reference, listeners in missing.items():
        fields = {"gatewayClassName": own_class, "listeners": list(listeners.values())}
        yield StandIn.build(_GATEWAY_API, reference, f"{_BY_NGINX} without TLS", spec=fields)


def _find_class(ingress: JsonObject) -> Reference | None:
    name = dig(ingress, "spec", "ingressClassName", default="")
    name = name or dig(ingress, "metadata", "annotations", CLASS_ANNOTATION, default="")
    return Reference("IngressClass", name) if name else None


def _list_missing_gateways(inventory: Inventory) -> dict[Reference, dict[str, JsonObject]]:
    """Return the listeners, by name, that each Gateway must have for the routes that name it."""
    found: dict[Reference, dict[str, JsonObject]] = {}
    for route in inventory.select("HTTPRoute", "GRPCRoute", group=gateway.GROUP):
        for parent in dig(route, "spec", "parentRefs", default=[]):
            namespace = dig(parent, "namespace", default="") or inventory.locate(route)
            reference = Reference(dig(parent, "kind") or "Gateway", dig(parent, "name", default=""), namespace)
            if reference.kind != "Gateway" or not inventory.lacks(reference):
                continue
            listeners = found.setdefault(reference, {})
            taken = {each["port"] for each in listeners.values()}
            # Listeners without a host name cannot share a port.
            port = dig(parent, "port", default=0) or next(each for each in range(80, 1024) if each not in taken)
            name = dig(parent, "sectionName", default="") or f"http-{dig(parent, 'port', default=80)}"
            allowed = {"namespaces": {"from": "All"}}
            listeners.setdefault(name, {"name": name, "port": port, "protocol": "HTTP", "allowedRoutes": allowed})
    return found


def list_differences(inventory: Inventory) -> Iterator[str]:
    """Yield what production's controller may do differently, so that it fails requests which nginx has saved."""
    foreign = []
    for ingress in inventory.select("Ingress", group="networking.k8s.io"):
        reference = _find_class(ingress) or Reference("IngressClass", OWN_CLASS)
        if not inventory.lacks(reference):
            continue
        if OWN_CLASS not in reference.name:
            foreign.append(f"{name_object(ingress)} ({reference.name})")
        annotations = dig(ingress, "metadata", "annotations", default={})
        if lost := [key for key, value in annotations.items() if _is_lost(str(key), str(value))]:
            yield f"{', '.join(lost)} of {name_object(ingress)}, which the stand-in ignores"
        if actions := [str(key) for key in annotations if str(key).startswith(f"{ALB_PREFIX}actions.")]:
            yield f"{', '.join(actions)} of {name_object(ingress)}: the stand-in only forwards, and to one Service"
    for each in inventory.select("Gateway", group=gateway.GROUP):
        name = dig(each, "spec", "gatewayClassName", default="")
        if OWN_CLASS not in name and inventory.lacks(Reference("GatewayClass", name)):
            foreign.append(f"gateway/{meta.name(each)} ({name})")
    foreign += [f"gateway/{each.name}" for each in _list_missing_gateways(inventory)]
    if foreign:
        yield (
            f"the real controller of {', '.join(foreign)}: nginx stood in for it, and its retries on another pod may "
            "have saved requests"
        )


def _is_lost(key: str, value: str) -> bool:
    if stand_in.is_left_out(key):
        return True
    is_ours = key.startswith(ANNOTATION_PREFIX)
    if is_ours and SUPPORT_BY_ANNOTATION.get(key.removeprefix(ANNOTATION_PREFIX)) is SupportLevel.SUPPORTED:
        return False
    return bool(_SHAPES_TRAFFIC.search(f"{key} {value}".lower())) and not key.startswith("kubectl.")
