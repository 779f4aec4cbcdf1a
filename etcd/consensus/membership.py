"""Tracks the cluster's members, from the replicated table or, if membership has never changed, from the flags.

A change takes effect when it is applied: Raft's quorum changes, and peer links are opened or closed. The change is
recorded in the data directory before any removed member is notified (argosy.etcd.storage.identity explains why).
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

import msgspec

from argosy import logs
from argosy.etcd import errors
from argosy.etcd.config import address_of
from argosy.etcd.consensus import messages
from argosy.etcd.errors import StoreError
from argosy.etcd.state import members
from argosy.etcd.state.machine import Machine
from argosy.etcd.state.members import Contact, Row, Table
from argosy.etcd.storage.identity import IdentityFile, MemberIdentity

log = logs.get("etcd.membership")


class Membership:
    """This member's view of the cluster's membership."""

    identity: IdentityFile
    """Must be set before a membership change is applied."""

    def __init__(self, member: MemberIdentity, machine: Machine, on_change: Callable[[], None]) -> None:
        """`on_change` is called after every change of `table` or `contacts`."""
        self.own = member.key
        self._member = member
        self._machine = machine
        self._on_change = on_change
        self._founders = Table(member.founders)
        self._heard_version = member.contacts_version
        self._heard: Mapping[str, Contact] = member.contacts
        """The members in a table learned from a peer, which is newer than ours if we were down or are joining."""
        self.voters: list[str] = []
        self.learners: list[str] = []
        self.is_learner = False
        """Whether this member is not a voter. Also true before it has applied its own addition."""
        self._count()

    @property
    def table(self) -> Table:
        return self._machine.members if self._machine.members is not None else self._founders

    @property
    def others(self) -> list[str]:
        """The members that this one should be connected to."""
        return [key for key in self.contacts() if key != self.own]

    def _count(self) -> None:
        """Recompute the voter and learner lists, which are cached because every read uses them."""
        self.voters = [row.key for row in self.table.voters]
        self.learners = [row.key for row in self.table.rows if row.is_learner]
        self.is_learner = self.own not in self.voters

    def id_of(self, key: str) -> int:
        """Return the ID of the member with this key, or 0 if there is none."""
        return next((row.id for row in self.table.rows if row.key == key), 0)

    def has_folder_of_another(self, name: str) -> bool:
        """Return whether `name` is a different member than the one that this data directory belongs to.

        That happens when the directory was copied or flags were mixed up.
        """
        names = {row.key: (row.name, row.certificate) for row in self.table.rows}
        own = names.pop(self.own, ("", ""))
        return any(own) and name not in own and any(name in other for other in names.values())

    def table_contacts(self) -> dict[str, Contact]:
        return {row.key: row.contact for row in self.table.rows}

    def contacts(self) -> dict[str, Contact]:
        """Return the contact details of all known members, including this one."""
        found = self.table_contacts()
        if self._heard_version > self.table.version:
            gone = [key for _, key in self.table.removed]
            found |= {key: contact for key, contact in self._heard.items() if key not in gone}
        return found

    def farewells(self) -> dict[str, bytes]:
        """Return the encoded removal notice for each removed member, by key. Only voters send these."""
        voters = self.table.voters
        if all(row.key != self.own for row in voters):
            return {}
        message = messages.encode(messages.Gone(len(voters)))
        return {key: message for _, key in self.table.removed}

    def hear(self, version: int, contacts: Mapping[str, Contact]) -> None:
        """Adopt the contacts from a peer's member table if it is newer than any seen so far."""
        if version > max(self.table.version, self._heard_version):
            self._heard_version, self._heard = version, contacts
            self._on_change()

    def found(self, question: messages.Find) -> messages.Found:
        """Look up the identity of an added member for its `Find` request."""
        for row in self.table.rows:
            if question.address in map(address_of, row.peer_urls) and row.certificate in ("", question.name):
                return messages.Found(
                    "", self._member.cluster_id, row.id, row.key, self.table.version, self.table_contacts()
                )
        return messages.Found(f"no member {question.name} with the peer address {question.address} was added")

    def apply(self, data: bytes, index: int, term: int) -> StoreError | int:
        """Apply a committed membership change, and return its index or the error that rejected it.

        Raises OSError if the change cannot be recorded in the data directory.
        """
        try:
            change = members.decode(data)
            self._machine.change_members(change)
        except msgspec.DecodeError as error:
            log.error("a committed membership change is malformed; every member skips it", error=error)
            return StoreError(errors.INTERNAL, f"etcdserver: {error}")
        except StoreError as error:
            return error
        if index > self._member.changed_index:
            self._note(msgspec.structs.replace(self._member, changed_index=index, changed_term=term))
        self._count()
        log.info("membership changed", version=self.table.version, members=",".join(map(_shown, self.table.rows)))
        self._on_change()
        return index

    def restored(self) -> None:
        """Adopt the member table of a restored snapshot. Raises OSError if it cannot be recorded on disk."""
        if self._machine.members is not None:
            self._note(self._member)
        self._count()
        self._on_change()

    def _note(self, member: MemberIdentity) -> None:
        self._member = member
        self.identity.settle(member, [key for _, key in self.table.removed])


def _shown(row: Row) -> str:
    name = row.name or row.certificate or "unnamed"
    return f"{name}({row.id:x}{', learner' if row.is_learner else ''})"
