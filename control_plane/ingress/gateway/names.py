"""What the Gateway API calls its kinds, and what Argosy calls itself there. Pure."""

from __future__ import annotations

from typing import Final

GROUP: Final = "gateway.networking.k8s.io"
CONTROLLER: Final = "argosy.dev/gateway-nginx"
CLASS: Final = "nginx"
"""The GatewayClass that the add-on brings."""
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
    """The one that is stored, which definitions of earlier releases serve too."""
    return "v1beta1" if kind == "ReferenceGrant" else "v1"
