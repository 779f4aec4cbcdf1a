"""Restricts a learner to status, snapshots and serializable reads (upstream api/v3rpc/interceptor.go)."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable
from typing import Final

from argosy.etcd import errors
from argosy.etcd.service.store import Store, failing, parse, to_rpc
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Call, Methods, Stream, Unary

_SERVED: Final = ("/etcdserverpb.Maintenance/Status", "/etcdserverpb.Maintenance/Snapshot")
_GRPC_S_OWN: Final = "/grpc."
"""The prefix of gRPC's own services: health checks and reflection."""
_RANGE: Final = "/etcdserverpb.KV/Range"


def guarded(store: Store, methods: Methods) -> Methods:
    """Wrap the methods so that they reject unsupported calls while this member is a learner."""

    def unary(name: str, handler: Unary) -> Unary:
        def answer(request: bytes, call: Call) -> Awaitable[bytes]:
            if store.is_learner() and not (name == _RANGE and parse(pb.RangeRequest, request).serializable):
                raise to_rpc(errors.not_for_learners())
            return handler(request, call)

        return handler if name in _SERVED or name.startswith(_GRPC_S_OWN) else answer

    def stream(name: str, handler: Stream) -> Stream:
        def answer(requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
            return failing(to_rpc(errors.not_for_learners())) if store.is_learner() else handler(requests, call)

        return handler if name in _SERVED or name.startswith(_GRPC_S_OWN) else answer

    return Methods(
        {name: unary(name, handler) for name, handler in methods.unary.items()},
        {name: stream(name, handler) for name, handler in methods.stream.items()},
        methods.largest,
    )
