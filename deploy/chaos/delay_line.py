"""A pure queue that simulates a slow link: frames leave in order, each after its delay."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from typing import Final

from argosy.host import Rng

MAX_QUEUED_BYTES: Final = 32 << 20
"""The most bytes in flight per direction. Further frames are dropped, as on a link with full buffers."""


class DelayLine:
    """One direction of a link. Times are in seconds on the caller's clock."""

    def __init__(self, delay_s: float, jitter_s: float, rng: Rng, max_bytes: int = MAX_QUEUED_BYTES) -> None:
        self._delay_s = delay_s
        self._jitter_s = jitter_s
        self._rng = rng
        self._max_bytes = max_bytes
        self._frames: deque[tuple[float, bytes]] = deque()
        self._last_s = 0.0
        self.queued_bytes = 0
        self.dropped_frames = 0

    def push(self, frame: bytes, now_s: float) -> None:
        """Queue a network frame that arrived at `now_s`, to be released after this link's delay plus random jitter.

        A frame never overtakes an earlier one. It is dropped if the queue is full.
        """
        if self.queued_bytes + len(frame) > self._max_bytes:
            self.dropped_frames += 1
            return
        delay_s = self._delay_s + self._jitter_s * (2 * self._rng.random() - 1)
        self._last_s = max(self._last_s, now_s + max(0.0, delay_s))
        self._frames.append((self._last_s, frame))
        self.queued_bytes += len(frame)

    def pop_ready_frames(self, now_s: float) -> Iterator[bytes]:
        """Remove and yield the frames whose delay has elapsed."""
        while self._frames and self._frames[0][0] <= now_s:
            _, frame = self._frames.popleft()
            self.queued_bytes -= len(frame)
            yield frame

    def next_release_s(self) -> float | None:
        """Return when the next frame is due, or None if the queue is empty."""
        return self._frames[0][0] if self._frames else None
