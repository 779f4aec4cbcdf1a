"""Who takes part: a member that lost its disk must neither vote nor acknowledge.

What a member acknowledged may be on no other living disk. Come back with an empty one, it would help a member that
lags to a majority, and the write would be gone. So members tell each other on every link by which folders they know
each other (argosy.etcd.storage.identity), and each remembers on disk whom it met before it counts anything that one
says. Who is known by another folder is heard no more, and on learning that ends with `DiskLost`.

A folder in which no vote was ever given is a new one, and its member stands by until enough peers know it to make a
majority with it. They take it in at once while they are new, too. Those that have voted first see a majority without
it, however long that takes: whom they never met may have voted with others. What a member has met it passes on, so
that such a majority knows of everybody who did.

A folder that was put back from an older copy, or copied and run twice, is told by its marks
(argosy.etcd.storage.marks): who remembers one that it cannot show does not hear it, and it ends. Where two members
with data each know the other by another folder, one has that of another store: that ends whom more than half of the
others contradict.

An added member has a name of its own that is never used again, so that who replaces another is not taken for it.

Held are: a lost disk while any member lives that was linked, even indirectly, to one that knew it; first starts, all
at once, much later, or broken off; a folder put back. A store whose folders are older than identities takes every new
folder for one that lost its data.

Not held are: a store of one member; a majority whose folders are all new while those who know them are away (these,
once back, end the new ones and keep their own data); a copy of a member's folder that is younger than its last mark,
or whose later marks nobody knows who is there; members that run a release without identities, which let everybody in
and whom everybody lets in.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import dataclass
from enum import Enum

from argosy import logs
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.membership import Membership
from argosy.etcd.consensus.raft import Raft
from argosy.etcd.errors import StoreError
from argosy.etcd.storage.identity import BEFORE, IdentityFile
from argosy.etcd.storage.marks import RENEW_S, Mark, Marks, has_made

log = logs.get("etcd.admission")

RETRY_S = 0.2
PATIENCE_S = 5.0
"""How long a new member stands by before it says why."""


class DiskLost(Exception):
    """This member is known by another folder than the one it was started with."""


class Standing(Enum):
    ADMITTED = "admitted"
    WAITING = "waiting"
    """Nobody we know has met it, and a majority without it is to say so."""
    REFUSED = "refused"


class Removed(Exception):
    """This member is none any more."""


@dataclass(frozen=True)
class Folder:
    """A member's, and by what others know it."""

    path: str
    identity: IdentityFile
    marks: Marks


@dataclass(frozen=True)
class AdmissionCallbacks:
    greet: Callable[[str, messages.Introduction], object]
    """Tells another member."""
    majority_answers: Callable[[], Awaitable[None]]
    """Returns once a leader has heard from a majority since the call; raises StoreError."""
    spawn: Callable[[Coroutine[object, object, None]], object]
    fail: Callable[[BaseException], None]
    """Ends this member."""


