"""Tests etcd authentication: users, roles, logins and the permissions that each request needs."""

import contextlib
from collections.abc import AsyncIterator

from argosy._base.pb import etcd_pb2 as pb
from tests.conformance.etcd.backends import Api, Backend, expect_rpc_error
from tests.support.scene import scene

DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")
EMPTY_USER_ERROR = ("INVALID_ARGUMENT", "etcdserver: user name is empty")
AUTH_FAILED_ERROR = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")
AUTH_MANAGEMENT_ERROR = ("INVALID_ARGUMENT", "etcdserver: invalid auth management")


def precondition(message: str) -> tuple[str, str]:
    return "FAILED_PRECONDITION", f"etcdserver: {message}"


async def auth(api: Api, call: str, /, **fields: object) -> None:
    """Call an Auth method whose response has only a header."""
    request = getattr(pb, f"Auth{call.removeprefix('Auth')}Request")(**fields)
    await api.call(f"Auth/{call}", request, pb.AuthUserAddResponse)


async def login(api: Api, name: str, password: str) -> str:
    api.token = ""
    request = pb.AuthenticateRequest(name=name, password=password)
    return (await api.call("Auth/Authenticate", request, pb.AuthenticateResponse)).token


def permission(kind: str, key: bytes, range_end: bytes = b"") -> pb.Permission:
    return pb.Permission(permType=kind, key=key, range_end=range_end)  # type: ignore[arg-type]


@contextlib.asynccontextmanager
async def enable_auth_with_users(api: Api) -> AsyncIterator[str]:
    """Enable auth and yield root's token. User `ann` may read the test's r* keys and write its w* keys."""
    await auth(api, "UserAdd", name="root", password="secret")
    await auth(api, "UserGrantRole", user="root", role="root")
    await auth(api, "UserAdd", name="ann", password="pass")
    await auth(api, "RoleAdd", name="some")
    for kind, key in (("READ", b"r"), ("WRITE", b"w")):
        start = api.prefix + key
        perm = permission(kind, start, start[:-1] + bytes([start[-1] + 1]))
        await auth(api, "RoleGrantPermission", name="some", perm=perm)
    await auth(api, "UserGrantRole", user="ann", role="some")
    await auth(api, "AuthEnable")
    root = await login(api, "root", "secret")
    try:
        yield root
    finally:
        api.token = root
        await auth(api, "AuthDisable")
        api.token = ""
        for name in ("root", "ann"):
            await auth(api, "UserDelete", name=name)
        await auth(api, "RoleDelete", role="some")


