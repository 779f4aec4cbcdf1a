"""Takes events from the server's loop and writes them in a thread, many at once: nobody waits for a disk.

What finds no room, because the disk or whoever reads standard output is too slow, is dropped and counted.
"""

from __future__ import annotations

import threading
from collections import deque
from typing import Final

from argosy import logs
from argosy.control_plane.apiserver.access.audit.counters import Counters
from argosy.control_plane.apiserver.access.audit.files import Target

MAX_EVENTS: Final = 10_000
"""As upstream's buffer."""
MAX_BYTES: Final = 64 << 20
"""Events may hold whole lists of objects."""
WRITE_BYTES: Final = 1 << 20
GATHER_S: Final = 0.1
"""Between two looks at the queue, so that a busy server's thread seldom asks for the interpreter."""
log = logs.get("apiserver.access.audit.writer")


class Writer:
    def __init__(
        self, target: Target, counters: Counters, max_events: int = MAX_EVENTS, max_bytes: int = MAX_BYTES
    ) -> None:
        self._target, self._counters = target, counters
        self._max_events, self._max_bytes = max_events, max_bytes
        self._lines: deque[bytes] = deque()
        # Each is changed by one thread only, so that neither needs a lock.
        self._taken_bytes = 0
        self._written_bytes = 0
        self._there = threading.Event()
        self._ends = threading.Event()
        self._failing = False
        self._dropping = False
        # A daemon: one that hangs in a write must not keep the process from ending.
        self._thread = threading.Thread(target=self._run, name="audit-log", daemon=True)
        self._thread.start()

    def put(self, line: bytes) -> None:
        """Never waits and never fails. Only the loop's thread may call it."""
        self._counters.events += 1
        held_bytes = self._taken_bytes - self._written_bytes
        if len(self._lines) >= self._max_events or (held_bytes and held_bytes + len(line) > self._max_bytes):
            self._counters.failed("buffered", 1)
            if not self._dropping:
                self._dropping = True
                log.warning("the audit log does not keep up, events are dropped", waiting=len(self._lines))
            return
        self._dropping = False
        self._taken_bytes += len(line)
        self._lines.append(line)
        if not self._there.is_set():
            self._there.set()

    def close(self, timeout_s: float) -> None:
        """Write what is there and end; waits for it no longer than this."""
        self._ends.set()
        self._there.set()
        self._thread.join(timeout_s)
        if self._thread.is_alive():
            log.warning("the audit log's last events could not be written in time", waiting=len(self._lines))

    def _run(self) -> None:
        while True:
            self._there.wait()
            self._there.clear()
            ends = self._ends.is_set()
            while self._lines:
                self._write()
            if ends:
                self._target.close()
                return
            self._ends.wait(GATHER_S)

    def _write(self) -> None:
        batch: list[bytes] = []
        size_bytes = 0
        while self._lines and size_bytes < WRITE_BYTES:
            batch.append(self._lines.popleft())
            size_bytes += len(batch[-1])
        try:
            self._target.write(b"".join(batch))
        except Exception as error:  # Whatever failed, the thread must go on.
            self._counters.failed("log", len(batch))
            if not self._failing:
                log.error("the audit log cannot be written, events are lost", error=error)
            self._failing = True
        else:
            if self._failing:
                log.info("the audit log can be written again")
            self._failing = False
        self._written_bytes += size_bytes
