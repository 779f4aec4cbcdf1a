"""Adds files and whole directory trees to a backup, which pods may be changing meanwhile."""

from __future__ import annotations

import contextlib
import os
import stat
import tarfile
from collections.abc import Callable, Iterator
from typing import IO, Final

from argosy.deploy.lifecycle.backup import checksum, tar_members
from argosy.deploy.lifecycle.backup.errors import BackupError
from argosy.files import open_files

CHUNK_BYTES: Final = 1 << 20
MAX_DIRECTORY_DEPTH: Final = 500
"""The deepest directory nesting that is backed up. Each level takes a file descriptor and a stack frame."""


class BackupWriter:
    """Writes files and directory trees into a backup's tar archive. Its methods raise OSError if reading or writing
    fails.
    """

    def __init__(self, file: IO[bytes]) -> None:
        self._output = checksum.HashingWriter(file)
        self._linked: dict[tuple[int, int, int], str] = {}
        """The first name of each file that has several, by device, inode and change time (inodes are reused)."""

    def add_bytes(self, name: str, data: bytes) -> None:
        """Add a file with this content."""
        with self.open_member(name, len(data)) as file:
            file.write(data)

    @contextlib.contextmanager
    def open_member(self, name: str, size_bytes: int) -> Iterator[checksum.HashingWriter]:
        """Add a file of `size_bytes` to the backup, and yield a writer to which the caller must write exactly that
        many bytes.
        """
        member = tarfile.TarInfo(name)
        member.size, member.mode = size_bytes, 0o600
        self._output.write(tar_members.encode_header(member))
        start = self._output.size_bytes
        yield self._output
        if self._output.size_bytes != start + size_bytes:
            raise BackupError(f"{name}: got {self._output.size_bytes - start} bytes, expected {size_bytes}")
        self._output.pad_block()

    def add_file(self, name: str, path: str) -> None:
        """Add one of the cluster's own files, or the file that a symlink there leads to."""
        with open_files.open_descriptor(path, os.O_PATH) as handle:
            status = os.fstat(handle)
            self._add_content(tar_members.build_tar_info(name, status, {}), handle, status.st_size)

    def add_empty_directory(self, name: str, path: str) -> None:
        """Add a directory without its entries."""
        with open_files.open_descriptor(path, open_files.PATH_ONLY_FLAGS | os.O_DIRECTORY) as handle:
            self._add_entry(name, handle, os.fstat(handle))

    def add_tree(self, name: str, folder: str, is_skipped: Callable[[str], bool] = lambda _: False) -> None:
        """Add the directory `folder` and everything below it to the backup archive, under the path `name`.

        Sockets and other file systems are left out, as is each archive path for which `is_skipped` returns True.
        """
        with open_files.open_descriptor(folder, os.O_PATH | os.O_DIRECTORY) as handle:
            self._add_directory(name, handle, os.fstat(handle), is_skipped)

    def finish(self) -> None:
        """End the archive with its checksum."""
        self._output.finish()

    def _add_directory(
        self, name: str, handle: int, status: os.stat_result, is_skipped: Callable[[str], bool]
    ) -> None:
        if name.count("/") > MAX_DIRECTORY_DEPTH:
            raise BackupError(
                f"{name[:200]}…: directories are nested more than {MAX_DIRECTORY_DEPTH} deep; remove them first"
            )
        self._add_entry(name, handle, status)
        for entry, inner, found in open_files.iter_entries(handle):
            if is_skipped(f"{name}/{entry}") or stat.S_ISSOCK(found.st_mode):
                continue
            if not stat.S_ISDIR(found.st_mode):
                self._add_entry(f"{name}/{entry}", inner, found)
            elif found.st_dev == status.st_dev:
                self._add_directory(f"{name}/{entry}", inner, found, is_skipped)

    def _add_entry(self, name: str, handle: int, status: os.stat_result) -> None:
        member = tar_members.build_tar_info(name, status, open_files.extended_attributes(handle))
        first = name
        if status.st_nlink > 1 and not member.isdir():
            first = self._linked.setdefault((status.st_dev, status.st_ino, status.st_ctime_ns), name)
        if first != name:
            member.type, member.linkname = tarfile.LNKTYPE, first
        elif member.issym():
            member.linkname = os.readlink("", dir_fd=handle)
        if member.isreg():
            self._add_content(member, handle, status.st_size)
        else:
            self._output.write(tar_members.encode_header(member))

    def _add_content(self, member: tarfile.TarInfo, handle: int, size_bytes: int) -> None:
        """Write the tar header and exactly `size_bytes` of content for the regular file that is open as `handle`.

        A pod may be changing the file meanwhile. If it has grown, the rest is cut off. If it has shrunk, it is padded
        with zeros.
        """
        member.size = size_bytes
        with open_files.open_descriptor(open_files.proc_fd_path(handle), os.O_RDONLY) as source:
            ranges = list(open_files.data_ranges(source, size_bytes))
            is_sparse = sum(end - start for start, end in ranges) < size_bytes
            self._output.write(
                tar_members.encode_sparse_header(member, ranges) if is_sparse else tar_members.encode_header(member)
            )
            for start, end in ranges:
                while start < end:
                    wanted_bytes = min(CHUNK_BYTES, end - start)
                    data = os.pread(source, wanted_bytes, start) or bytes(wanted_bytes)
                    self._output.write(data)
                    start += len(data)
        self._output.pad_block()
