"""Saves a directory tree that is being written to, so that its writers need to pause only briefly.

`precopy` adds the files that have not changed lately while the writers run. `update` then runs while they are paused,
adds the rest, and discards what has since changed, moved or vanished. The archive ends up with each file once.

Changes are found by their ctime, as for the volume snapshots of `argosy.node_agent.volumes.local.tree_copy`.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, NamedTuple

from argosy.deploy.lifecycle.backup.writer import BackupWriter, TreeEntry, walk_tree
from argosy.files import mounts, open_files
from argosy.host import RealClock

ENTRY_COST_BYTES: Final = 64 << 10
"""Adding a small file takes about as long as copying this much data."""
MAX_COPY_ATTEMPTS: Final = 3


class _Version(NamedTuple):
    """What tells a file from another one at its path, and from itself after a change."""

    inode: int
    changed_ns: int
    size_bytes: int


class _Saved(NamedTuple):
    """An entry that is in the archive."""

    offsets: range
    version: _Version | None
    """This is None if a later change might leave the version as it is, so that the entry cannot be reused."""


class LiveTree:
    """The directory `folder`, which is saved under `name`. Its methods raise BackupError or OSError."""

    def __init__(self, writer: BackupWriter, name: str, folder: str, is_skipped: Callable[[str], bool]) -> None:
        self._writer, self._name, self._folder, self._is_skipped = writer, name, folder, is_skipped
        self._saved: dict[str, _Saved] = {}
        self._settled_before_ns = 0
        """Any further change to a file whose ctime is before this gives it another ctime."""

    def precopy(self) -> int:
        """Add the entries that have not changed lately, and return the size of the others in bytes."""
        # A write through mmap changes the ctime only if the page was clean. A file that is older than the start of
        # the sync has only clean pages after it.
        settled_before_ns = int(RealClock().now() * 1e9) - open_files.MIN_FILE_AGE_NS
        open_files.sync_file_system(self._folder)
        self._settled_before_ns = settled_before_ns
        # tmpfs never cleans its pages, so all of its files are left for the pause.
        return 0 if _is_in_memory(self._folder) else self._save(is_complete=False)

    def update(self) -> None:
        """Make the archive hold the tree exactly as it is now. Its writers must be paused meanwhile."""
        self._save(is_complete=True)

    def find_change(self) -> str:
        """Return the path of an entry that has changed since shortly before the last `precopy`, or "" if none has."""
        changed = (entry.name for entry in self._walk() if entry.status.st_ctime_ns >= self._settled_before_ns)
        return next((self._folder + name.removeprefix(self._name) for name in changed), "")

    def _walk(self) -> Iterator[TreeEntry]:
        return walk_tree(self._name, self._folder, self._is_skipped)

    def _save(self, *, is_complete: bool) -> int:
        earlier, self._saved, left_bytes = self._saved, {}, 0
        for entry in self._walk():
            # A hard link must follow its file in the archive, so it is written again each time.
            is_settled = entry.status.st_ctime_ns < self._settled_before_ns and entry.first_name == entry.name
            version = _read_version(entry.status) if is_settled else None
            if version and (saved := earlier.get(entry.name)) and saved.version == version:
                self._saved[entry.name] = earlier.pop(entry.name)
            elif version:
                self._saved[entry.name] = _Saved(self._writer.add_entry(entry), version)
            elif is_complete:
                self._saved[entry.name] = _Saved(self._add_recent(entry), None)
            else:
                left_bytes += entry.status.st_blocks * 512 + ENTRY_COST_BYTES
        for saved in earlier.values():
            self._writer.discard(saved.offsets)
        return left_bytes

    def _add_recent(self, entry: TreeEntry) -> range:
        """Add an entry, and repeat that if it changes meanwhile.

        The kernel still completes the writes of a paused pod, such as those to the file behind a loop device.
        """
        offsets = self._writer.add_entry(entry)
        for _ in range(MAX_COPY_ATTEMPTS - 1):
            if _read_version(status := os.fstat(entry.handle)) == _read_version(entry.status):
                break
            self._writer.discard(offsets)
            entry = entry._replace(status=status)
            offsets = self._writer.add_entry(entry)
        return offsets


def _read_version(status: os.stat_result) -> _Version:
    return _Version(status.st_ino, status.st_ctime_ns, status.st_size)


def _is_in_memory(folder: str) -> bool:
    path, types = Path(folder).resolve(), {mount.point: mount.type for mount in mounts.read_mounts()}
    return next((types[str(each)] for each in (path, *path.parents) if str(each) in types), "") in ("tmpfs", "ramfs")