class Admission:
    """Stands between the links to the other members and Raft."""

    def __init__(
        self, label: str, folder: Folder, membership: Membership, raft: Raft, callbacks: AdmissionCallbacks
    ) -> None:
        """`label` is what people call this member; the others may do otherwise (`Membership.own`)."""
        self._name = membership.own
        self._label = label
        self._folder = folder.path
        self._membership = membership
        self._identity = folder.identity
        self._marks = folder.marks
        self._marked: tuple[int, int] | None = None
        """How far the log was at the last mark."""
        self._next_mark_s = 0.0
        self._raft = raft
        self._greet = callbacks.greet
        self._majority_answers = callbacks.majority_answers
        self._spawn = callbacks.spawn
        self._fail = callbacks.fail
        self._linked: dict[str, None] = {}
        self._said: dict[str, messages.Introduction] = {}
        self._standings: dict[str, Standing] = {}
        self._welcomes: dict[str, None] = {}
        """Who knows this member by its folder."""
        self._vetted: dict[str, None] = {}
        self._told: dict[str, str] = {}
        """Whose other folder was logged, for one that is started again and again."""
        self._farewells: dict[str, None] = {}
        """Who told this member that it was removed."""
        if raft.term or not self._others:
            raft.begin()
        else:
            asyncio.get_running_loop().call_later(PATIENCE_S, self._explain)

    @property
    def _others(self) -> list[str]:
        return self._membership.others

    def older(self) -> list[str]:
        """Linked members whose release does not know of changes of members."""
        said = self._said
        return [name for name in self._linked if name not in said or said[name].release < messages.RELEASE]

    def changed(self) -> None:
        """The members are others now, or there is a new mark: tell them."""
        if self._membership.has_folder_of_another(self._label):
            self._fail(DiskLost(f"{self._folder} is the folder of another member than {self._label}"))
            return
        for peer in list(self._linked):
            self._introduce(peer)

    def mark(self) -> None:
        """To be called now and then.

        Only who takes part makes marks, so that an older copy never makes up for those it lacks."""
        memory = (self._raft.term, self._raft.commit_index)
        now = asyncio.get_running_loop().time()
        if now >= self._next_mark_s and memory != self._marked and self._raft.leader and self._others:
            self._next_mark_s, self._marked = now + RENEW_S, memory
            self._marks.renew(self.changed)

    def _explain(self) -> None:
        if not self._raft.begun:
            log.warning(
                "this member's folder is new: it stands by until other members let it in; those that have data do so "
                "once more than half of all members are there without it",
                folder=self._folder,
                linked=",".join(self._linked),
            )

    def connected(self, peer: str) -> None:
        self._linked[peer] = None
        self._raft.set_older(peer, True)  # until it has said what it runs
        self._raft.connected(peer)
        self._introduce(peer)

    def disconnected(self, peer: str) -> None:
        self._linked.pop(peer, None)
        self._standings.pop(peer, None)
        self._said.pop(peer, None)
        self._raft.disconnected(peer)

    def passes(self, peer: str, message: messages.Any) -> bool:
        """Whether a message is to be acted on. Raises msgspec.DecodeError."""
        if isinstance(message, messages.Hello):
            self._hear(peer, messages.introduction(message))
            return False
        if isinstance(message, messages.Gone):
            self._leave(peer, message.voters)
            return False
        if peer not in self._standings:
            # A release without identities: the others begin with theirs.
            if self._is_outdated(peer, 0):
                return False
            self._standings[peer] = Standing.ADMITTED
            self._welcome(peer)
        return self._raft.begun and self._standings[peer] is Standing.ADMITTED

    def _introduce(self, peer: str) -> None:
        identity = self._identity
        introduction = messages.Introduction(
            *(identity.own, identity.inherited, self._raft.begun, identity.known_peers),
            *(messages.RELEASE, self._membership.table.version, self._membership.table_contacts()),
            *(self._marks.own, self._marks.met),
        )
        self._greet(peer, introduction)

    def _is_outdated(self, peer: str, release: int) -> bool:
        """Whether a peer could not follow: then it is not heard, nor told anything."""
        is_older = release < messages.RELEASE
        self._raft.set_older(peer, is_older)
        if not is_older or not self._membership.table.version:
            return False
        if self._standings.get(peer) is not Standing.REFUSED:
            self._standings[peer] = Standing.REFUSED
            self._raft.disconnected(peer)
            log.error("a member runs a release that cannot follow changed members; it is not heard", peer=peer)
        return True

    def _leave(self, peer: str, voters: int) -> None:
        """End this member once a majority of those who are left has applied that.

        Until then its vote may be needed by some who do not know yet.
        """
        self._farewells[peer] = None
        if 2 * len(self._farewells) > voters:
            self._fail(Removed(f"{self._label} was removed from the cluster; its folder {self._folder} is of no use"))

    def _hear(self, peer: str, introduction: messages.Introduction) -> None:
        identity = self._identity
        cluster = introduction.met.get(self._name)
        self._said[peer] = introduction
        if cluster is not None and cluster != identity.own and (cluster != BEFORE or not identity.inherited):
            if self._is_stranger(peer) and 2 * sum(map(self._is_stranger, self._said)) <= len(self._others):
                self._judge(peer)
            else:
                self._fail(DiskLost(_advice(self._label, self._folder, peer)))
            return
        shown = introduction.marked.get(identity.own)
        if shown is not None and not has_made(self._marks.own, shown):
            self._fail(DiskLost(_older(self._label, self._folder, peer)))
            return
        self._membership.hear(introduction.version, introduction.contacts)
        if self._is_outdated(peer, introduction.release):
            return
        self._meet({name: other for name, other in introduction.met.items() if name in self._others and name != peer})
        self._learn(introduction.marked)
        self._judge(peer)
        if cluster == identity.own:
            self._welcome(peer)

    def _is_stranger(self, peer: str) -> bool:
        """Whether each of us knows the other by another folder."""
        introduction, own = self._said[peer], self._identity
        former, cluster = own.known_peers.get(peer), introduction.met.get(self._name)
        return bool(former and cluster) and former != introduction.identity and cluster != own.own

    def _learn(self, marked: Mapping[str, Mark]) -> None:
        """Of marks that others have seen."""
        known, met = self._identity.known_peers.values(), self._marks.met
        new = {
            identity: mark
            for identity, mark in marked.items()
            if identity in known and (identity not in met or met[identity].number < mark.number)
        }
        if new:
            self._marks.meet(new, known)
            for peer, introduction in list(self._said.items()):
                if introduction.identity in new and peer in self._standings:
                    self._judge(peer)

    def _meet(self, identities: dict[str, str]) -> None:
        """Remember those who were not known, and tell everybody."""
        met = self._identity.known_peers
        new = {name: other for name, other in identities.items() if other != BEFORE and not met.get(name)}
        if not new:
            return
        try:
            self._identity.meet(new)
        except OSError as error:
            self._fail(error)
            return
        for peer in list(self._linked):
            self._introduce(peer)
        for peer in new:
            if peer in self._said:
                self._judge(peer)

    def _judge(self, peer: str) -> None:
        introduction, former = self._said[peer], self._identity.known_peers.get(peer)
        if former == introduction.identity:
            standing = Standing.ADMITTED if self._recalls(introduction) else Standing.REFUSED
        elif former is None and not introduction.begun and self._raft.term:
            standing = Standing.WAITING
        elif former is None or (former == BEFORE and introduction.inherited):
            self._meet({peer: introduction.identity})
            return
        else:
            standing = Standing.REFUSED
        before = self._standings.get(peer)
        self._standings[peer] = standing
        if standing is before:
            return
        if standing is Standing.ADMITTED:
            if before is not None:
                self._raft.connected(peer)
            return
        self._raft.disconnected(peer)
        if standing is Standing.WAITING:
            if peer not in self._vetted:
                self._vetted[peer] = None
                self._spawn(self._vet(peer))
        elif self._told.get(peer) != introduction.identity:
            self._told[peer] = introduction.identity
            log.error("a member came back with another data folder; it is not heard", peer=peer)

    def _recalls(self, introduction: messages.Introduction) -> bool:
        """Whether a peer can show its last mark that is known; a newer one is noted."""
        identity, marks = introduction.identity, introduction.marks
        if marks is None:
            return True
        shown = self._marks.met.get(identity)
        if shown is not None and not has_made(marks, shown):
            return False
        if marks and marks[-1] != shown:
            self._marks.meet({identity: marks[-1]}, self._identity.known_peers.values())
        return True

    async def _vet(self, peer: str) -> None:
        """Let a new member in once a majority without it is there, and has not heard of it either.

        Where there are just the two, nobody else can have."""
        try:
            while self._standings.get(peer) is Standing.WAITING:
                identity = self._said[peer].identity
                try:
                    if self._others != [peer]:
                        await self._majority_answers()
                except StoreError:
                    await asyncio.sleep(RETRY_S)
                    continue
                if self._standings.get(peer) is Standing.WAITING and self._said[peer].identity == identity:
                    log.info("a new member", peer=peer)
                    self._meet({peer: identity})
        finally:
            del self._vetted[peer]

    def _welcome(self, peer: str) -> None:
        self._welcomes[peer] = None
        if not self._raft.begun and 2 * (1 + len(self._welcomes)) > 1 + len(self._others):
            self._raft.begin()
            for other in list(self._linked):
                self._introduce(other)


def _older(name: str, folder: str, peer: str) -> str:
    return (
        f"{peer} has seen a later state of {name} than that of {folder}: this is an older copy, or another copy runs "
        f"elsewhere. {_remedy(name)}"
    )


def _advice(name: str, folder: str, peer: str) -> str:
    return (
        f"{peer} knows {name} by another data folder than {folder}: this one is new, or a copy without the file "
        f"`identity`. {_remedy(name)}"
    )


def _remedy(name: str) -> str:
    return (
        f"What {name} acknowledged before may be missing here, so it must not take part. Put its last folder back in "
        f"place of this one, whole, and no older copy. If that is lost, replace {name}: "
        f"`argosy store replace {name}` with the cluster's --name does, or `etcdctl member remove` and `member add`"
    )
