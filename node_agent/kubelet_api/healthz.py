"""Whether the agent works: `/healthz`, on its API and, for whoever is on the node, on a port of its own without TLS.

Source: pkg/kubelet/server/server.go; a pod loop that stands still for longer than `STALE_S` is unhealthy.
"""

from __future__ import annotations

from typing import Final

from argosy.daemon.health_metrics import HealthMetrics
from argosy.daemon.status_server import NOT_FOUND, StatusRequest, StatusResponse, StatusServer
from argosy.host import Clock
from argosy.node_agent.runtime.relister import Relister

STALE_S: Final = 180.0
"""Pods are not looked after without the runtime's lists (pkg/kubelet/pleg, `relistThreshold`)."""


class Healthz:
    def __init__(self, relister: Relister, clock: Clock) -> None:
        self._relister = relister
        self._clock = clock
        self.metrics = HealthMetrics()

    def answer(self) -> tuple[int, str]:
        """HTTP code and text. An agent that just started is well."""
        seen_at = self._relister.healthy_at
        is_well = seen_at is None or self._clock.monotonic() - seen_at < STALE_S
        self.metrics.observe("ping", "healthz", is_well=True)
        if self.metrics.observe("syncloop", "healthz", is_well):
            return 200, "ok"
        return 500, "[+]ping ok\n[-]syncloop failed: reason withheld\nhealthz check failed"

    def server(self, address: str) -> StatusServer:
        async def answer(request: StatusRequest) -> StatusResponse:
            if request.path != "/healthz":
                return NOT_FOUND
            code, said = self.answer()
            return StatusResponse(code, said.encode())

        return StatusServer(address, answer)
