"""Reads a process's log across its rotations, and says where lines may have been lost.

`log_file` rotates a log by renaming it, and `argosy._base.files.log_rotation` by copying and emptying it. In both
cases `PATH.1` is the newest rotated file, and every rotation renumbers the others. A reader therefore recognizes its
own file by the inode, and a copy of it by the bytes that it has read last.
"""

import contextlib
import os
from collections.abc import Iterator
from typing import Final, NamedTuple

from argosy._base.files.log_rotation import MAX_ROTATED_LOGS

POSSIBLE_LOSS_NOTICE: Final = b"[log lines may be missing here: older files of this log were rotated away]\n"
"""The files have no serial numbers, so a reader whose own file is gone cannot tell whether the next one is too."""
CHUNK_BYTES: Final = 256 << 10
MARK_BYTES: Final = 4 << 10


class _File(NamedTuple):
    fd: int
    status: os.stat_result

    @property
    def version(self) -> tuple[int, int]:
        """What identifies a rotated file that is not held open, and whose inode can therefore be reused."""
        return self.status.st_ino, self.status.st_mtime_ns


class LogReader:
    """An open log, which begins at the start of its current file. All methods block on the disk, or raise OSError."""

    def __init__(self, path: str) -> None:
        self._path = path
        self._fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
        self._offset = 0
        self._mark = b""
        """The last bytes before the offset."""
        self._written_ns = os.fstat(self._fd).st_mtime_ns
        """When the file was last written, as of the last read. Files with later lines are no older than this."""
        self._notice = b""
        with self._open_rotated() as rotated:
            self._previous = rotated[-1].version if rotated else None
            """The rotated file before this one. It shows a rotation while there is no mark yet."""

    def seek_oldest(self) -> None:
        """Begin with the oldest rotated file instead."""
        with self._open_rotated() as rotated:
            self._switch(rotated, 0, may_lack_lines=len(rotated) == MAX_ROTATED_LOGS)

    def seek_tail(self, lines: int) -> None:
        """Begin with the last lines of the current file instead."""
        start = end = os.fstat(self._fd).st_size
        end -= 1  # The last byte belongs to the last line, whether or not it is a line break.
        while lines and end > 0:
            begin = max(0, end - CHUNK_BYTES)
            data = os.pread(self._fd, end - begin, begin)
            index = len(data)
            while lines and (index := data.rfind(b"\n", 0, index)) >= 0:
                start, lines = begin + index + 1, lines - 1
            end = begin
        self._offset = 0 if lines else start
        size = min(self._offset, MARK_BYTES)
        self._mark = os.pread(self._fd, size, self._offset - size)

    def read(self) -> bytes:
        """Return the next bytes or the notice, or empty bytes if there is nothing new. Only long lines are split."""
        for _ in range(MAX_ROTATED_LOGS + 2):
            if not self._mark:
                self._find_first_file()
            if self._notice:
                notice, self._notice = self._notice, b""
                return notice
            # The writer finishes a file before it renames it, so one that is read after this check is complete.
            is_complete = self._is_replaced()
            written_ns = os.fstat(self._fd).st_mtime_ns
            data = os.pread(self._fd, len(self._mark) + CHUNK_BYTES, self._offset - len(self._mark))
            if not data.startswith(self._mark):
                self._find_copy()
            elif new := data[len(self._mark) :]:
                if len(new) == CHUNK_BYTES and b"\n" in new:
                    new = new[: new.rindex(b"\n") + 1]
                self._offset, self._written_ns = self._offset + len(new), written_ns
                self._mark = (self._mark + new[-MARK_BYTES:])[-MARK_BYTES:]
                return new
            elif is_complete:
                self._find_next_file()
            else:
                break
        return b""

    def close(self) -> None:
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1

    def _is_replaced(self) -> bool:
        try:
            return not os.path.samestat(os.stat(self._path), os.fstat(self._fd))
        except FileNotFoundError:
            return False  # The next line creates the new file.

    def _find_first_file(self) -> None:
        """Go back to the rotated files if the current one was copied and emptied before any of it was read."""
        with self._open_rotated() as rotated:
            versions = [each.version for each in rotated]
            # A rename between these two steps is harmless, because the reader then only reopens its own file.
            if not rotated or versions[-1] == self._previous or self._is_replaced():
                return
            if self._previous in versions:
                self._switch(rotated, versions.index(self._previous) + 1)
            else:
                self._switch(rotated, 0, may_lack_lines=len(rotated) == MAX_ROTATED_LOGS)

    def _find_copy(self) -> None:
        """Continue in the copy of a file that was emptied."""
        with self._open_rotated() as rotated:
            later = self._list_later(rotated)
            for each in later:
                if os.pread(each.fd, len(self._mark), self._offset - len(self._mark)) == self._mark:
                    os.dup2(each.fd, self._fd, inheritable=False)
                    return
            self._switch(rotated, len(rotated) - len(later), may_lack_lines=True)

    def _find_next_file(self) -> None:
        own = os.fstat(self._fd)
        with self._open_rotated() as rotated:
            for index, each in enumerate(rotated):
                if os.path.samestat(each.status, own):
                    self._switch(rotated, index + 1)
                    return
            later = self._list_later(rotated)
            self._switch(rotated, len(rotated) - len(later), may_lack_lines=bool(later))

    def _list_later(self, rotated: list[_File]) -> list[_File]:
        return [each for each in rotated if each.status.st_mtime_ns >= self._written_ns]

    def _switch(self, rotated: list[_File], index: int, *, may_lack_lines: bool = False) -> None:
        """Continue at the start of a rotated file, or of the current one if the index is past them."""
        try:
            fd = os.dup(rotated[index].fd) if index < len(rotated) else os.open(self._path, os.O_RDONLY)
        except FileNotFoundError:
            return  # It is being rotated again, so the next read finds it among the rotated files.
        os.close(self._fd)
        if may_lack_lines:
            is_in_line = bool(self._mark) and not self._mark.endswith(b"\n")
            self._notice = (b"\n" if is_in_line else b"") + POSSIBLE_LOSS_NOTICE
        self._fd, self._offset, self._mark = fd, 0, b""
        self._previous = rotated[index - 1].version if index else None

    @contextlib.contextmanager
    def _open_rotated(self) -> Iterator[list[_File]]:
        """Open the rotated files, and yield them with the oldest first."""
        with contextlib.ExitStack() as stack:
            found: dict[int, _File] = {}
            # A rotation moves files in the direction of this loop, so it can show one twice, but hides none.
            for number in range(1, MAX_ROTATED_LOGS + 1):
                # A pod can put links and pipes among its node's logs.
                with contextlib.suppress(OSError):
                    fd = os.open(f"{self._path}.{number}", os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
                    stack.callback(os.close, fd)
                    status = os.fstat(fd)
                    found.setdefault(status.st_ino, _File(fd, status))
            yield list(reversed(found.values()))
