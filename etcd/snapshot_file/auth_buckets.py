"""Stores users and roles in a snapshot file, both in upstream etcd's format and in Argosy's.

The two hash passwords differently, so neither can verify the other's digests. An upstream etcd restored from the file
knows the users and roles and keeps the keys protected, but accepts no password. Argosy restores everything, unless an
upstream etcd has changed the users in the meantime.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from argosy.etcd.snapshot_file.bolt_reader import NotBolt
from argosy.pb import etcd_pb2 as pb
from argosy.pb import stored_pb2, users_pb2

AUTH: Final = b"auth"
AUTH_USERS: Final = b"authUsers"
AUTH_ROLES: Final = b"authRoles"
OWN: Final = b"argosy"
"""The bucket that only Argosy reads and writes."""
ENABLED: Final = b"authEnabled"
REVISION: Final = b"authRevision"
_USERS: Final = b"users"

Pairs = list[tuple[bytes, bytes]]


def tables(saved: bytes) -> dict[bytes, Pairs]:
    """Build the auth buckets from the output of `argosy.etcd.state.users.Users.save`."""
    if not saved:
        return {AUTH: [], AUTH_USERS: [], AUTH_ROLES: []}
    found = users_pb2.Users.FromString(saved)
    return {
        AUTH: [(ENABLED, bytes((found.enabled,))), (REVISION, found.revision.to_bytes(8, "big"))],
        AUTH_USERS: [(user.name.encode(), _user(user)) for user in found.users],
        AUTH_ROLES: [(role.name.encode(), _role(role)) for role in found.roles],
        OWN: [(_USERS, saved)],
    }


def read(bucket: Callable[[bytes], Iterable[tuple[bytes, bytes]]]) -> bytes:
    """Return the input for `Users.load`, or b"" if the file has no users that Argosy can restore.

    Raises NotBolt if upstream etcd enabled authentication, because dropping the users would expose protected keys.
    """
    auth, own = dict(bucket(AUTH)), dict(bucket(OWN)).get(_USERS, b"")
    if own and users_pb2.Users.FromString(own).revision == int.from_bytes(auth.get(REVISION, b""), "big"):
        return own
    if auth.get(ENABLED) == b"\x01":
        raise NotBolt(
            "it has authentication enabled by upstream etcd, whose password hashes Argosy's etcd cannot verify"
        )
    return b""


def _user(user: users_pb2.User) -> bytes:
    options = pb.UserAddOptions(no_password=user.no_password)
    return stored_pb2.User(name=user.name.encode(), roles=user.roles, options=options).SerializeToString()


def _role(role: users_pb2.Role) -> bytes:
    return stored_pb2.Role(name=role.name.encode(), keyPermission=role.permissions).SerializeToString()