@scene("store.run")
async def test_users_and_roles_are_managed(api: Api) -> None:
    assert await expect_rpc_error(auth(api, "AuthEnable")) == precondition("root user does not exist")
    assert await expect_rpc_error(login(api, "root", "x")) == precondition("authentication is not enabled")
    assert await expect_rpc_error(auth(api, "UserAdd", name="")) == EMPTY_USER_ERROR
    assert await expect_rpc_error(auth(api, "RoleAdd", name="")) == (
        "INVALID_ARGUMENT",
        "etcdserver: role name is empty",
    )
    assert await expect_rpc_error(auth(api, "UserDelete", name="u")) == precondition("user name not found")
    assert await expect_rpc_error(auth(api, "RoleDelete", role="r")) == precondition("role name not found")
    await auth(api, "UserAdd", name="u", password="p")
    assert await expect_rpc_error(auth(api, "UserAdd", name="u", password="p")) == precondition(
        "user name already exists"
    )
    assert await expect_rpc_error(auth(api, "UserGrantRole", user="u", role="r")) == precondition(
        "role name not found"
    )
    await auth(api, "RoleAdd", name="r")
    assert await expect_rpc_error(auth(api, "RoleAdd", name="r")) == precondition("role name already exists")
    for _ in range(2):
        await auth(api, "UserGrantRole", user="u", role="r")
    await auth(api, "RoleGrantPermission", name="r", perm=permission("READ", b"k", b"m"))
    await auth(api, "RoleGrantPermission", name="r", perm=permission("READWRITE", b"k", b"m"))
    await auth(api, "RoleGrantPermission", name="r", perm=permission("WRITE", b"a"))
    role = await api.call("Auth/RoleGet", pb.AuthRoleGetRequest(role="r"), pb.AuthRoleGetResponse)
    assert [(one.permType, one.key, one.range_end) for one in role.perm] == [(1, b"a", b""), (2, b"k", b"m")]
    user = await api.call("Auth/UserGet", pb.AuthUserGetRequest(name="u"), pb.AuthUserGetResponse)
    assert list(user.roles) == ["r"]
    assert await expect_rpc_error(auth(api, "RoleRevokePermission", role="r", key=b"b")) == precondition(
        "permission is not granted to the role"
    )
    await auth(api, "RoleRevokePermission", role="r", key=b"a")
    await auth(api, "UserRevokeRole", name="u", role="r")
    assert await expect_rpc_error(auth(api, "UserRevokeRole", name="u", role="r")) == precondition(
        "role is not granted to the user"
    )
    await auth(api, "RoleDelete", role="r")
    await auth(api, "UserDelete", name="u")
    listed = await api.call("Auth/UserList", pb.AuthUserListRequest(), pb.AuthUserListResponse)
    assert list(listed.users) == []


@scene("store.run")
async def test_requests_require_an_authorized_user(api: Api, *, store: Backend) -> None:
    await api.put(b"r1", b"v")
    async with enable_auth_with_users(api) as root:
        assert await expect_rpc_error(api.put(b"w1")) == EMPTY_USER_ERROR
        assert await expect_rpc_error(api.get(b"r1")) == EMPTY_USER_ERROR
        assert await expect_rpc_error(login(api, "ann", "wrong")) == AUTH_FAILED_ERROR
        assert await expect_rpc_error(login(api, "bob", "pass")) == AUTH_FAILED_ERROR
        api.token = "made up"
        assert await expect_rpc_error(api.get(b"r1")) == ("UNAUTHENTICATED", "etcdserver: invalid auth token")
        api.token = await login(api, "ann", "pass")
        assert await api.get(b"r1")
        await api.put(b"w1")
        for denied in (api.put(b"r1"), api.get(b"w1"), api.delete(b"r1"), api.get(b"q")):
            assert await expect_rpc_error(denied) == DENIED
        for start, end in ((b"r", b"t"), (b"r", b"\0"), (b"q", b"s")):
            range_end = end if end == b"\0" else api.prefix + end
            assert (
                await expect_rpc_error(api.range(pb.RangeRequest(key=api.prefix + start, range_end=range_end)))
                == DENIED
            )
        with_old = pb.PutRequest(key=api.prefix + b"w1", prev_kv=True)
        assert await expect_rpc_error(api.call("KV/Put", with_old, pb.PutResponse)) == DENIED
        put = pb.RequestOp(request_put=pb.PutRequest(key=api.prefix + b"w2"))
        compare = pb.Compare(key=api.prefix + b"w2", target="VERSION")  # type: ignore[arg-type]
        assert (await api.txn(pb.TxnRequest(success=[put]))).succeeded
        assert await expect_rpc_error(api.txn(pb.TxnRequest(compare=[compare], success=[put]))) == DENIED
        nested = pb.RequestOp(request_txn=pb.TxnRequest(failure=[pb.RequestOp(request_put={"key": b"/else"})]))
        if store.name != "etcd":  # Debian's etcd does not check nested transactions; newer versions do
            assert await expect_rpc_error(api.txn(pb.TxnRequest(success=[nested]))) == DENIED
        assert await expect_rpc_error(auth(api, "UserAdd", name="eve")) == DENIED
        assert (
            await expect_rpc_error(api.call("Auth/UserList", pb.AuthUserListRequest(), pb.AuthUserListResponse))
            == DENIED
        )
        refusal = await expect_rpc_error(api.call("Maintenance/Hash", pb.HashRequest(), pb.HashResponse))
        assert refusal[1].endswith("permission denied")  # Debian's etcd words it differently
        own = await api.call("Auth/UserGet", pb.AuthUserGetRequest(name="ann"), pb.AuthUserGetResponse)
        assert list(own.roles) == ["some"]
        api.token = root
        await api.put(b"anything")
        assert await expect_rpc_error(auth(api, "UserDelete", name="root")) == AUTH_MANAGEMENT_ERROR
        assert await expect_rpc_error(auth(api, "UserRevokeRole", name="root", role="root")) == AUTH_MANAGEMENT_ERROR


