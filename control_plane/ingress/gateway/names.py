"""The Gateway API's group, kinds and resource names, and the names of Argosy's controller and GatewayClass."""

from __future__ import annotations

from typing import Final

GROUP: Final = "gateway.networking.k8s.io"
CONTROLLER: Final = "argosy.dev/gateway-nginx"
CLASS: Final = "nginx"
"""The name of the GatewayClass that the add-on installs."""
ROUTES: Final = ("HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute")
PLURALS: Final = {
    "GatewayClass": "gatewayclasses",
    "Gateway": "gateways",
    "ListenerSet": "listenersets",
    **{kind: f"{kind.lower()}s" for kind in ROUTES},
    "ReferenceGrant": "referencegrants",
    "BackendTLSPolicy": "backendtlspolicies",
}


def version(kind: str) -> str:
    """Return the kind's storage version, which the CRDs of earlier releases also serve."""
    return "v1beta1" if kind == "ReferenceGrant" else "v1"
