"""The `Network` that the SDK uses: it dials with the grpcio library and serves with Argosy's own HTTP/2 stack."""

from __future__ import annotations

from argosy.wire.rpc import Channel, Methods, Server, Tls


class GrpcNetwork:
    """A real network, with mutual TLS if `tls` is given. Each side is slow to import, so it loads on first use."""

    async def serve(self, address: str, methods: Methods, tls: Tls | None = None) -> Server:
        from argosy.wire.http2.network import Http2Network

        return await Http2Network().serve(address, methods, tls)

    def dial(self, address: str, tls: Tls | None = None) -> Channel:
        from argosy.wire.grpc_client import dial

        return dial(address, tls)