@scene("store.run")
async def test_status_and_maintenance_calls_require_authentication(api: Api, *, store: Backend) -> None:
    if store.name == "etcd":
        return  # Debian's etcd requires no authentication here; newer versions do
    async with enable_auth_with_users(api):
        ann = await login(api, "ann", "pass")
        for method, request, answer in (
            ("Cluster/MemberList", pb.MemberListRequest(), pb.MemberListResponse),
            ("Maintenance/Status", pb.StatusRequest(), pb.StatusResponse),
            ("Maintenance/Alarm", pb.AlarmRequest(), pb.AlarmResponse),
        ):
            api.token = ""
            assert await expect_rpc_error(api.call(method, request, answer)) == EMPTY_USER_ERROR, method
            api.token = ann
            await api.call(method, request, answer)
        compaction = pb.CompactionRequest(revision=1)
        assert await expect_rpc_error(api.call("KV/Compact", compaction, pb.CompactionResponse)) == DENIED
        for api.token in ("", ann):
            assert (await api.call("Auth/AuthStatus", pb.AuthStatusRequest(), pb.AuthStatusResponse)).enabled


@scene("store.run")
async def test_a_watch_needs_permission_to_read(api: Api) -> None:
    async with enable_auth_with_users(api):
        api.token = await login(api, "ann", "pass")
        async with api.watch() as stream:
            refusal = await stream.create(pb.WatchCreateRequest(key=api.prefix + b"w"))
            assert refusal.canceled and refusal.watch_id == -1
            assert refusal.cancel_reason == (
                "rpc error: code = PermissionDenied desc = etcdserver: permission denied"
            )
            allowed = await stream.create(pb.WatchCreateRequest(key=api.prefix + b"r", range_end=api.prefix + b"s"))
            assert allowed.created and not allowed.canceled


@scene("store.run")
async def test_a_lease_needs_permission_for_its_keys(api: Api, *, store: Backend) -> None:
    async with enable_auth_with_users(api) as root:
        request = pb.LeaseGrantRequest(TTL=100)
        if store.name != "etcd":  # Debian's etcd grants leases without authentication; newer versions do not
            assert (
                await expect_rpc_error(api.call("Lease/LeaseGrant", request, pb.LeaseGrantResponse))
                == EMPTY_USER_ERROR
            )
        api.token = root
        lease = (await api.call("Lease/LeaseGrant", request, pb.LeaseGrantResponse)).ID
        await api.put(b"r1", b"", lease)
        await api.put(b"secret", b"", lease)
        ann = api.token = await login(api, "ann", "pass")
        revoke = pb.LeaseRevokeRequest(ID=lease)
        assert await expect_rpc_error(api.call("Lease/LeaseRevoke", revoke, pb.LeaseRevokeResponse)) == DENIED
        assert await expect_rpc_error(api.put(b"w1", b"", lease)) == DENIED
        left = pb.LeaseTimeToLiveRequest(ID=lease)
        assert (await api.call("Lease/LeaseTimeToLive", left, pb.LeaseTimeToLiveResponse)).grantedTTL == 100
        if store.name != "etcd":  # Debian's etcd shows the keys to any user; newer versions do not
            left.keys = True
            assert (
                await expect_rpc_error(api.call("Lease/LeaseTimeToLive", left, pb.LeaseTimeToLiveResponse)) == DENIED
            )
        api.token = root
        await api.delete(b"r1")
        await api.delete(b"secret")
        api.token = ann
        await api.put(b"w1", b"", lease)
        await api.call("Lease/LeaseRevoke", revoke, pb.LeaseRevokeResponse)


