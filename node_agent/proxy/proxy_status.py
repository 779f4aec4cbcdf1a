"""The proxy's HTTP endpoints: health on one port, which load balancers also use, and metrics and mode on another.

Follows cmd/kube-proxy/app/server.go and pkg/proxy/healthcheck/proxy_health.go. Neither has TLS, so by default metrics
are served only on localhost.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import orjson

from argosy.daemon.api_calls import ApiCalls
from argosy.daemon.exposition import CONTENT_TYPE, process, text
from argosy.daemon.status_server import NOT_FOUND, StatusRequest, StatusResponse, StatusServer
from argosy.host import Clock
from argosy.node_agent.proxy.proxy_metrics import ProxyMetrics
from argosy.objects import meta
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

LEAVING: Final = "ToBeDeletedByClusterAutoscaler"


class ProxyStatus:
    def __init__(
        self,
        mode: str,
        patience_s: float,
        clock: Clock,
        metrics: ProxyMetrics,
        node: Callable[[], JsonObject | None],
        calls: ApiCalls,
    ) -> None:
        """Create the endpoints. The proxy is unhealthy if a change waits longer than `patience_s`."""
        self._mode = mode
        self._patience_s = patience_s
        self._clock = clock
        self._metrics = metrics
        self._node = node
        self._calls = calls

    def servers(self, healthz: str, metrics: str) -> list[StatusServer]:
        """Return the servers for these addresses, skipping an empty one."""
        found = ((healthz, self.health), (metrics, self.metrics))
        return [StatusServer(address, answer) for address, answer in found if address]

    async def health(self, request: StatusRequest) -> StatusResponse:
        """Serve health. A node being removed fails /healthz, so that load balancers avoid it, but passes /livez."""
        if request.path not in ("/healthz", "/livez"):
            return NOT_FOUND
        eligible = self._is_staying()
        well = self._metrics.keeps_up(self._patience_s) and (eligible or request.path == "/livez")
        body = {
            "lastUpdated": rfc3339(self._metrics.written_at),
            "currentTime": rfc3339(self._clock.now()),
            "nodeEligible": eligible,
        }
        return StatusResponse(200 if well else 503, orjson.dumps(body), "application/json")

    async def metrics(self, request: StatusRequest) -> StatusResponse:
        match request.path:
            case "/metrics":
                return StatusResponse(
                    200, text([*self._metrics.families(), *self._calls.families(), *process()]), CONTENT_TYPE
                )
            case "/proxyMode":
                return StatusResponse(200, self._mode.encode())
            case "/healthz":
                return StatusResponse(200, b"ok")
        return NOT_FOUND

    def _is_staying(self) -> bool:
        node = self._node()
        if node is None:
            return True
        taints = meta.spec(node).get("taints") or ()
        return not meta.is_deleting(node) and all(taint.get("key") != LEAVING for taint in taints)
