"""Argosy's own gRPC over HTTP/2 on asyncio, with messages as plain bytes. Use it through `argosy._wire.rpc`.

grpc.aio adds 215 µs of CPU time to each served call, which would be the bottleneck of etcd and of the API server's
watches. For the same reason, busy clients dial with `caller`.

`server` listens, `connection` handles one client's frames and flow control, and `stream` handles one call.
`client_connection` is the client's side of both. `headers` handles HPACK, and `frames` has the constants of RFC 9113.
`validation` has its rules for single frames and header lists.

Libraries built on `h2` are slower still. The HTTPS port passes up to 144 of h2spec's 147 tests in strict mode.
kube-apiserver 1.34 fails the same three: both announce frames over 16 KiB, and respond with 400 to HTTP/1.1's
connection headers. Up to two more fail in some runs, in which the server responds before the test's next frame
arrives.
"""
