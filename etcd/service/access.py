"""Identifies the user behind a request and proposes commands on that user's behalf.

With authentication enabled, every request needs a user, taken from a login token or from the common name of the
client certificate. Permissions are checked at the point where the response is computed, so that they cannot change in
between: here for a read, and again at apply time for a write (argosy.etcd.state.machine). With authentication
disabled, the cost is one check.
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
    """Authenticates and authorises client calls for the etcd services."""

    def __init__(self, store: Store) -> None:
        self._store = store

    def propose(self, kind: Kind, request: bytes, call: Call) -> Awaitable[bytes]:
        """Propose a client's command as its user. Raises StoreError on failure, at once or when awaited."""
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
            # This member may not yet have applied a permission grant, or the disabling of authentication.
            await self._store.read_barrier()
            if not self._store.machine.users.enabled:
                return await self._store.propose(kind, request)
            name = self._allowed_user(kind, request, call)
        asked = users_pb2.AsUser(name=name, kind=kind, request=request)
        return await self._store.propose(Kind.AS_USER, asked.SerializeToString())

    def _allowed_user(self, kind: Kind, request: bytes, call: Call) -> str:
        """Return the caller's user name. Raises StoreError if that user may not run the command."""
        name = self.user(call)
        try:
            self._store.machine.check(name, kind, request)
        except DecodeError:
            raise errors.malformed("request") from None
        return name

    async def settle(self, call: Call) -> None:
        """Catch up with the leader if the call's token is unknown here, since its login may not be applied yet.

        Await this before calling `user`. Raises StoreError if the read barrier fails.
        """
        token = _token(call)
        if token and self._store.machine.users.enabled and token not in self._store.tokens:
            await self._store.read_barrier()

    def users(self, call: Call) -> tuple[Users, str] | None:
        """Return the user database and the caller's name, or None if authentication is disabled.

        Raises StoreError if the token is invalid.
        """
        users = self._store.machine.users
        return (users, self.user(call)) if users.enabled else None

    def require_user(self, call: Call) -> None:
        """Raise StoreError if authentication is enabled and the caller is not a known user."""
        if asks := self.users(call):
            asks[0].require_known(asks[1])

    def require_root(self, call: Call) -> None:
        """Raise StoreError if authentication is enabled and the caller lacks the `root` role."""
        if asks := self.users(call):
            asks[0].require_root(asks[1])

    def user(self, call: Call) -> str:
        """Return the caller's user name, or "" without credentials. Raises StoreError if the token is invalid."""
        if token := _token(call):
            found = self._store.tokens.use(token, self._store.clock.monotonic())
            if found is None or not self._store.machine.users.is_valid(*found):
                raise errors.invalid_token()
            return found[0]
        return _common_name(call.peer_certificate) if call.peer_certificate else ""


def _token(call: Call) -> str:
    """Return the call's token, or "" if it has none. The HTTP gateway passes it as `authorization`."""
    shown = call.metadata.get("token") or call.metadata.get("authorization") or ""
    return shown.removeprefix("Bearer ") if isinstance(shown, str) else ""


@lru_cache(256)
def _common_name(certificate: bytes) -> str:
    """Return the common name of a client certificate that TLS has already verified."""
    from cryptography import x509

    names = x509.load_pem_x509_certificate(certificate).subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    return str(names[0].value) if names else ""
