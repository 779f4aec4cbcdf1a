"""Initialises a new member's data directory from a snapshot file, like `etcdctl snapshot restore`.

All members of the new cluster start from the same file. Their logs start identically and in term 0, so they treat
each other as new members (argosy.etcd.consensus.admission).
"""

from __future__ import annotations

from argosy import logs
from argosy.etcd.config import Config
from argosy.etcd.consensus.syncobj import EMPTY_ENTRY
from argosy.etcd.snapshot_file.contents import BadSnapshotFile, Contents
from argosy.etcd.storage.entries import Entry
from argosy.etcd.storage.snapshot import EXTENDED, PLAIN, Head, write
from argosy.etcd.storage.wal import Wal
from argosy.etcd.storage.writers import Done, Work
from argosy.host import Disk

log = logs.get("etcd.restore")

MOST_REVISIONS = 1 << 62
"""The highest revision to start from. Revisions are signed 64-bit integers and need room to grow."""


def begin(disk: Disk, config: Config, wal: Wal) -> None:
    """Restore `config.initial_snapshot` if it is set and the log is still empty.

    An interrupted restore is repeated at the next start. Raises BadSnapshotFile if the file is invalid, or OSError.
    """
    path = config.initial_snapshot
    if not path:
        return
    if len(wal):
        log.info("the data directory already has data; ignoring the initial snapshot", folder=config.data_dir)
        return
    file = disk.open(path)
    try:
        contents = Contents(file, path, without_digest=config.skip_hash_check)
        if not 0 <= config.bump_revision <= MOST_REVISIONS - contents.revision:
            raise BadSnapshotFile(f"{path}: --bump-revision {config.bump_revision} is out of range")
        if config.bump_revision:
            contents.bump(config.bump_revision)
        entries: list[Entry] = [(EMPTY_ENTRY, 1, 0), (EMPTY_ENTRY, 2, 0)]
        head = Head(
            format=EXTENDED if contents.users else PLAIN,
            cluster_id=config.cluster_id(),
            last=entries[1],
            prev=entries[0],
            revision=contents.revision,
            compacted=contents.compacted,
            leases=contents.leases,
            alarms=contents.alarms,
            client_urls=[],
            users=contents.users,
        )
        folder = f"{config.data_dir}/snapshot"
        write(disk, f"{folder}/writing.tmp", head, contents)
    finally:
        file.close()
    disk.rename(f"{folder}/writing.tmp", f"{folder}/snapshot")
    disk.sync_dir(folder)
    wal.reset(entries)
    log.info("restored the initial snapshot", file=path, revision=contents.revision)


def begin_folder(disk: Disk, config: Config) -> None:
    """Restore the initial snapshot for a member that is not running.

    Raises BadSnapshotFile if the file is invalid, WalCorrupt if an existing log is damaged, or OSError.
    """
    for folder in ("", "/wal", "/snapshot"):
        disk.makedirs(config.data_dir + folder)
    wal = Wal(disk, f"{config.data_dir}/wal", config.owner_id(), _at_once, segment_bytes=config.segment_bytes)
    try:
        begin(disk, config, wal)
    finally:
        wal.close()


def _at_once(work: Work, done: Done) -> None:
    work()
    done(None)
