"""Logging for every process: a constant message and key=value pairs, one line each.

    log = logs.get("etcd.raft")
    log.info("became leader", term=3)

Lines go to stderr, or with a file name to a file that rotates at 10 MiB, three kept. Logging never fails:
lines that a full disk rejects are dropped, and the log says how many once it can be written again.
"""

from __future__ import annotations

import contextlib
import functools
import json
import logging
import os
import sys
import threading
from types import TracebackType

from argosy.errors import is_disk_full, message_of
from argosy.log_rotation import shift_older

MAX_FILE_BYTES = 10 << 20
KEPT_FILES = 3


class Log:
    """A named logger whose records carry key=value pairs."""

    def __init__(self, name: str) -> None:
        self._name = name

    @functools.cached_property
    def _logger(self) -> logging.Logger:
        """Not before it is used: `setup` writes to every logger that there is, and a forked process would have to
        copy the pages of hundreds that only others use."""
        return logging.getLogger(self._name)

    def is_debugging(self) -> bool:
        """For lines whose pairs take time to work out."""
        return self._logger.isEnabledFor(logging.DEBUG)

    def debug(self, message: str, **pairs: object) -> None:
        self._write(logging.DEBUG, message, pairs)

    def info(self, message: str, **pairs: object) -> None:
        self._write(logging.INFO, message, pairs)

    def warning(self, message: str, **pairs: object) -> None:
        self._write(logging.WARNING, message, pairs)

    def error(self, message: str, **pairs: object) -> None:
        self._write(logging.ERROR, message, pairs)

    def exception(self, message: str, **pairs: object) -> None:
        """Like `error`, with the traceback of the exception being handled."""
        self._write(logging.ERROR, message, pairs, traceback=True)

    def failure(self, message: str, error: BaseException, **pairs: object) -> None:
        """Log an exception with its message and traceback, whether or not it is being handled."""
        self._write(logging.ERROR, message, {**pairs, "error": error}, traceback=error)

    def _write(
        self, level: int, message: str, pairs: dict[str, object], traceback: bool | BaseException = False
    ) -> None:
        if self._logger.isEnabledFor(level):
            tail = "".join(f" {key}={_format_value(value)}" for key, value in pairs.items())
            self._logger.log(level, "%s%s", message, tail, exc_info=traceback)


class _LogFile(logging.Handler):
    """A rotating log file that outlasts a full disk.

    The standard library's handler raises if it cannot create its file, and prints a traceback for every lost line.
    """

    def __init__(self, path: str) -> None:
        """Open the file. Raises OSError for any reason other than a full disk."""
        super().__init__()
        self._path = os.path.abspath(path)
        self._fd: int | None = None
        self._lost = 0
        try:
            self._open()
        except OSError as error:
            if not is_disk_full(error):
                raise

    def emit(self, record: logging.LogRecord) -> None:
        try:
            text = self.format(record) + "\n"
            if self._lost:
                notice = f"log lines were lost because the file could not be written count={self._lost}"
                lost = logging.LogRecord("logs", logging.WARNING, "", 0, notice, None, None)
                text = f"\n{self.format(lost)}\n{text}"  # The last line before the gap may be incomplete.
            data = text.encode(errors="backslashreplace")
            self._lost = 0 if self._append(data) == len(data) else self._lost + 1
        except OSError:
            self._lost += 1
        except Exception:
            self.handleError(record)

    def close(self) -> None:
        self._close_file()
        super().close()

    def _append(self, data: bytes) -> int:
        size_bytes = os.fstat(self._open()).st_size
        if size_bytes and size_bytes + len(data) > MAX_FILE_BYTES:
            self._close_file()
            shift_older(self._path, KEPT_FILES)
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


def get(name: str) -> Log:
    return Log(name)


def setup(level: str = "info", file: str = "") -> None:
    """Configure the root logger of a process; called once, by its entry point."""
    handler: logging.Handler
    if file:
        handler = _LogFile(file)
        sys.excepthook, threading.excepthook = _log_crash, _log_thread_crash
    else:
        handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(logging.Formatter("%(asctime)s %(levelname).1s %(name)s: %(message)s"))
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(level.upper())


def _log_crash(kind: type[BaseException], error: BaseException, traceback: TracebackType | None) -> None:
    """Write the exception that ends the process to its log file as well as to stderr."""
    get("process").failure("the process failed", error)
    sys.__excepthook__(kind, error, traceback)


def _log_thread_crash(crash: threading.ExceptHookArgs) -> None:
    if isinstance(crash.exc_value, Exception):
        get("process").failure("a thread failed", crash.exc_value, thread=crash.thread.name if crash.thread else "")


def _format_value(value: object) -> str:
    text = message_of(value) if isinstance(value, BaseException) else str(value)
    if not text or any(char in text for char in ' "=\n\r\t'):
        return json.dumps(text)
    return text
