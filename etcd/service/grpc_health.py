"""The grpc.health.v1.Health service for gRPC probes. As in etcd, a member that responds is always SERVING."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

from argosy.etcd.service.store import parse_request
from argosy.pb import health_pb2 as pb
from argosy.wire.rpc import Call, Code, Methods, RpcError


class HealthService:
    """Reports the health of the whole server, which has the empty service name. Other names are unknown."""

    def methods(self) -> Methods:
        return Methods({"/grpc.health.v1.Health/Check": self.check}, {"/grpc.health.v1.Health/Watch": self.watch})

    async def check(self, data: bytes, call: Call) -> bytes:
        if parse_request(pb.HealthCheckRequest, data).service:
            raise RpcError(Code.NOT_FOUND, "unknown service")
        return _encode_status(pb.HealthCheckResponse.SERVING)

    async def watch(self, requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
        """Send the status once. It does not change until the member stops, which ends the stream."""
        async for data in requests:
            known = not parse_request(pb.HealthCheckRequest, data).service
            yield _encode_status(pb.HealthCheckResponse.SERVING if known else pb.HealthCheckResponse.SERVICE_UNKNOWN)
            await asyncio.get_running_loop().create_future()


def _encode_status(status: pb.HealthCheckResponse.ServingStatus) -> bytes:
    return pb.HealthCheckResponse(status=status).SerializeToString()
