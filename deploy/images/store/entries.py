"""The directory of image layers and blobs that all of a user's clusters and templates share.

An entry is a directory named `KIND-DIGEST`, with the layer or file as `fs`, and a summary without which it is
incomplete. Nodes have symbolic links to `fs`, and mount those entries read-only at their own paths. A container
therefore sees the very files that containerd unpacked, with their own link counts.

An entry stays for as long as anything links to it (`argosy.deploy.images.store.users`). Whoever adds an entry or
makes a link holds the store's lock shared, and entries are removed only under the exclusive lock.

Only a blob that was just verified, and a layer that containerd has just unpacked and verified, are named after their
digests, by which other nodes find them. Any other layer of a node, and one from an imported template, may have been
changed. It gets a name of the kind `saved`, and so reaches only those who were given a link to it.
"""

import contextlib
import glob
import json
import os
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Final

from argosy._base import syscalls
from argosy._base.errors import UserError
from argosy._base.files import mounts, open_files
from argosy._base.host import RealRng
from argosy._base.well_known import (
    DEFAULT_CLUSTER_NAME,
    IMAGE_STORE_DIR,
    STATE_ROOT,
    SYSTEM_STATE_ROOT,
    TEMPLATES_DIR,
)
from argosy.deploy.images.store import trees, users
from argosy.deploy.images.store.trees import Summary
from argosy.deploy.linux import locks
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec.layout import Layout

USER_STORE_DIR: Final = IMAGE_STORE_DIR
MAX_UNUSED_BYTES: Final = 4 << 30
MAX_UNUSED_ENTRIES: Final = 2000
MAX_QUICKLY_CHECKED_FILES: Final = 1000
RELEASE_WAIT_S: Final = 2.0
"""How long a removal waits to tidy the store. If it is still busy, the next removal or import does that."""
SAVED_PREFIX: Final = "saved-"
_SCRATCH_PREFIX: Final = "partial-"
_IS_ROOTLESS: Final = STATE_ROOT != SYSTEM_STATE_ROOT


class StoreError(UserError):
    """A directory is not private to this user."""


@dataclass(frozen=True)
class EntryStatus:
    """One entry, as `argosy image store list` shows it."""

    name: str
    size_bytes: int
    state: str
    """`in use`, `unused`, or `damaged`."""
    used_by: list[str]


def create_private(directory: str) -> None:
    """Create a directory if it is missing. Raises StoreError if other users could change it."""
    os.makedirs(directory, mode=0o700, exist_ok=True)
    check_private(directory)


def check_private(directory: str) -> None:
    """Raise StoreError if another user owns a directory or can write to it."""
    status = os.stat(directory)
    if status.st_uid != os.geteuid() or status.st_mode & 0o022:
        raise StoreError(f"{directory} is not used, because other users can change it; make it yours, with mode 700")


def new_saved_name() -> str:
    """Return an unused name for an entry that nobody may find by its digest."""
    return SAVED_PREFIX + RealRng().token(16).hex()


