"""Serve the DNS server's `/metrics` as CoreDNS does: over plain HTTP, to any client that can send it queries.

CoreDNS's `/health` (port 8080) and `/ready` (8181) are not served. They exist for pod probes, this server is not a
pod, and on a host network those ports are often taken.
"""

from __future__ import annotations

from argosy.control_plane.dns.server import Dns
from argosy.daemon.api_calls import ApiCalls
from argosy.daemon.exposition import CONTENT_TYPE, process, text
from argosy.daemon.status_server import NOT_FOUND, StatusRequest, StatusResponse, StatusServer


def status_servers(address: str, dns: Dns, calls: ApiCalls) -> list[StatusServer]:
    """Return a list with the HTTP server for `/metrics`, or an empty list if `address` is empty."""

    async def answer(request: StatusRequest) -> StatusResponse:
        if request.path != "/metrics":
            return NOT_FOUND
        return StatusResponse(
            200, text([*dns.metrics.families(dns.name), *calls.families(), *process()]), CONTENT_TYPE
        )

    return [StatusServer(address, answer)] if address else []
