"""The etcdserverpb.Auth service: users, roles and logins. Passwords are hashed here and never reach the log."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final

from google.protobuf.message import Message

from argosy.etcd import errors
from argosy.etcd.errors import StoreError
from argosy.etcd.service.access import Access
from argosy.etcd.service.passwords import Passwords
from argosy.etcd.service.store import Store, parse, to_rpc
from argosy.etcd.state.machine import Kind
from argosy.etcd.state.tokens import digest
from argosy.pb import etcd_pb2 as pb
from argosy.pb import users_pb2
from argosy.wire.rpc import Call, Methods, Unary

TOKEN_BYTES: Final = 16
TRIES: Final = 5
_CHANGES: Final = {
    "AuthEnable": (Kind.AUTH_ENABLE, pb.AuthEnableRequest),
    "AuthDisable": (Kind.AUTH_DISABLE, pb.AuthDisableRequest),
    "UserDelete": (Kind.USER_DELETE, pb.AuthUserDeleteRequest),
    "UserGrantRole": (Kind.USER_GRANT_ROLE, pb.AuthUserGrantRoleRequest),
    "UserRevokeRole": (Kind.USER_REVOKE_ROLE, pb.AuthUserRevokeRoleRequest),
    "RoleAdd": (Kind.ROLE_ADD, pb.AuthRoleAddRequest),
    "RoleDelete": (Kind.ROLE_DELETE, pb.AuthRoleDeleteRequest),
    "RoleGrantPermission": (Kind.ROLE_GRANT_PERMISSION, pb.AuthRoleGrantPermissionRequest),
    "RoleRevokePermission": (Kind.ROLE_REVOKE_PERMISSION, pb.AuthRoleRevokePermissionRequest),
}


class AuthService:
    def __init__(self, store: Store, access: Access) -> None:
        self._store = store
        self._access = access
        self._passwords = Passwords(store.rng)

    def methods(self) -> Methods:
        calls: dict[str, Callable[[bytes, Call], Awaitable[bytes]]] = {
            name: partial(self._change, kind, message) for name, (kind, message) in _CHANGES.items()
        }
        calls |= {
            "UserAdd": self._add_user,
            "UserChangePassword": self._change_password,
            "Authenticate": self._login,
            "AuthStatus": self._status,
            "UserGet": self._user,
            "UserList": self._users,
            "RoleGet": self._role,
            "RoleList": self._roles,
        }
        return Methods({f"/etcdserverpb.Auth/{name}": _answering(call) for name, call in calls.items()})

    # Changes

    async def _change(self, kind: Kind, message: type[Message], data: bytes, call: Call) -> bytes:
        parse(message, data)
        return await self._propose(kind, data, call)

    async def _propose(self, kind: Kind, data: bytes, call: Call) -> bytes:
        await self._store.require_extensions()
        return await self._access.propose(kind, data, call)

    async def _add_user(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.AuthUserAddRequest, data)
        await self._access.settle(call)
        self._access.require_root(call)
        digest = "" if request.options.no_password else await self._passwords.digest(request.password)
        request.password, request.hashedPassword = "", digest
        return await self._propose(Kind.USER_ADD, request.SerializeToString(), call)

    async def _change_password(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.AuthUserChangePasswordRequest, data)
        await self._access.settle(call)
        self._access.require_root(call)
        digest = await self._passwords.digest(request.password) if request.password else ""  # no password matches ""
        request.password, request.hashedPassword = "", digest
        return await self._propose(Kind.USER_CHANGE_PASSWORD, request.SerializeToString(), call)

    async def _login(self, data: bytes, call: Call) -> bytes:
        request = parse(pb.AuthenticateRequest, data)
        store = self._store
        for _ in range(TRIES):
            await store.read_barrier()
            users = store.machine.users
            if not users.enabled:
                raise errors.auth_not_enabled()
            revision = users.revision
            if not await self._passwords.matches(request.password, users.digest(request.name)):
                raise errors.login_failed()
            token = store.rng.token(TOKEN_BYTES).hex()
            login = users_pb2.Login(name=request.name, token=digest(token), revision=revision)
            try:
                header = await store.propose(Kind.LOGIN, login.SerializeToString())
            except StoreError as error:
                if error.message != errors.old_revision().message:
                    raise
                continue  # the password was changed meanwhile
            return header + pb.AuthenticateResponse(token=token).SerializeToString()
        raise errors.old_revision()

    # Reading

    async def _status(self, data: bytes, call: Call) -> bytes:
        """Report whether authentication is enabled. This needs no token: clients use it to see if they need one."""
        parse(pb.AuthStatusRequest, data)
        await self._store.read_barrier()
        users = self._store.machine.users
        return self._answer(pb.AuthStatusResponse(enabled=users.enabled, authRevision=users.revision))

    async def _user(self, data: bytes, call: Call) -> bytes:
        """Return a user's roles. Users may read their own; reading others requires `root`."""
        name = parse(pb.AuthUserGetRequest, data).name
        await self._store.read_barrier()
        asks = self._access.users(call)
        if asks and asks[1] != name:
            asks[0].require_root(asks[1])
        return self._answer(pb.AuthUserGetResponse(roles=self._store.machine.users.roles_of(name)))

    async def _users(self, data: bytes, call: Call) -> bytes:
        parse(pb.AuthUserListRequest, data)
        await self._store.read_barrier()
        self._access.require_root(call)
        return self._answer(pb.AuthUserListResponse(users=self._store.machine.users.names()))

    async def _role(self, data: bytes, call: Call) -> bytes:
        """Return a role's permissions. Users may read the roles that they have; other roles require `root`."""
        role = parse(pb.AuthRoleGetRequest, data).role
        await self._store.read_barrier()
        users = self._store.machine.users
        asks = self._access.users(call)
        if asks:
            users.require_known(asks[1])
            if role not in users.roles_of(asks[1]):
                users.require_root(asks[1])
        return self._answer(pb.AuthRoleGetResponse(perm=users.permissions_of(role)))

    async def _roles(self, data: bytes, call: Call) -> bytes:
        parse(pb.AuthRoleListRequest, data)
        await self._store.read_barrier()
        self._access.require_root(call)
        return self._answer(pb.AuthRoleListResponse(roles=self._store.machine.users.role_names()))

    def _answer(self, body: Message) -> bytes:
        return self._store.machine.header() + body.SerializeToString()


def _answering(call: Unary) -> Unary:
    """Wrap a handler so that it translates StoreError to RpcError."""

    async def handler(data: bytes, asked: Call) -> bytes:
        try:
            return await call(data, asked)
        except StoreError as error:
            raise to_rpc(error) from None

    return handler
