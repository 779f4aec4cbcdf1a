"""The file that `argosy backup` writes: a tar archive, so that `tar` can list it and extract single files.

Its first member says what it is, and its last holds the checksum of everything else. It contains keys, so only its
owner may read it. See docs/internals/upgrading.md for the formats.
"""

from __future__ import annotations

import contextlib
import io
import tarfile
from collections.abc import Callable, Iterator
from importlib.metadata import version
from typing import Final

import msgspec

from argosy.deploy.lifecycle.backup import checksum, partial_file, tar_members
from argosy.deploy.lifecycle.backup.checksum import END as END
from argosy.deploy.lifecycle.backup.errors import BackupError as BackupError
from argosy.deploy.lifecycle.backup.extraction import Extraction
from argosy.deploy.lifecycle.backup.writer import Writer as Writer

FORMAT: Final = 2
ABOUT: Final = "backup.json"
CONFIGURATION: Final = "cluster.json"
STORE: Final = "store.db"
"""The etcd snapshot, as `etcdctl snapshot save` would write it."""


class About(msgspec.Struct):
    """The metadata in the first tar member of a backup: its format, Argosy release and cluster."""

    format: int
    release: str
    cluster: str
    with_disks: bool


def own_release() -> str:
    return version("argosy")


@contextlib.contextmanager
def create(path: str, about: About) -> Iterator[Writer]:
    """Write a backup, which appears at `path` only when it is complete and on disk. Raises BackupError, OSError."""
    with partial_file.creating(path) as file:
        writer = Writer(file)
        writer.add(ABOUT, msgspec.json.encode(about))
        yield writer
        writer.finish()


class Reader:
    """A backup that has been verified: it is complete and undamaged, and this release knows its format."""

    def __init__(self, path: str) -> None:
        """Open and verify a backup. Raises BackupError, OSError."""
        self.path = path
        self._file = open(path, "rb")  # noqa: SIM115  # see `close`
        try:
            self.digest, has_checksum = checksum.verify(self._file, path)
            self._tar = tarfile.open(fileobj=self._file, mode="r:", encoding=tar_members.ENCODING)  # noqa: SIM115
            self.about = self._read_about()
            self._members = {item.name: item for item in self._tar.getmembers()}
            if END not in self._members or (self._members[END].size and not has_checksum):
                raise BackupError(f"{path} is truncated or damaged; use another copy or an earlier backup")
        except msgspec.DecodeError as error:
            self.close()
            raise BackupError(f"{path}: {ABOUT} is damaged: {error}") from None
        except (tarfile.TarError, ValueError):
            self.close()
            raise BackupError(f"{path} is not a backup from `argosy backup`, or is damaged or truncated") from None
        except BaseException:
            self.close()
            raise

    def close(self) -> None:
        self._file.close()

    def read(self, name: str) -> bytes:
        """Return the content of one file. Raises BackupError if it is missing."""
        return self._read(self._regular_file(name))

    def extract(self, folder: str, is_wanted: Callable[[str], bool]) -> None:
        """Create the members whose names are wanted below `folder`. Raises BackupError, OSError."""
        Extraction(self._file, folder).extract(item for item in self._members.values() if is_wanted(item.name))

    def copy(self, name: str, path: str) -> None:
        """Copy one file's content to `path`. Raises BackupError, OSError."""
        Extraction(self._file, "").write_content(self._regular_file(name), path)

    def _read_about(self) -> About:
        first = self._tar.next()
        if first is None or first.name != ABOUT:
            raise BackupError(f"{self.path} is not a backup from `argosy backup`")
        about = msgspec.json.decode(self._read(first), type=About)
        if about.format > FORMAT:
            raise BackupError(
                f"{self.path} was made by Argosy {about.release}; this is {own_release()}, which does not know "
                "its format: restore it with that release or a newer one"
            )
        return about

    def _regular_file(self, name: str) -> tarfile.TarInfo:
        if name not in self._members or not self._members[name].isreg():
            raise BackupError(f"{self.path} has no {name}")
        return self._members[name]

    def _read(self, member: tarfile.TarInfo) -> bytes:
        return (self._tar.extractfile(member) or io.BytesIO()).read()
