"""Fallback routes that send the metrics APIs to the built-in metrics server while no APIService claims them.

They are not APIService objects, because existing objects would keep Helm from installing metrics-server,
prometheus-adapter or KEDA, whose charts contain the same APIServices. A real APIService overrides its fallback until
it is deleted.
"""

from __future__ import annotations

import base64
from typing import Final

from argosy.control_plane.apiserver.background.aggregation.api_services import AggregatedApi
from argosy.control_plane.apiserver.config import Config

METRICS_NAMESPACE: Final = "kube-system"
METRICS_SERVICE: Final = "argosy-metrics"
"""The Service that `argosy up` creates. Without it there are no fallback routes."""
METRICS_TLS_SERVER_NAME: Final = "metrics-server.kube-system.svc"
"""The name in the metrics server's certificate. The cluster CA signs it, so no other server can pose as it."""
_APIS: Final = (
    ("metrics.k8s.io", "v1beta1", 100),
    ("custom.metrics.k8s.io", "v1beta2", 200),
    ("custom.metrics.k8s.io", "v1beta1", 100),
    ("external.metrics.k8s.io", "v1beta1", 100),
)
"""The group, version and versionPriority of each metrics API."""


def build_fallback_routes(config: Config) -> dict[str, AggregatedApi]:
    """Return the fallback routes by APIService name. Raises OSError if the CA file is unreadable."""
    if not config.ca:
        return {}
    with open(config.ca, "rb") as file:
        bundle = base64.b64encode(file.read()).decode()
    return {
        f"{version}.{group}": AggregatedApi(
            name=f"{version}.{group}",
            group=group,
            version=version,
            namespace=METRICS_NAMESPACE,
            service=METRICS_SERVICE,
            port=443,
            ca_bundle=bundle,
            insecure=False,
            available=False,
            priority=(100, priority),
            certificate_host=METRICS_TLS_SERVER_NAME,
            # A cluster without an adapter has no custom or external metrics, and tools test for that in discovery.
            is_hidden_while_empty=group != "metrics.k8s.io",
        )
        for group, version, priority in _APIS
    }
