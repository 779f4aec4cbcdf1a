"""The addresses behind a Service's port that requests are sent to. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from argosy.ip_families import host_port
from argosy.objects import meta
from argosy.objects.types import JsonObject

SERVICE_INDEX: Final = "service"
"""Of the informer of EndpointSlices."""


class BackendError(Exception):
    """A backend that cannot be served; the message says why."""


def addresses(service: JsonObject, slices: Sequence[JsonObject], port: JsonObject) -> tuple[str, ...]:
    """`IP:PORT` of the ready endpoints; of the first port where `port` names none. Raises BackendError."""
    if meta.spec(service).get("type") == "ExternalName":
        raise BackendError(f"service {meta.key(service)} is of type ExternalName, which is not supported")
    for item in meta.spec(service).get("ports") or ():
        by_name = port.get("name") and item.get("name") == port["name"]
        by_number = port.get("number") and item.get("port") == port["number"]
        # One number may be there twice, as for HTTP/3.
        if (by_name or by_number or not port) and item.get("protocol", "TCP") == "TCP":
            return ready_addresses(service, slices, str(item.get("name") or ""))
    raise BackendError(
        f"service {meta.key(service)} has no TCP port {port.get('name') or port.get('number') or ''}".rstrip()
    )


def ready_addresses(
    service: JsonObject, slices: Sequence[JsonObject], port_name: str, protocol: str = "TCP"
) -> tuple[str, ...]:
    """Endpoints that get traffic; draining ones when there are no others.

    Slices may be anybody's: host names and ports without a number are left out, for nginx would refuse them, and
    with them the configuration of everybody. A pod of a Service with two IP families counts once, by the first.
    """
    for family in meta.spec(service).get("ipFamilies") or ():
        if found := _ready([piece for piece in slices if piece.get("addressType") == family], port_name, protocol):
            return found
    return _ready(slices, port_name, protocol)


def _ready(slices: Sequence[JsonObject], port_name: str, protocol: str) -> tuple[str, ...]:
    ready: dict[str, None] = {}
    draining: dict[str, None] = {}
    for piece in slices:
        if piece.get("addressType") == "FQDN":
            continue
        named = [port for port in piece.get("ports") or () if str(port.get("name") or "") == port_name]
        numbers = [port["port"] for port in named if port.get("port") and port.get("protocol", "TCP") == protocol]
        for item in piece.get("endpoints") or ():
            conditions = item.get("conditions") or {}
            for ip in (item.get("addresses") or ())[:1]:
                for number in numbers:
                    if conditions.get("ready") is not False:
                        ready[host_port(ip, number)] = None
                    elif conditions.get("serving") and conditions.get("terminating"):
                        draining[host_port(ip, number)] = None
    return tuple(sorted(ready or draining))
