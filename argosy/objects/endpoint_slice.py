"""Which Service an EndpointSlice belongs to, and which of its endpoints are ready.

For everything that follows slices to send traffic or to tell addresses: all must agree on both.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject

SERVICE_LABEL: Final = "kubernetes.io/service-name"
MANAGED_BY_LABEL: Final = "endpointslice.kubernetes.io/managed-by"
BUILT_IN: Final = "argosy"
"""Manages the slices of what serves the cluster without being a pod; all are in kube-system."""
DNS_SLICE: Final = "kube-dns-argosy"
INGRESS_SLICE: Final = "ingress-nginx-argosy"
INGRESS_SLICES: Final = (INGRESS_SLICE, f"{INGRESS_SLICE}-2")
TRIGGER_ANNOTATION: Final = "endpoints.kubernetes.io/last-change-trigger-time"
"""When what changed the slice last did so, where a controller made it."""
CLIENTS_ANNOTATION: Final = "argosy.dev/client-addresses"
"""On such a slice: the addresses from which it, and nobody else, dials pods; network policies know it by them."""


def service_key(endpoint_slice: JsonObject) -> str:
    """`namespace/name` of its Service; empty for none."""
    name = meta.labels(endpoint_slice).get(SERVICE_LABEL, "")
    return f"{meta.namespace(endpoint_slice)}/{name}" if name else ""


def by_service(endpoint_slice: JsonObject) -> tuple[str, ...]:
    """For an informer's index."""
    key = service_key(endpoint_slice)
    return (key,) if key else ()


def is_ready(endpoint: JsonObject) -> bool:
    """Unless it says that it is not: unknown counts as ready."""
    return (endpoint.get("conditions") or {}).get("ready") is not False


def of_api(addresses: Sequence[str], port: int) -> tuple[JsonObject, JsonObject]:
    """Endpoints and EndpointSlice of the Service `kubernetes`, for API servers at these addresses."""
    name = {"name": "kubernetes", "namespace": "default"}
    ports = [{"name": "https", "port": port, "protocol": "TCP"}]
    endpoints = {
        "apiVersion": "v1",
        "kind": "Endpoints",
        "metadata": {**name, "labels": {"endpointslice.kubernetes.io/skip-mirror": "true"}},
        "subsets": [{"addresses": [{"ip": address} for address in addresses], "ports": ports}] if addresses else [],
    }
    endpoint_slice = {
        "apiVersion": "discovery.k8s.io/v1",
        "kind": "EndpointSlice",
        "metadata": {**name, "labels": {SERVICE_LABEL: "kubernetes"}},
        "addressType": "IPv6" if addresses and ":" in addresses[0] else "IPv4",
        "endpoints": [{"addresses": [address], "conditions": {"ready": True}} for address in addresses],
        "ports": [dict(item) for item in ports],
    }
    return endpoints, endpoint_slice
