"""Holds the timeline data that the UI server sends to browsers, in parts: one for a file, or a growing list for a
live cluster.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable
from typing import Final

import msgspec

from argosy.base.errors import UserError
from argosy.host import Clock
from argosy.objects.types import JsonObject
from argosy.recording import file
from argosy.recording.editor import note_standing
from argosy.recording.file import Line
from argosy.recording.follower import SETTLE_S
from argosy.recording.history import resolved
from argosy.ui.story.story import Story

PAUSE_S: Final = 0.25
REST_FACTOR: Final = 3
"""The minimum ratio of idle time to work time, so that a large cluster is polled less often."""
MAX_BYTES: Final = 16 << 20
"""The size limit of all timeline parts after the first. Above it, the timeline restarts from the current state and
browsers reload.
"""


class Feed:
    """A thread-safe list of the timeline parts that browsers fetch."""

    def __init__(self) -> None:
        self._news = threading.Condition()
        self._parts: list[bytes] = []
        self._first = 0
        """The number of the first part that is kept."""
        self._trouble = ""

    @classmethod
    def of(cls, lines: Iterable[Line]) -> Feed:
        """Build the feed of a finished recording. Reading `lines` may raise RecordingError or OSError."""
        feed = cls()
        feed._add(Story().tell(resolved(lines)))
        return feed

    def parts(self, start: int, timeout_s: float) -> JsonObject:
        """Return the timeline parts from number `start` on, waiting up to `timeout_s` for one. If the result's "anew"
        key is true, the browser must reload.
        """
        with self._news:
            self._news.wait_for(lambda: self._trouble or self._first + len(self._parts) > start, timeout_s)
            anew = 0 < start <= self._first
            parts = [] if anew else [msgspec.Raw(part) for part in self._parts[max(0, start - self._first) :]]
            return {"parts": parts, "next": self._first + len(self._parts), "anew": anew, "trouble": self._trouble}

    def follow(self, read: Callable[[], list[Line]], clock: Clock, stop: threading.Event) -> None:
        """Poll `read` for new lines until `stop` is set or the recording ends, then report why to browsers."""
        trouble = "argosy ui has stopped following the cluster. See its terminal for the reason."
        try:
            self._follow(read, clock, stop)
            trouble = "The cluster or its recording was stopped. You can still browse what happened before that."
        except (OSError, UserError) as error:
            trouble = f"Cannot read the cluster's recording: {error}"
        finally:
            with self._news:
                self._trouble = trouble
                self._news.notify_all()

    def _follow(self, read: Callable[[], list[Line]], clock: Clock, stop: threading.Event) -> None:
        story, size, pause_s = Story(is_live=True), 0, 0.0
        standing: dict[tuple[str, str], Line] = {}
        objects: dict[str, JsonObject] = {}
        while not stop.wait(pause_s):
            began_s = clock.monotonic()
            lines = list(resolved(read(), objects))
            has_ended, now_s = any(line["type"] == "end" for line in lines), clock.now() - SETTLE_S
            for line in lines:
                if line["type"] == "recording":
                    standing["recording", ""] = line
                note_standing(standing, line)
            if size > MAX_BYTES:
                story, size = Story(is_live=True), 0
                self._add(story.tell({**line, "t": now_s} for line in standing.values()), is_first=True)
            elif standing:
                size += self._add(story.tell(lines, now_s))
            if has_ended:
                return
            pause_s = max(PAUSE_S, REST_FACTOR * (clock.monotonic() - began_s))

    def _add(self, part: JsonObject, *, is_first: bool = False) -> int:
        """Append a part and return the bytes that count towards `MAX_BYTES`."""
        encoded = file.encode(part)
        with self._news:
            if is_first:
                self._first, self._parts = self._first + len(self._parts), []
            self._parts.append(encoded)
            self._news.notify_all()
            return len(encoded) if len(self._parts) > 1 else 0
