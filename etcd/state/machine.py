"""The replicated state machine. Applying committed commands is the only way to change etcd's data.

It is pure and deterministic, with no clock, randomness or I/O, so all members that apply the same commands hold the
same keys, leases, users and alarms. Its callers are argosy.etcd.member and argosy.etcd.local, and reads are served
from it directly. Requests and responses are protobuf bytes. Each response starts with this member's header, whose IDs
are not part of the replicated state.
"""

from __future__ import annotations

import enum
import zlib
from collections.abc import Callable
from typing import Protocol, TypeVar, cast

from google.protobuf.message import DecodeError, Message

from argosy.etcd import errors
from argosy.etcd.errors import StoreError
from argosy.etcd.state import protobuf
from argosy.etcd.state import range as ranges
from argosy.etcd.state.changes import RECENT_BYTES
from argosy.etcd.state.compaction import check_compaction
from argosy.etcd.state.history import History
from argosy.etcd.state.item import Item
from argosy.etcd.state.leases import Leases
from argosy.etcd.state.members import REMOVE, MemberChange, Table
from argosy.etcd.state.permissions import require_delete, require_lease, require_put, require_txn
from argosy.etcd.state.txn import Writer
from argosy.etcd.state.users import Users
from argosy.etcd.state.write_requests import TxnPlan, check_delete, check_put, read_any_txn, read_txn
from argosy.pb import etcd_pb2 as pb
from argosy.pb import users_pb2


class Kind(enum.IntEnum):
    """The type of a command. The numbers are stored in logs and snapshots, so never reuse one.

    Releases with a storage format below 3 skip kinds from 20 on: see `Machine.is_extended`.
    """

    PUT = 1
    DELETE_RANGE = 2
    TXN = 3
    COMPACT = 4
    LEASE_GRANT = 5
    LEASE_REVOKE = 6
    ALARM = 7
    MEMBER = 8
    ANY_TXN = 20
    """A TxnRequest that older releases reject, for having too many operations or what they see as duplicate keys."""
    AS_USER = 21
    """Another command, wrapped with the name of the user who sent it."""
    LOGIN = 22
    AUTH_ENABLE = 23
    AUTH_DISABLE = 24
    USER_ADD = 25
    USER_DELETE = 26
    USER_CHANGE_PASSWORD = 27
    USER_GRANT_ROLE = 28
    USER_REVOKE_ROLE = 29
    ROLE_ADD = 30
    ROLE_DELETE = 31
    ROLE_GRANT_PERMISSION = 32
    ROLE_REVOKE_PERMISSION = 33


LAST_WRITE = int(Kind.TXN)
"""Kinds up to this one are plain writes, after which a member only has to respond."""
EXTENDED = int(Kind.ANY_TXN)
"""The first kind that older releases skip."""
_WITHOUT_USER = (Kind.AS_USER, Kind.LOGIN, Kind.LEASE_REVOKE, Kind.ALARM, Kind.MEMBER)
"""The kinds that need no AS_USER wrapper, because they name their own user or members propose them."""


A_contra = TypeVar("A_contra", contravariant=True)


class Waiter(Protocol[A_contra]):
    """The receiver of an operation's result: a future, or a cheaper object with the same methods."""

    def done(self) -> bool: ...
    def set_result(self, answer: A_contra, /) -> None: ...
    def set_exception(self, error: StoreError, /) -> None: ...


M = TypeVar("M", bound=Message)
Handler = Callable[[bytes], bytes]


