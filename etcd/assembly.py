"""Builds the components of an etcd member in dependency order, once its data directory can be read.

`Member` (argosy.etcd.member) calls `assemble` at startup, keeps the components and receives their `Callbacks`. The
WAL and the snapshot are loaded and reconciled before Raft sees either. The data directory's identity is on disk
before the member sends its first message. `Admission` starts Raft, so it is built only after everything that Raft
calls.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import ExitStack
from dataclasses import dataclass

from argosy.etcd.config import Config
from argosy.etcd.consensus import messages
from argosy.etcd.consensus.admission import Admission, AdmissionCallbacks, Folder
from argosy.etcd.consensus.leadership_transfer import LeadershipTransfer
from argosy.etcd.consensus.lease_keeper import LeaseKeeper
from argosy.etcd.consensus.membership import Membership
from argosy.etcd.consensus.peer_requests import PeerRequests
from argosy.etcd.consensus.peers import Peers
from argosy.etcd.consensus.raft import Raft
from argosy.etcd.consensus.reads import Reads
from argosy.etcd.consensus.reconfiguration import Reconfiguration, ReconfigurationCallbacks
from argosy.etcd.consensus.syncobj import RaftCallbacks, RaftMembers, RaftStorage
from argosy.etcd.snapshot_file.restore import begin
from argosy.etcd.state.machine import Machine
from argosy.etcd.storage.identity import IdentityFile, MemberIdentity
from argosy.etcd.storage.marks import Marks
from argosy.etcd.storage.recovery import fit
from argosy.etcd.storage.snapshot import Snapshots
from argosy.etcd.storage.wal import Wal
from argosy.etcd.storage.writers import Submit
from argosy.host import Host


@dataclass(frozen=True)
class Callbacks:
    """The callbacks through which the components notify their member."""

    raft: RaftCallbacks
    on_durable: Callable[[], None]
    """Called when more of the log has been synced to disk."""
    on_restored: Callable[[], None]
    """Called when the state was restored from a snapshot, at startup or because the leader sent one."""
    on_members: Callable[[], None]
    """Called when the membership has changed."""
    fail: Callable[[BaseException], None]
    """Stops the member with a fatal error."""
    is_stopped: Callable[[], bool]
    tick_soon: Callable[[], None]
    spawn: Callable[[Coroutine[object, object, None]], asyncio.Task[None]]
    revoke: Callable[[int], Awaitable[object]]
    """Revokes an expired lease, given its ID."""


@dataclass(frozen=True)
class Given:
    """The dependencies that a member has before its data directory is read."""

    config: Config
    host: Host
    own: MemberIdentity
    machine: Machine
    peers: Peers
    log_writer: Submit
    notes_writer: Submit
    """Writes snapshots and marks, so that log writes do not queue behind them."""
    files: ExitStack
    """Each file is registered here as soon as it is open, so that it is closed even if startup fails."""


@dataclass(frozen=True)
class Parts:
    wal: Wal
    snapshots: Snapshots
    membership: Membership
    raft: Raft
    peer_requests: PeerRequests
    reads: Reads
    leases: LeaseKeeper
    admission: Admission
    leadership_transfer: LeadershipTransfer
    reconfiguration: Reconfiguration


def assemble(given: Given, callbacks: Callbacks) -> Parts:
    """Open the data directory and build the member's components.

    Raises WalCorrupt, SnapshotCorrupt, BadSnapshotFile or OSError if the data cannot be loaded.
    """
    config, disk, rng = given.config, given.host.disk, given.host.rng
    own, peers = given.own, given.peers
    wal, snapshots, has_snapshot = _open_log(given, callbacks)
    membership = Membership(own, given.machine, callbacks.on_members)
    raft = Raft(
        given.host,
        RaftMembers(own.key, membership.voters, membership.learners),
        config.heartbeat_interval_s,
        RaftStorage(wal, snapshots, has_snapshot),
        callbacks.raft,
        peers,
    )
    wal.on_durable = callbacks.on_durable
    snapshots.congested = lambda node: peers.congested(str(node))
    identity = membership.identity = IdentityFile(disk, config.data_dir, membership.others, raft.term > 0, rng)
    given.files.callback(identity.close)
    marks = Marks(disk, config.data_dir, rng, given.notes_writer)
    given.files.callback(marks.close)
    disk.sync_dir(config.data_dir)

    peer_requests = PeerRequests(raft, peers.send, given.host.clock)
    reads = Reads(raft, membership, peer_requests, peers.send)
    leases = LeaseKeeper(
        given.host.clock, given.machine.leases, raft, reads, peer_requests, callbacks.revoke, callbacks.spawn
    )
    admission = Admission(
        config.name,
        Folder(config.data_dir, identity, marks),
        membership,
        raft,
        AdmissionCallbacks(
            greet=lambda peer, said: peers.send(peer, messages.introduce(own.cluster_id, own.key, said)),
            majority_answers=reads.barrier,
            spawn=callbacks.spawn,
            fail=callbacks.fail,
        ),
    )
    transfer = LeadershipTransfer(raft, membership, callbacks.is_stopped, callbacks.tick_soon)
    reconfiguration = Reconfiguration(
        config,
        given.machine,
        membership,
        raft,
        peers,
        ReconfigurationCallbacks(admission.older, transfer.hand_over, callbacks.tick_soon),
    )
    return Parts(
        wal=wal,
        snapshots=snapshots,
        membership=membership,
        raft=raft,
        peer_requests=peer_requests,
        reads=reads,
        leases=leases,
        admission=admission,
        leadership_transfer=transfer,
        reconfiguration=reconfiguration,
    )


def _open_log(given: Given, callbacks: Callbacks) -> tuple[Wal, Snapshots, bool]:
    """Open the WAL and load the snapshot into the state machine. The last result is whether there was a snapshot."""
    config, disk, own = given.config, given.host.disk, given.own
    for folder in ("wal", "snapshot"):
        disk.makedirs(f"{config.data_dir}/{folder}")
    wal = Wal(
        disk,
        f"{config.data_dir}/wal",
        own.owner_id,
        given.log_writer,
        segment_bytes=config.segment_bytes,
        retain_bytes=config.retain_bytes,
        recent_bytes=config.recent_bytes // 2,
    )
    given.files.callback(wal.close)
    wal.on_failure = callbacks.fail
    begin(disk, config, wal)
    snapshots = Snapshots(disk, f"{config.data_dir}/snapshot", own.cluster_id, given.machine, given.notes_writer)
    snapshots.on_restored = callbacks.on_restored
    head = snapshots.load()
    fit(wal, head)
    wal.known_commit_index = own.known_commit_index(wal)
    return wal, snapshots, head is not None
