"""Writes a process's log to a file that rotates by size, and that a full disk cannot break.

Rotation keeps only the last MiB if a copy of the file does not fit on the disk.
"""

import contextlib
import logging
import os

from argosy._base.errors import is_disk_full
from argosy._base.files.log_rotation import MAX_ROTATED_LOGS, shift_rotated_logs

MAX_FILE_BYTES = 10 << 20
KEPT_FILES = MAX_ROTATED_LOGS


class RotatingLogHandler(logging.Handler):
    """A handler for a rotating log file that keeps working after the disk has been full.
    The standard library's handler raises if it cannot create its file, and prints a traceback for every lost line.
    """

    def __init__(self, path: str) -> None:
        """Open the file. Raises OSError for any reason other than a full disk."""
        super().__init__()
        self._path = os.path.abspath(path)
        self._fd: int | None = None
        self._lost_lines = 0
        try:
            self._open()
        except OSError as error:
            if not is_disk_full(error):
                raise

    def emit(self, record: logging.LogRecord) -> None:
        """Append a record to the log file. Lines that cannot be written are counted, and the next write reports
        them.
        """
        try:
            text = self.format(record) + "\n"
            if self._lost_lines:
                notice = f"log lines were lost because the file could not be written count={self._lost_lines}"
                lost = logging.LogRecord("logs", logging.WARNING, "", 0, notice, None, None)
                text = f"\n{self.format(lost)}\n{text}"  # The last line before the gap may be incomplete.
            data = text.encode(errors="backslashreplace")
            self._lost_lines = 0 if self._append(data) == len(data) else self._lost_lines + 1
        except OSError:
            self._lost_lines += 1
        except Exception:
            self.handleError(record)

    def close(self) -> None:
        self._close_file()
        super().close()

    def _append(self, data: bytes) -> int:
        size_bytes = os.fstat(self._open()).st_size
        if size_bytes and size_bytes + len(data) > MAX_FILE_BYTES:
            self._close_file()
            shift_rotated_logs(self._path, KEPT_FILES)
            with contextlib.suppress(FileNotFoundError):
                os.rename(self._path, f"{self._path}.1")
        return os.write(self._open(), data)

    def _open(self) -> int:
        if self._fd is None:
            self._fd = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o666)
        return self._fd

    def _close_file(self) -> None:
        fd, self._fd = self._fd, None
        if fd is not None:
            os.close(fd)