class Machine:
    """One member's copy of the keys, leases, users, alarms and member table."""

    def __init__(self, cluster_id: int = 1, member_id: int = 1, recent_bytes: int = RECENT_BYTES) -> None:
        """The newest `recent_bytes` of changes are kept uncompressed."""
        self.history = History(recent_bytes)
        self.leases = Leases()
        self.users = Users()
        self.is_extended = False
        """Whether a command that older releases skip was applied. If so, they must not open this data again."""
        self.alarms: dict[tuple[int, int], None] = {}
        """(member id, AlarmType) pairs, in the order they were raised."""
        self.client_urls: dict[int, tuple[str, ...]] = {}
        """The client URLs that each member has published, by member ID."""
        self.members: Table | None = None
        """The member table. It is None until the first membership change; until then the flags define the members."""
        self.raft_term = 0
        self.identify(cluster_id, member_id)
        self._apply: dict[int, Handler] = {
            Kind.PUT: self._put,
            Kind.DELETE_RANGE: self._delete_range,
            Kind.TXN: self._txn,
            Kind.COMPACT: self._compact,
            Kind.LEASE_GRANT: self._lease_grant,
            Kind.LEASE_REVOKE: self._lease_revoke,
            Kind.ALARM: self._alarm,
            Kind.MEMBER: self._member,
            Kind.ANY_TXN: self._any_txn,
            Kind.AS_USER: self._as_user,
            Kind.LOGIN: self._login,
            Kind.AUTH_ENABLE: self._changing(pb.AuthEnableRequest, self.users.enable),
            Kind.AUTH_DISABLE: self._changing(pb.AuthDisableRequest, self.users.disable),
            Kind.USER_ADD: self._changing(pb.AuthUserAddRequest, self.users.add_user),
            Kind.USER_DELETE: self._changing(pb.AuthUserDeleteRequest, self.users.delete_user),
            Kind.USER_CHANGE_PASSWORD: self._changing(pb.AuthUserChangePasswordRequest, self.users.change_password),
            Kind.USER_GRANT_ROLE: self._changing(pb.AuthUserGrantRoleRequest, self.users.grant_role),
            Kind.USER_REVOKE_ROLE: self._changing(pb.AuthUserRevokeRoleRequest, self.users.revoke_role),
            Kind.ROLE_ADD: self._changing(pb.AuthRoleAddRequest, self.users.add_role),
            Kind.ROLE_DELETE: self._changing(pb.AuthRoleDeleteRequest, self.users.delete_role),
            Kind.ROLE_GRANT_PERMISSION: self._changing(pb.AuthRoleGrantPermissionRequest, self.users.grant),
            Kind.ROLE_REVOKE_PERMISSION: self._changing(pb.AuthRoleRevokePermissionRequest, self.users.revoke),
        }

    def identify(self, cluster_id: int, member_id: int) -> None:
        """Set the cluster and member IDs that go into every response header."""
        self.cluster_id = cluster_id
        self.member_id = member_id
        self._identity = b"\x08" + protobuf.varint(cluster_id) + b"\x10" + protobuf.varint(member_id) + b"\x18"

    def header(self, revision: int | None = None) -> bytes:
        """Return the encoded `header` field with which every response starts."""
        content = self._identity + protobuf.varint(self.history.revision if revision is None else revision)
        if self.raft_term:
            content += b"\x20" + protobuf.varint(self.raft_term)
        return b"\x0a%c%b" % (len(content), content)  # four varints take under 128 bytes, so the length is one byte

    def apply(self, kind: int, request: bytes) -> bytes:
        """Apply one command and return its encoded response. If it raises StoreError, no data has changed."""
        if kind >= EXTENDED:
            self.is_extended = True
        if self.users.enabled and kind not in _WITHOUT_USER:
            raise errors.user_empty()  # authentication was enabled after the command was proposed
        try:
            return self._handler(kind)(request)
        except DecodeError:
            raise errors.malformed("command") from None

    def _handler(self, kind: int) -> Handler:
        handler = self._apply.get(kind)
        if handler is None:
            raise errors.UnknownCommand(kind)
        return handler

    def _changing(self, message: type[M], change: Callable[[M], None]) -> Handler:
        """Build the handler of a command that changes users or roles."""

        def handler(data: bytes) -> bytes:
            change(message.FromString(data))
            return self.header()

        return handler

    def range(self, request: pb.RangeRequest) -> bytes:
        """Return the encoded RangeResponse. Raises StoreError for a compacted or future revision."""
        revision = self.history.revision
        return self.header(revision) + ranges.body(self.history, request, revision)

    def read_txn(self, plan: TxnPlan) -> bytes:
        """Run a read-only transaction and return its response. Raises StoreError for an unavailable revision."""
        answer = Writer(self.history, self.leases).txn(plan)
        return self.header() + answer

    def check(self, name: str, kind: int, request: bytes) -> None:
        """Raise StoreError unless the user may run this command now. Raises DecodeError if it is malformed."""
        users, leases = self.users, self.leases
        if kind == Kind.PUT:
            require_put(users, leases, name, pb.PutRequest.FromString(request))
        elif kind == Kind.DELETE_RANGE:
            require_delete(users, name, pb.DeleteRangeRequest.FromString(request))
        elif kind in (Kind.TXN, Kind.ANY_TXN):
            require_txn(users, leases, name, (read_txn if kind == Kind.TXN else read_any_txn)(request))
        elif kind == Kind.LEASE_REVOKE:
            require_lease(users, leases, name, pb.LeaseRevokeRequest.FromString(request).ID)
        elif kind in (Kind.LEASE_GRANT, Kind.COMPACT):
            users.require_known(name)
        else:
            users.require_root(name)

    def hash(self, revision: int) -> int:
        """Return the CRC of all uncompacted versions up to `revision`. Raises StoreError if it is unavailable."""
        ranges.check_revision(self.history, revision, self.history.revision)
        until = revision if revision > 0 else self.history.revision
        checksum = zlib.crc32(b"%d" % self.history.compacted)
        for version in self.history.capture().versions():
            item = Item.decode(version)
            if item.mod_revision <= until and (item.version or item.mod_revision > self.history.compacted):
                checksum = zlib.crc32(version, checksum)
        return checksum

    def _put(self, data: bytes) -> bytes:
        request = pb.PutRequest.FromString(data)
        key, history = request.key, self.history
        old = history.current.get(key)
        has_options = request.lease or request.prev_kv or request.ignore_value or request.ignore_lease
        if key and not has_options and (old is None or not old.lease):
            # Fast path: with nothing to validate and no lease involved, this takes half the time of a `Writer`.
            history.revision = revision = history.revision + 1
            created, version = (old.create_revision, old.version + 1) if old is not None else (revision, 1)
            history.put(Item.make(key, request.value, created, revision, version, 0))
            return self.header(revision)
        check_put(request)
        writer = Writer(history, self.leases)
        writer.check_put(request)
        answer = writer.put(request)
        return self.header(writer.commit()) + answer

    def _delete_range(self, data: bytes) -> bytes:
        request = pb.DeleteRangeRequest.FromString(data)
        check_delete(request)
        writer = Writer(self.history, self.leases)
        answer = writer.delete(request)
        return self.header(writer.commit()) + answer

    def _txn(self, data: bytes) -> bytes:
        plan = read_txn(data)
        writer = Writer(self.history, self.leases)
        answer = writer.txn(plan)
        return self.header(writer.commit()) + answer

    def _any_txn(self, data: bytes) -> bytes:
        writer = Writer(self.history, self.leases)
        answer = writer.txn(read_any_txn(data))
        return self.header(writer.commit()) + answer

    def _as_user(self, data: bytes) -> bytes:
        asked = users_pb2.AsUser.FromString(data)
        if self.users.enabled:
            self.check(asked.name, asked.kind, asked.request)
        return self._handler(asked.kind)(asked.request)

    def _login(self, data: bytes) -> bytes:
        self.users.check_login(users_pb2.Login.FromString(data))
        return self.header()

    def _compact(self, data: bytes) -> bytes:
        revision = pb.CompactionRequest.FromString(data).revision
        check_compaction(self.history, revision)
        self.history.compact(revision)
        return self.header()

    def _lease_grant(self, data: bytes) -> bytes:
        request = pb.LeaseGrantRequest.FromString(data)
        lease = self.leases.grant(request.ID, request.TTL)
        answer = pb.LeaseGrantResponse(ID=lease.id, TTL=lease.ttl_s).SerializeToString()
        return self.header() + answer

    def _lease_revoke(self, data: bytes) -> bytes:
        lease = self.leases.require(pb.LeaseRevokeRequest.FromString(data).ID)
        writer = Writer(self.history, self.leases)
        for key in sorted(lease.keys):
            writer.delete_key(key)
        self.leases.remove(lease.id)
        return self.header(writer.commit())

    def _alarm(self, data: bytes) -> bytes:
        request = pb.AlarmRequest.FromString(data)
        key = (request.memberID, int(request.alarm))
        if request.action == pb.AlarmRequest.ACTIVATE:
            self.alarms[key] = None
            changed = [key]
        else:
            changed = [
                alarm
                for alarm in self.alarms
                if (not request.memberID or alarm[0] == request.memberID)
                and (request.alarm == pb.NONE or alarm[1] == request.alarm)
            ]
            for alarm in changed:
                del self.alarms[alarm]
        return self.header() + alarm_body(changed)

    def _member(self, data: bytes) -> bytes:
        member = pb.Member.FromString(data)
        if self.members is not None:
            self.members.get(member.ID)
            self.members = self.members.named(member.ID, member.name)
        self.client_urls[member.ID] = tuple(member.clientURLs)
        return self.header()

    def change_members(self, change: MemberChange) -> None:
        """Apply a membership change. If it raises StoreError, nothing has changed."""
        table = self.members if self.members is not None else Table(change.founders)
        self.members = table.changed(change)
        self.is_extended = True
        if change.kind == REMOVE:
            self.client_urls.pop(change.id, None)
            self.alarms = {alarm: None for alarm in self.alarms if alarm[0] != change.id}


def alarm_body(alarms: list[tuple[int, int]]) -> bytes:
    """Encode an AlarmResponse without its header."""
    return pb.AlarmResponse(alarms=[alarm_member(*alarm) for alarm in alarms]).SerializeToString()


def alarm_member(member: int, kind: int) -> pb.AlarmMember:
    """Build an AlarmMember, even for an alarm type that this release does not know."""
    return pb.AlarmMember(memberID=member, alarm=cast("pb.AlarmType", kind))


def unwrap(kind: int, request: bytes) -> tuple[int, bytes]:
    """Return the kind and payload inside an AS_USER command. Other commands are returned unchanged."""
    if kind != Kind.AS_USER:
        return kind, request
    asked = users_pb2.AsUser.FromString(request)
    return asked.kind, asked.request
