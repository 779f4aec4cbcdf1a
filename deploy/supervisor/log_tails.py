"""Tails container logs on the nodes' disks for a recording.

Files are kept open so that a container's last output can be read after its pod's directory is deleted. Symlinks are
not followed, because a pod can write to its node's log directory.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from argosy.recording.file import Line

MOST_BYTES: Final = 128 << 10
"""The most bytes read from one log per poll. Earlier output is skipped."""
MOST_OPEN: Final = 256
SETTLED_S: Final = 1.0
"""The age after which any further change to a directory is sure to change its mtime."""
_LOG: Final = re.compile(r".*/([^_/]+)_([^_/]+)_([^_/]+)/([^/]+)/(\d+)\.log")
"""NAMESPACE_POD_UID/CONTAINER/RESTART.log"""

Entries = list[tuple[str, int, bool]]
"""A directory listing: each entry's path, inode, and whether it is a directory."""


@dataclass
class _Tail:
    whose: Line
    offset_bytes: int = 0
    fd: int | None = None


class LogTails:
    def __init__(self) -> None:
        self._tails: dict[tuple[str, int], _Tail] = {}
        """The tails by path and inode, so that a rotated log counts as a new one."""
        self._listings: dict[str, tuple[float, Entries]] = {}
        self._open = 0
        self._read_s: float | None = None

    def read(self, folders: Iterable[str], now_s: float) -> Iterator[Line]:
        """Yield `output` lines for new data in the nodes' `var/log/pods`, and a `gap` where data was skipped."""
        known, self._listings = self._listings, {}
        found = {log: None for folder in folders for log in self._logs(folder, 2, known, now_s)}
        for path, inode in found:
            if (path, inode) not in self._tails and (match := _LOG.fullmatch(path)):
                namespace, pod, uid, container, restart = match.groups()
                whose = {"pod": f"{namespace}/{pod}", "uid": uid, "container": container, "restart": int(restart)}
                self._tails[path, inode] = _Tail(whose)
        for log, tail in list(self._tails.items()):
            is_there = log in found
            if tail.fd is None and is_there:
                tail.fd = _open(log[0])
                self._open += tail.fd is not None
            yield from self._news(tail, now_s)
            if not is_there or self._open > MOST_OPEN:
                self._close(tail)
            if not is_there:
                del self._tails[log]
        self._read_s = now_s

    def close(self) -> None:
        for tail in self._tails.values():
            self._close(tail)
        self._tails, self._listings, self._read_s = {}, {}, None

    def _close(self, tail: _Tail) -> None:
        if tail.fd is not None:
            os.close(tail.fd)
            tail.fd = None
            self._open -= 1

    def _logs(
        self, folder: str, depth: int, known: dict[str, tuple[float, Entries]], now_s: float
    ) -> Iterator[tuple[str, int]]:
        try:
            changed_s = os.stat(folder).st_mtime
            listed_s, entries = known.get(folder, (None, []))
            if listed_s != changed_s:
                with os.scandir(folder) as listed:
                    entries = [(item.path, item.inode(), item.is_dir(follow_symlinks=False)) for item in listed]
        except OSError:
            return
        if now_s - changed_s > SETTLED_S:
            self._listings[folder] = changed_s, entries
        for path, inode, is_folder in entries:
            if is_folder and depth:
                yield from self._logs(path, depth - 1, known, now_s)
            elif not is_folder and not depth:
                yield path, inode

    def _news(self, tail: _Tail, now_s: float) -> Iterator[Line]:
        if tail.fd is None or (size_bytes := os.fstat(tail.fd).st_size) <= tail.offset_bytes:
            return
        start = max(tail.offset_bytes, size_bytes - MOST_BYTES)
        data = os.pread(tail.fd, size_bytes - start, start)
        first = data.find(b"\n") + 1 if start > tail.offset_bytes else 0
        if start > tail.offset_bytes and self._read_s is not None:
            whose = f"container {tail.whose['container']} of pod {tail.whose['pod']}"
            text = f"{start + first - tail.offset_bytes} bytes are missing from the log of {whose}: it grew too fast"
            yield {"type": "gap", "t": now_s, "since": self._read_s, "what": "logs", "text": text}
        end = data.rfind(b"\n") + 1
        tail.offset_bytes = start + end
        if end > first:
            yield {"type": "output", "t": now_s, **tail.whose, "text": data[first:end].decode(errors="replace")}


def _open(path: str) -> int | None:
    try:
        if stat.S_ISREG(os.lstat(path).st_mode):
            return os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        pass
    return None