@dataclass(frozen=True)
class ImageStore:
    """The entries in one directory. Several processes may use it at once. Methods raise OSError."""

    directory: str

    def path(self, name: str) -> str:
        """Return the path of an entry's layer or file, which is the same in nodes."""
        return f"{self.directory}/{name}/fs"

    @contextlib.contextmanager
    def hold(self) -> Iterator[None]:
        """Create the store, and prevent the removal of entries. Adding and linking need it. Raises StoreError."""
        create_private(self.directory)
        with locks.lock_directory(self.directory, shared=True):
            yield

    def read_summary(self, name: str) -> Summary | None:
        """Return what an entry looked like when it was added, or None if it is missing or incomplete."""
        with contextlib.suppress(OSError, ValueError, TypeError):
            return Summary(**json.loads(self._summary_file(name).read_bytes()))
        return None

    def is_intact(self, name: str, *, quickly: bool = False) -> bool:
        """Return whether an entry exists and is unchanged. This takes a `stat` of each of its files.

        With `quickly`, a large layer only has to exist, unless its last full check has failed.
        """
        summary, verdict = self.read_summary(name), Path(self.directory, name, "damaged")
        if summary is None:
            return False
        if quickly and summary.files > MAX_QUICKLY_CHECKED_FILES and not verdict.exists():
            return os.path.isdir(self.path(name))
        is_intact = trees.has_fingerprint(self.path(name), summary.fingerprint)
        with contextlib.suppress(OSError):
            if is_intact == verdict.exists():
                verdict.unlink() if is_intact else verdict.touch()
        return is_intact

    def add(self, name: str, source: str, place: Callable[[str, str], object] = trees.copy) -> None:
        """Add an entry with `place(source, target)`, unless an intact one exists."""
        with self._lock_entry(name):
            if not self.is_intact(name):
                self._clear(name)
                place(source, self.path(name))
                self._summary_file(name).write_text(json.dumps(asdict(trees.summarize(self.path(name)))), "ascii")

    def move_in(self, name: str, path: str) -> bool:
        """Make a path on the store's mount an entry, and leave a link there. Return whether that was done.

        It is not if an intact entry exists, or the path is a link. The path never ceases to exist, and an overlay
        that has it as a layer keeps working.
        """
        with self._lock_entry(name):
            if os.path.islink(path) or self.is_intact(name):
                return False
            self._clear(name)
            self._summary_file(name).write_text(json.dumps(asdict(trees.summarize(path))), "ascii")
            os.symlink(self.path(name), self.path(name))
            syscalls.exchange_paths(path, self.path(name))
        return True

    def link(self, name: str, path: str) -> None:
        """Create a link to an entry."""
        os.symlink(self.path(name), path)
        self.mark_used(name)

    def replace_with_link(self, name: str, path: str) -> None:
        """Replace a file or directory with a link to an entry in one step, and delete it."""
        replace(path, lambda temporary: self.link(name, temporary))

    def mark_used(self, name: str) -> None:
        """Make an entry the last that `trim` removes."""
        os.utime(self._summary_file(name))

    def make_scratch_directory(self) -> str:
        """Return a new directory in the store, which the next `trim` deletes once the store is no longer held."""
        return tempfile.mkdtemp(prefix=_SCRATCH_PREFIX, dir=self.directory)

    def list_names(self) -> list[str]:
        """Return the names of all entries, including damaged ones."""
        with contextlib.suppress(FileNotFoundError):
            return sorted(filter(users.ENTRY_NAME.fullmatch, os.listdir(self.directory)))
        return []

    def inspect(self) -> list[EntryStatus]:
        """Check every entry, and return its size, state and users. One that is used but missing is damaged."""
        found, used = [], users.find_users()
        for name in sorted({*self.list_names(), *used}):
            state = "damaged" if not self.is_intact(name) else "in use" if name in used else "unused"
            found.append(EntryStatus(name, self._read_size(name), state, sorted(used.get(name, ()))))
        return found

    def trim(
        self, *, keeps_unused: bool = True, wait_s: float = 0.0, remove: Callable[[str], None] = mounts.remove_tree
    ) -> dict[str, int] | None:
        """Delete what nobody uses, apart from the most recently used entries that fit the limits.

        Return the size of each deleted entry, or None if others held the store for `wait_s`.
        """
        with open_files.open_descriptor(self.directory, os.O_RDONLY | os.O_DIRECTORY) as held:
            if not wait_until(lambda: locks.try_lock(held), wait_s):
                return None
            unused = set(self.list_names()) - users.find_users().keys()
            doomed = unused - (self._choose_kept(unused) if keeps_unused else set())
            sizes = {name: self._read_size(name) for name in doomed}
            for name in sorted(doomed):
                os.rename(f"{self.directory}/{name}", f"{self.directory}/{_SCRATCH_PREFIX}{RealRng().token(8).hex()}")
            abandoned = glob.glob(f"{glob.escape(self.directory)}/{_SCRATCH_PREFIX}*")
            locks.lock(held, shared=True)  # Deleting takes long, and need not keep others waiting.
            for path in abandoned:
                with contextlib.suppress(FileNotFoundError):  # Another `trim` may have got in between the two locks.
                    remove(path)
        return sizes

    def _choose_kept(self, unused: set[str]) -> set[str]:
        reusable = [name for name in unused if not name.startswith(SAVED_PREFIX) and self.read_summary(name)]
        reusable.sort(key=lambda name: self._summary_file(name).stat().st_mtime, reverse=True)
        kept, kept_bytes = set(), 0
        for name in reusable[:MAX_UNUSED_ENTRIES]:
            if (kept_bytes := kept_bytes + self._read_size(name)) <= MAX_UNUSED_BYTES:
                kept.add(name)
        return kept

    def _lock_entry(self, name: str) -> contextlib.AbstractContextManager[int]:
        os.makedirs(f"{self.directory}/{name}", mode=0o700, exist_ok=True)
        return locks.lock_directory(f"{self.directory}/{name}")

    def _clear(self, name: str) -> None:
        """Make room in an entry that is new, incomplete or damaged. Its links will lead to the new content."""
        self._summary_file(name).unlink(missing_ok=True)
        Path(self.directory, name, "damaged").unlink(missing_ok=True)
        if os.path.isdir(self.path(name)) and name in users.find_users():
            # Running containers may have the damaged layer mounted, so it stays until the entry goes.
            os.rename(self.path(name), f"{self.path(name)}.{RealRng().token(4).hex()}")
        mounts.remove_tree(self.path(name))

    def _read_size(self, name: str) -> int:
        return summary.size_bytes if (summary := self.read_summary(name)) else 0

    def _summary_file(self, name: str) -> Path:
        return Path(self.directory, name, "summary.json")


def replace(path: str, create: Callable[[str], object]) -> None:
    """Replace a file or directory in one step with what `create` makes at another path. Raises OSError."""
    mounts.remove_tree(temporary := f"{path}.new")
    try:
        create(temporary)
        syscalls.exchange_paths(temporary, path)
    finally:
        mounts.remove_tree(temporary)


def user_store() -> ImageStore:
    """Return the store that all of this user's clusters and templates share. Its directory may not exist yet."""
    return ImageStore(USER_STORE_DIR)


def release_unused(remove: Callable[[str], None] = mounts.remove_tree) -> None:
    """Trim the store after a cluster or template has gone, and remove it if it is empty and no node is left."""
    if os.geteuid() != 0:  # Outside a user namespace, the nodes' links cannot be read.
        return
    with contextlib.suppress(OSError):
        remove_former_store()
    with contextlib.suppress(OSError):
        # A rootless store's files belong to subordinate IDs, so the user could not delete them later.
        user_store().trim(keeps_unused=not _IS_ROOTLESS, wait_s=RELEASE_WAIT_S, remove=remove)
        if not glob.glob("*/nodes", root_dir=STATE_ROOT) and not os.path.exists(TEMPLATES_DIR):
            os.rmdir(USER_STORE_DIR)
            os.rmdir(STATE_ROOT)


def remove_former_store() -> None:
    """Delete the cache from which nodes took hard links before state format 12, which they keep. Raises OSError."""
    layout = Layout(DEFAULT_CLUSTER_NAME)
    mounts.remove_tree(layout.former_image_store_dir)
    if _IS_ROOTLESS:
        os.rmdir(layout.cache_dir)
