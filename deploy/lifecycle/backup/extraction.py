"""Creates the members of a backup as files, with their holes, links, owners, modes, times and extended attributes.

A backup may come from anywhere. Every path is opened one component at a time without following symlinks, and no
existing file is opened for writing, so nothing outside the target directory can be reached.
"""

from __future__ import annotations

import contextlib
import os
import tarfile
from collections.abc import Iterable, Iterator
from typing import IO, Final

from argosy._base.files import open_files
from argosy.deploy.lifecycle.backup import tar_members
from argosy.deploy.lifecycle.backup.errors import BackupError
from argosy.deploy.lifecycle.backup.writer import CHUNK_BYTES

_FILE_TYPES: Final = {kind: mode for mode, kind in tar_members.TAR_TYPE_BY_MODE.items()}
_PORTABLE: Final = ("user.", "trusted.", "security.capability", "system.posix_acl_")
"""Extended attributes that must be restored. Others, such as SELinux labels, may mean nothing on this machine."""


class Extractor:
    """Extracts members of the open archive `source` into the directory `root`. Raises BackupError, OSError."""

    def __init__(self, source: IO[bytes], root: str) -> None:
        self._source, self._root = source, root

    def extract(self, members: Iterable[tarfile.TarInfo]) -> None:
        """Create the files, directories and links of these tar members under the target directory, with their
        attributes.
        """
        directories = []
        for member in members:
            with self._safe_path(member.name) as path:
                self._create(member, path)
                if member.isdir():
                    directories.append(member)
                elif not member.islnk():
                    _set_attributes(member, path)
        # Last, or new entries would change a directory's times and inherit its default ACL.
        for member in reversed(directories):
            with self._safe_path(member.name) as path:
                _set_attributes(member, path)

    def write_content(self, member: tarfile.TarInfo, path: str) -> None:
        """Create a new file at `path` with the content of the tar member. Only the file's owner can read it."""
        self._source.seek(member.offset_data)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600), "wb") as target:
            for start, end in tar_members.data_ranges(member):
                target.seek(start)
                for offset in range(start, end, CHUNK_BYTES):
                    target.write(self._source.read(min(CHUNK_BYTES, end - offset)))
            target.truncate(member.size)

    def _create(self, member: tarfile.TarInfo, path: str) -> None:
        if member.isreg():
            self.write_content(member, path)
        elif member.isdir():
            if os.path.islink(path) or not os.path.isdir(path):
                os.mkdir(path, 0o700)
        elif member.issym():
            os.symlink(member.linkname, path)
        elif member.islnk():
            with self._safe_path(member.linkname, reported=member.name) as first:
                os.link(first, path, follow_symlinks=False)
        elif member.isdev():
            os.mknod(path, _FILE_TYPES[member.type], os.makedev(member.devmajor, member.devminor))
        else:
            raise BackupError(f"{self._source.name}: {member.name!r} has the unsupported tar type {member.type!r}")

    @contextlib.contextmanager
    def _safe_path(self, name: str, reported: str = "") -> Iterator[str]:
        """Yield a path at which the tar member `name` can safely be created, after creating its parent directories.

        The path goes through a /proc descriptor of the parent directory, so it follows no symlink. Raises BackupError
        if `name` leads outside the target directory. Error messages show `reported` instead of `name` if it is set.
        """
        *parents, last = parts = name.split("/")
        outside = BackupError(f"{self._source.name}: {reported or name!r} points outside the cluster's directory")
        if not {"", ".", ".."}.isdisjoint(parts):
            raise outside
        directory = os.open(self._root, os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            for part in parents:
                if not os.access(part, os.F_OK, dir_fd=directory, follow_symlinks=False):
                    os.mkdir(part, 0o755, dir_fd=directory)
                inner = os.open(part, open_files.PATH_ONLY_FLAGS | os.O_DIRECTORY, dir_fd=directory)
                os.close(directory)
                directory = inner
            yield f"{open_files.proc_fd_path(directory)}/{last}"
        except NotADirectoryError:
            raise outside from None
        except OSError as error:
            raise OSError(error.errno, error.strerror, f"{self._root}/{reported or name}") from None
        finally:
            os.close(directory)


def _set_attributes(member: tarfile.TarInfo, path: str) -> None:
    """Give an extracted file the owner, extended attributes, mode and times of its tar member.

    The owner is set first, because changing it clears set-user-ID bits and capabilities.
    """
    if os.geteuid() == 0:
        os.chown(path, member.uid, member.gid, follow_symlinks=False)
    for name, value in tar_members.extended_attributes(member).items():
        try:
            os.setxattr(path, name, value, follow_symlinks=False)
        except OSError as error:
            if not name.startswith(_PORTABLE):
                continue
            raise OSError(error.errno, f"cannot set the extended attribute {name}: {error.strerror}") from None
    if not member.issym():
        os.chmod(path, member.mode)
    os.utime(path, ns=tar_members.times_ns(member), follow_symlinks=False)
