"""The Gateway API's group, kinds and resource names, and the names of Argosy's controller and GatewayClass."""

from __future__ import annotations

from typing import Final

GROUP: Final = "gateway.networking.k8s.io"
CONTROLLER_NAME: Final = "argosy.dev/gateway-nginx"
GATEWAY_CLASS_NAME: Final = "nginx"
"""The name of the GatewayClass that the add-on installs."""
ROUTE_KINDS: Final = ("HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute")
PLURAL_BY_KIND: Final = {
    "GatewayClass": "gatewayclasses",
    "Gateway": "gateways",
    "ListenerSet": "listenersets",
    **{kind: f"{kind.lower()}s" for kind in ROUTE_KINDS},
    "ReferenceGrant": "referencegrants",
    "BackendTLSPolicy": "backendtlspolicies",
}


def storage_version(kind: str) -> str:
    """Return the kind's storage version, which the CRDs of earlier releases also serve."""
    return "v1beta1" if kind == "ReferenceGrant" else "v1"
