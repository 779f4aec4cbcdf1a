"""Builds the API objects that expose control-plane processes to the cluster, such as Services and EndpointSlices.

These processes run next to the API servers and not in pods, so their Services have no selector.
"""

from __future__ import annotations

import base64
from collections.abc import Sequence
from typing import Final

from argosy.base.ip_families import family_of
from argosy.control_plane.ingress.gateway import names as gateway
from argosy.objects import meta
from argosy.objects.endpoint_slice import (
    BUILT_IN,
    CLIENTS_ANNOTATION,
    INGRESS_SLICES,
    MANAGED_BY_LABEL,
    SERVICE_LABEL,
)
from argosy.objects.types import JsonObject

Resource = tuple[str, str, str, JsonObject]
"""An API object with its resource, as (group, version, plural, object)."""
NAMESPACE: Final = "kube-system"
METRICS_SERVICE: Final = "argosy-metrics"
"""The Service that the API servers look for (`control_plane.apiserver.aggregation.stand_ins`). Its name leaves the
usual one free for users who install metrics-server.
"""
METRICS_HOST: Final = "metrics-server.kube-system.svc"
"""The host name in the metrics server's certificate."""
METRICS_PORT: Final = 4443
WEBHOOK_PORT: Final = 8944
"""The port of the vertical pod autoscaler's admission webhook."""
_OLDER_APIS: Final = (
    "v1beta1.metrics.k8s.io", "v1beta2.custom.metrics.k8s.io", "v1beta1.custom.metrics.k8s.io",
    "v1beta1.external.metrics.k8s.io",
)  # fmt: skip
OLDER_METRICS: Final = (
    *(("apiregistration.k8s.io", "v1", "apiservices", name, "") for name in _OLDER_APIS),
    ("discovery.k8s.io", "v1", "endpointslices", "metrics-server-argosy", NAMESPACE),
    ("", "v1", "services", "metrics-server", NAMESPACE),
)
"""(group, version, plural, name, namespace) of what earlier releases made for the metrics server."""
OWN_MANAGERS: Final = "argosy-"
"""The prefix of the field manager names of Argosy's processes."""
UNOWNED: Final = {"f:metadata", "f:status"}


def is_own(obj: JsonObject) -> bool:
    """Return whether only Argosy has written the object's content. A Helm chart may have replaced it."""
    written = [entry for entry in meta.metadata(obj).get("managedFields") or () if entry["fieldsV1"].keys() - UNOWNED]
    return all(str(entry.get("manager")).startswith(OWN_MANAGERS) for entry in written)


def is_older_metrics(obj: JsonObject, authority: str) -> bool:
    """Return whether a metrics object in `OLDER_METRICS` was created by an earlier Argosy release, and is not a
    user's replacement.
    """
    spec = obj.get("spec") or {}
    if obj["kind"] == "APIService":
        return bool(spec.get("caBundle") == base64.b64encode(authority.encode()).decode())
    return not spec.get("selector")


def ingress_class() -> Resource:
    """Return the default IngressClass, which `control_plane.ingress` serves."""
    from argosy.kinds.networking.ingress import DEFAULT_CLASS  # imports every kind, which slows the CLI

    metadata = {"name": "nginx", "annotations": {DEFAULT_CLASS: "true"}}
    obj = {"kind": "IngressClass", "metadata": metadata, "spec": {"controller": "argosy.dev/ingress-nginx"}}
    return "networking.k8s.io", "v1", "ingressclasses", {"apiVersion": "networking.k8s.io/v1", **obj}


def gateway_class() -> Resource:
    """Return the GatewayClass that `control_plane.ingress` serves."""
    obj = {
        "kind": "GatewayClass",
        "metadata": {"name": gateway.CLASS},
        "spec": {"controllerName": gateway.CONTROLLER},
    }
    return gateway.GROUP, "v1", "gatewayclasses", {"apiVersion": f"{gateway.GROUP}/v1", **obj}


def ingress_addresses(listening: Sequence[str], dialling: Sequence[str], family_at: int = 0) -> Resource:
    """Return the EndpointSlice by which network policies find the ingress, which has no Service.

    A slice holds one IP family. `family_at` is 1 for the cluster's second.
    """
    metadata: JsonObject = {
        "name": INGRESS_SLICES[family_at],
        "namespace": NAMESPACE,
        "labels": {MANAGED_BY_LABEL: BUILT_IN},
        "annotations": {CLIENTS_ANNOTATION: ",".join(dialling)},
    }
    ports = [{"name": name, "port": port, "protocol": "TCP"} for name, port in (("http", 80), ("https", 443))]
    endpoints = [{"addresses": [address], "conditions": {"ready": True}} for address in listening]
    obj = {"metadata": metadata, "addressType": family_of(listening[0]), "endpoints": endpoints, "ports": ports}
    slice_ = {"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", **obj}
    return "discovery.k8s.io", "v1", "endpointslices", slice_


def service(name: str, addresses: Sequence[str], port: int, target_port: int) -> list[Resource]:
    """Return a Service and its EndpointSlice, given the addresses of the control-plane groups."""
    ports = [{"name": "https", "port": target_port, "protocol": "TCP"}]
    labels = {"k8s-app": name}
    return [
        (
            *("", "v1", "services"),
            {
                "apiVersion": "v1",
                "kind": "Service",
                "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
                "spec": {"ports": [{"name": "https", "port": port, "protocol": "TCP", "targetPort": target_port}]},
            },
        ),
        (
            *("discovery.k8s.io", "v1", "endpointslices"),
            {
                "apiVersion": "discovery.k8s.io/v1",
                "kind": "EndpointSlice",
                "metadata": {
                    "name": f"{name}-argosy",
                    "namespace": NAMESPACE,
                    "labels": {
                        SERVICE_LABEL: name,
                        MANAGED_BY_LABEL: BUILT_IN,
                    },
                },
                "addressType": family_of(addresses[0]),
                "endpoints": [{"addresses": [address], "conditions": {"ready": True}} for address in addresses],
                "ports": ports,
            },
        ),
    ]


def metrics(addresses: Sequence[str]) -> list[Resource]:
    """Return the metrics server's Service and EndpointSlice."""
    return service(METRICS_SERVICE, addresses, 443, METRICS_PORT)
