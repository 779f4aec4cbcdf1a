"""The replicated state machine: apply(command) gives an answer, and nothing else changes the store.

Pure and deterministic: no clock, no randomness, no I/O; every member that applies the same commands holds the same
keys, leases, users and alarms. A member (argosy.etcd.member) and the single-process store (argosy.etcd.local) are its
callers; reads are answered from it directly. Requests come as their protobuf bytes and answers leave as theirs, with
this member's header spliced in front (its ids are not part of the replicated state).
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
    """What a command's bytes are. The numbers are in logs and snapshots on disk: never reuse one.

    Releases whose stored format is below 3 pass over those from 20 on: see `Machine.is_extended`.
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
    """A TxnRequest that older releases refuse: more operations, or what they take for duplicate keys."""
    AS_USER = 21
    """Another command, in the name of a user."""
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
"""Of this kind and those before it a member has nothing to do but to answer."""
EXTENDED = int(Kind.ANY_TXN)
"""The first kind that older releases pass over."""
_WITHOUT_USER = (Kind.AS_USER, Kind.LOGIN, Kind.LEASE_REVOKE, Kind.ALARM, Kind.MEMBER)
"""What says its user itself, or is asked for by a member."""


A_contra = TypeVar("A_contra", contravariant=True)


class Waiter(Protocol[A_contra]):
    """Who is told how something ended: a future, or what does the same at less cost."""

    def done(self) -> bool: ...
    def set_result(self, answer: A_contra, /) -> None: ...
    def set_exception(self, error: StoreError, /) -> None: ...


M = TypeVar("M", bound=Message)
Handler = Callable[[bytes], bytes]


class Machine:
    """Keys, leases, users, alarms and the table of members, as one member has them."""

    def __init__(self, cluster_id: int = 1, member_id: int = 1, recent_bytes: int = RECENT_BYTES) -> None:
        """`recent_bytes` of the newest changes are kept ready, older ones packed."""
        self.history = History(recent_bytes)
        self.leases = Leases()
        self.users = Users()
        self.is_extended = False
        """Whether a command was applied that older releases pass over: they must not open this store any more."""
        self.alarms: dict[tuple[int, int], None] = {}
        """(member id, AlarmType) pairs, in the order they were raised."""
        self.client_urls: dict[int, tuple[str, ...]] = {}
        """Where each member serves clients, as it told the others."""
        self.members: Table | None = None
        """None until they are changed for the first time: they are those of the flags."""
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
        """Whose state this is: what every answer begins with."""
        self.cluster_id = cluster_id
        self.member_id = member_id
        self._identity = b"\x08" + protobuf.varint(cluster_id) + b"\x10" + protobuf.varint(member_id) + b"\x18"

    def header(self, revision: int | None = None) -> bytes:
        """The `header` field, encoded, that every response begins with."""
        content = self._identity + protobuf.varint(self.history.revision if revision is None else revision)
        if self.raft_term:
            content += b"\x20" + protobuf.varint(self.raft_term)
        return b"\x0a%c%b" % (len(content), content)  # four numbers are shorter than 128 bytes

    def apply(self, kind: int, request: bytes) -> bytes:
        """Apply one command. Raises StoreError, and then nothing has changed."""
        if kind >= EXTENDED:
            self.is_extended = True
        if self.users.enabled and kind not in _WITHOUT_USER:
            raise errors.user_empty()  # users were switched on while it was on its way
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
        """For what is asked of users and roles."""

        def handler(data: bytes) -> bytes:
            change(message.FromString(data))
            return self.header()

        return handler

    def range(self, request: pb.RangeRequest) -> bytes:
        """Answer a read. Raises StoreError."""
        revision = self.history.revision
        return self.header(revision) + ranges.body(self.history, request, revision)

    def read_txn(self, plan: TxnPlan) -> bytes:
        """Answer a transaction that cannot write. Raises StoreError."""
        answer = Writer(self.history, self.leases).txn(plan)
        return self.header() + answer

    def check(self, name: str, kind: int, request: bytes) -> None:
        """Whether a user may have a command applied now. Raises StoreError and DecodeError."""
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
        """CRC of all versions visible at or after the compacted revision, up to `revision`. Raises StoreError."""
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
            # Nothing to check, and no lease to look after: in half the time of a `Writer`.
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
        """Raises StoreError, and then nothing has changed."""
        table = self.members if self.members is not None else Table(change.founders)
        self.members = table.changed(change)
        self.is_extended = True
        if change.kind == REMOVE:
            self.client_urls.pop(change.id, None)
            self.alarms = {alarm: None for alarm in self.alarms if alarm[0] != change.id}


def alarm_body(alarms: list[tuple[int, int]]) -> bytes:
    """An AlarmResponse without its header."""
    return pb.AlarmResponse(alarms=[alarm_member(*alarm) for alarm in alarms]).SerializeToString()


def alarm_member(member: int, kind: int) -> pb.AlarmMember:
    """Also of a kind that has no name here."""
    return pb.AlarmMember(memberID=member, alarm=cast("pb.AlarmType", kind))


def unwrap(kind: int, request: bytes) -> tuple[int, bytes]:
    """The command itself of one in the name of a user."""
    if kind != Kind.AS_USER:
        return kind, request
    asked = users_pb2.AsUser.FromString(request)
    return asked.kind, asked.request