@scene("store.run")
async def test_password_change_invalidates_tokens(api: Api) -> None:
    async with enable_auth_with_users(api) as root:
        ann = await login(api, "ann", "pass")
        api.token = root
        await auth(api, "UserChangePassword", name="ann", password="new")
        api.token = ann
        assert await expect_rpc_error(api.get(b"r1")) == ("UNAUTHENTICATED", "etcdserver: invalid auth token")
        assert await expect_rpc_error(login(api, "ann", "pass")) == AUTH_FAILED_ERROR
        api.token = await login(api, "ann", "new")
        assert await api.get(b"r1") is None


@scene("store.run")
async def test_empty_password_cannot_log_in(api: Api, *, store: Backend) -> None:
    if store.name == "etcd":
        return  # Debian's etcd accepts an empty password; newer versions do not
    async with enable_auth_with_users(api) as root:
        api.token = root
        await auth(api, "UserChangePassword", name="ann", password="")
        assert await expect_rpc_error(login(api, "ann", "")) == AUTH_FAILED_ERROR


@scene("store.run")
async def test_new_token_is_valid_on_every_member_immediately(api: Api) -> None:
    async with enable_auth_with_users(api):
        for number in range(6):
            api.token = await login(api, "ann", "pass")
            await api.put(b"w%d" % number)
            api.token = await login(api, "ann", "pass")
            async with api.watch() as stream:
                assert not (await stream.create(pb.WatchCreateRequest(key=api.prefix + b"r"))).canceled
            api.token = await login(api, "ann", "pass")
            await api.call("Maintenance/Status", pb.StatusRequest(), pb.StatusResponse)


@scene("store.run")
async def test_txn_and_watch_cannot_bypass_permissions(api: Api, *, store: Backend) -> None:
    if store.name == "etcd":
        return  # Debian's etcd allows these bypasses; newer versions do not
    async with enable_auth_with_users(api) as root:
        api.token = root
        await auth(api, "RoleGrantPermission", name="some", perm=permission("READ", api.prefix + b"one"))
        for key, end in ((b"", b""), (b"b", b"a"), (b"a", b"a")):
            assert (
                await expect_rpc_error(
                    auth(api, "RoleGrantPermission", name="some", perm=permission("READ", key, end))
                )
                == AUTH_MANAGEMENT_ERROR
            )
        lease = (await api.call("Lease/LeaseGrant", pb.LeaseGrantRequest(TTL=100), pb.LeaseGrantResponse)).ID
        await api.put(b"secret", lease=lease)
        api.token = await login(api, "ann", "pass")
        for more in ({"prev_kv": True}, {"lease": lease}):
            inner = pb.TxnRequest(success=[pb.RequestOp(request_put={"key": api.prefix + b"w", **more})])
            for request in (inner, pb.TxnRequest(success=[pb.RequestOp(request_txn=inner)])):
                assert await expect_rpc_error(api.txn(request)) == DENIED
        async with api.watch() as stream:
            assert not (await stream.create(pb.WatchCreateRequest(key=api.prefix + b"one"))).canceled
            assert (await stream.create(pb.WatchCreateRequest(key=api.prefix + b"one", range_end=b"\0"))).canceled
            # The rejection must not have cancelled the watch with ID 0.
            api.token = root
            await api.put(b"one")
            assert len(await stream.events(1)) == 1
        await api.call("Lease/LeaseRevoke", pb.LeaseRevokeRequest(ID=lease), pb.LeaseRevokeResponse)
