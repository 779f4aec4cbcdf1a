"""The network of a cluster's processes: gRPC in the event loop itself, on both sides.

The SDK dials by gRPC's own library instead (`argosy.wire.grpc_network.GrpcNetwork`). Here a call costs a fifth of the
processor time, and waiting a third.
"""

from __future__ import annotations

from argosy.wire.http2.caller import Caller
from argosy.wire.http2.server import Http2Server
from argosy.wire.rpc import Channel, Methods, Server, Tls


class Http2Network:
    """An `argosy.wire.rpc.Network`; mTLS where `tls` is given."""

    async def serve(self, address: str, methods: Methods, tls: Tls | None = None) -> Server:
        server = Http2Server(methods)
        await server.start(address, tls)
        return server

    def dial(self, address: str, tls: Tls | None = None) -> Channel:
        return Caller(address, tls)
