"""Argosy's own gRPC over HTTP/2 on asyncio, with messages as plain bytes. Use it through `argosy.wire.rpc`.

grpc.aio adds 215 µs of CPU time to each served call, which would be the bottleneck of etcd and of the API server's
watches. For the same reason, busy clients dial with `caller`.

`server` listens, `connection` handles one client's frames and flow control, and `stream` handles one call.
`client_connection` is the client's side of both. `headers` handles HPACK, and `frames` has the constants of RFC 9113.
`validation` has its rules for single frames and header lists.
"""
