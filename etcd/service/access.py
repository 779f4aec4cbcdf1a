"""Who asks, and what of it goes into the log: between etcd's services and the store.

With users switched on every request needs one: by the token that a login gave, or by the common name of a client's
certificate. What a request may do is looked up where its answer is made, so that no change of users falls between:
for a read here, for a write again when it is applied (argosy.etcd.state.machine). Without users that costs one check.
"""

from __future__ import annotations

from collections.abc import Awaitable
from functools import lru_cache

from google.protobuf.message import DecodeError

from argosy.etcd import errors
from argosy.etcd.service.store import Store, has_alarm
from argosy.etcd.state.machine import Kind
from argosy.etcd.state.users import Users
from argosy.pb import etcd_pb2 as pb
from argosy.pb import users_pb2
from argosy.wire.rpc import Call


class Access:
    """See the module."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def propose(self, kind: Kind, request: bytes, call: Call) -> Awaitable[bytes]:
        """Have a client's command applied, in its user's name. Raises StoreError, also when awaited."""
        store = self._store
        if len(request) > store.limits.request_bytes:
            raise errors.too_large()
        if store.machine.alarms and (kind < Kind.ALARM or kind == Kind.ANY_TXN) and has_alarm(store, pb.CORRUPT):
            raise errors.corrupt()
        if not store.machine.users.enabled:
            return store.propose(kind, request)
        return self._propose_as_user(kind, request, call)

    async def _propose_as_user(self, kind: Kind, request: bytes, call: Call) -> bytes:
        await self.settle(call)
        try:
            name = self._allowed_user(kind, request, call)
        except errors.StoreError:
            # This member may not have heard yet of a permission that was granted, or that users were switched off.
            await self._store.read_barrier()
            if not self._store.machine.users.enabled:
                return await self._store.propose(kind, request)
            name = self._allowed_user(kind, request, call)
        asked = users_pb2.AsUser(name=name, kind=kind, request=request)
        return await self._store.propose(Kind.AS_USER, asked.SerializeToString())

    def _allowed_user(self, kind: Kind, request: bytes, call: Call) -> str:
        """Raises StoreError."""
        name = self.user(call)
        try:
            self._store.machine.check(name, kind, request)
        except DecodeError:
            raise errors.malformed("request") from None
        return name

    async def settle(self, call: Call) -> None:
        """To be awaited before `user`: this member may not have heard of the login yet. Raises StoreError."""
        token = _token(call)
        if token and self._store.machine.users.enabled and token not in self._store.tokens:
            await self._store.read_barrier()

    def users(self, call: Call) -> tuple[Users, str] | None:
        """Who asks, and against what to hold it; None while there are no users. Raises StoreError."""
        users = self._store.machine.users
        return (users, self.user(call)) if users.enabled else None

    def require_user(self, call: Call) -> None:
        """Raises StoreError."""
        if asks := self.users(call):
            asks[0].require_known(asks[1])

    def require_root(self, call: Call) -> None:
        """Raises StoreError."""
        if asks := self.users(call):
            asks[0].require_root(asks[1])

    def user(self, call: Call) -> str:
        """Empty for somebody who shows nothing. Raises StoreError for a token that is none."""
        if token := _token(call):
            found = self._store.tokens.use(token, self._store.clock.monotonic())
            if found is None or not self._store.machine.users.is_valid(*found):
                raise errors.invalid_token()
            return found[0]
        return _common_name(call.peer_certificate) if call.peer_certificate else ""


def _token(call: Call) -> str:
    """Empty when none is shown. HTTP has it under the second name."""
    shown = call.metadata.get("token") or call.metadata.get("authorization") or ""
    return shown.removeprefix("Bearer ") if isinstance(shown, str) else ""


@lru_cache(256)
def _common_name(certificate: bytes) -> str:
    """Of a client's certificate, which was verified."""
    from cryptography import x509

    names = x509.load_pem_x509_certificate(certificate).subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    return str(names[0].value) if names else ""
