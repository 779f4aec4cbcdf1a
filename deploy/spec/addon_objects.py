"""Objects that make a process of the control plane known to the cluster: a Service without pods, and its endpoints.
Pure.

The processes run beside the API servers; no pod serves them, so the Services have no selector.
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
"""(group, version, plural, object)"""
NAMESPACE: Final = "kube-system"
METRICS_SERVICE: Final = "argosy-metrics"
"""The API servers look for it (`control_plane.apiserver.aggregation.stand_ins`). Its own name leaves the usual one to
those who install metrics-server."""
METRICS_HOST: Final = "metrics-server.kube-system.svc"
"""In its certificate."""
METRICS_PORT: Final = 4443
WEBHOOK_PORT: Final = 8944
"""Of the vertical autoscaler's admission webhook."""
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
"""What the names of Argosy's processes begin with, where objects say who wrote them."""
UNOWNED: Final = {"f:metadata", "f:status"}


def is_own(obj: JsonObject) -> bool:
    """Whether nobody but Argosy has written what it says; charts put theirs in the place of ours."""
    written = [entry for entry in meta.metadata(obj).get("managedFields") or () if entry["fieldsV1"].keys() - UNOWNED]
    return all(str(entry.get("manager")).startswith(OWN_MANAGERS) for entry in written)


def is_older_metrics(obj: JsonObject, authority: str) -> bool:
    """Whether one of these is as it was made, and not what somebody installed in its place."""
    spec = obj.get("spec") or {}
    if obj["kind"] == "APIService":
        return bool(spec.get("caBundle") == base64.b64encode(authority.encode()).decode())
    return not spec.get("selector")


def ingress_class() -> Resource:
    """The class whose Ingresses `control_plane.ingress` serves; what asks for no class gets it."""
    from argosy.kinds.networking.ingress import DEFAULT_CLASS  # with it comes every kind, which no command needs

    metadata = {"name": "nginx", "annotations": {DEFAULT_CLASS: "true"}}
    obj = {"kind": "IngressClass", "metadata": metadata, "spec": {"controller": "argosy.dev/ingress-nginx"}}
    return "networking.k8s.io", "v1", "ingressclasses", {"apiVersion": "networking.k8s.io/v1", **obj}


def gateway_class() -> Resource:
    """The class whose Gateways `control_plane.ingress` serves."""
    obj = {
        "kind": "GatewayClass",
        "metadata": {"name": gateway.CLASS},
        "spec": {"controllerName": gateway.CONTROLLER},
    }
    return gateway.GROUP, "v1", "gatewayclasses", {"apiVersion": f"{gateway.GROUP}/v1", **obj}


def ingress_addresses(listening: Sequence[str], dialling: Sequence[str], family_at: int = 0) -> Resource:
    """Where the ingress is, for network policies; it has no Service, as Ingresses say where it answers.

    A slice holds one IP family: `family_at` is 1 for the cluster's second.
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
    """A Service and where it is served: `addresses` are those of the control plane's groups."""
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
    """Where the metrics server is."""
    return service(METRICS_SERVICE, addresses, 443, METRICS_PORT)
