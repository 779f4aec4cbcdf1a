"""Merges the parts in a recording's directory into the recording's lines, all at once or as they arrive."""

from __future__ import annotations

import bisect
import heapq
import math
from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Final

from argosy.host import Clock, RealClock
from argosy.recording import container_logs, editor, folder, revisions
from argosy.recording.editor import Editor
from argosy.recording.file_format import VERSION, Line, RecordingError, check_first
from argosy.recording.folder import Settings
from argosy.recording.part import FLUSH_S
from argosy.recording.revisions import Revisions
from argosy.recording.segments import Segments

SETTLE_S: Final = FLUSH_S + 0.2
"""How long a new line is held back so that related lines from other processes, such as the author of a change, can
arrive.
"""
_TIME: Final = itemgetter("t")
_WHAT: Final = {folder.LOGS: "logs", folder.MACHINE: "processes"}


class _Merge:
    """Merges all parts in time order."""

    def __init__(self, path: str, settings: Settings | None = None) -> None:
        """Open the recording. Raises RecordingError or OSError if it is missing or unreadable."""
        found = settings or folder.settings(path)
        if found is None:
            raise RecordingError(f"{path} contains no recording")
        check_first(path, {"type": "recording", "version": found.version})
        self.settings: Settings = found
        self.begun_s: float | None = None
        """The time of the oldest retained state of the objects. It is None until the first lines are taken."""
        self._segments = Segments(path, found.begun_s)
        self._revisions = Revisions()
        self._others: list[Line] = []
        self._heard_s: dict[str, float] = {}
        """When each part last wrote."""
        self._logged_s: dict[tuple[str, str, int], float] = {}
        """The time of each container log's last line."""
        self._repeated_s: dict[tuple[str, str, int], float] = {}
        """A copy of `_logged_s` from the supervisor's last restart, after which it reads the logs' tails again."""
        self._standing: dict[tuple[str, str], Line] = {}
        """The last line of each process and fault. Every segment repeats these, so duplicates are dropped."""

    def take(self, until_s: float, further: Iterable[Line] = ()) -> Iterator[Line]:
        """Return the new lines up to `until_s`, merged with `further`. Raises OSError if reading fails."""
        for part, line in self._segments.read():
            self._add(part, line)
        objects = self._revisions.take(until_s)
        self.begun_s = self._revisions.begun_s
        if self.begun_s is None:
            if until_s < math.inf:
                return iter(())
            self.begun_s = self.settings.begun_s
        self._others += further
        self._others.sort(key=_TIME)
        due = bisect.bisect(self._others, until_s, key=_TIME)
        others, self._others = self._others[:due], self._others[due:]
        return heapq.merge(objects, filter(self._is_news, others), key=_TIME)

    def _add(self, part: str, line: Line) -> None:
        if line["type"] == "segment" and part not in _WHAT:
            self._revisions.begin_segment(part, continues=line["continues"])
        elif line["type"] == "segment":
            if not line["continues"]:
                self._resume(part, line)
        elif line["type"] in revisions.TYPES:
            self._revisions.add(part, line)
        elif line["type"] == "output":
            whose = line["uid"], line["container"], line["restart"]
            for log in container_logs.lines(line):
                if log["t"] > self._repeated_s.get(whose, 0.0):
                    self._others.append(log)
                    self._logged_s[whose] = log["t"]
        else:
            self._others.append(line)
        self._heard_s[part] = line.get("t") or self._heard_s[part]

    def _resume(self, part: str, segment: Line) -> None:
        """Handle a break in one of the supervisor's parts, adding a `gap` line if something was lost."""
        if segment["lost"] or segment["failed"]:
            cause = (
                ("they were deleted to stay within the size limit")
                if segment["lost"]
                else "they could not be written"
            )
            text = f"{_WHAT[part]} are missing: {cause}"
        elif part == folder.MACHINE and part in self._heard_s:
            text = "the supervisor was not running, so processes, faults and some logs are missing for this period"
        else:
            self._repeated_s = dict(self._logged_s)
            return
        since_s = self._heard_s.get(part, self.settings.begun_s)
        self._others.append({"type": "gap", "t": segment["t"], "since": since_s, "what": _WHAT[part], "text": text})

    def _is_news(self, line: Line) -> bool:
        if line["type"] not in ("process", "fault") or line["state"] == "struck":
            return True
        name, said = (line["type"], line.get("name") or line["id"]), {**line, "t": 0}
        is_news = self._standing.get(name) != said
        self._standing[name] = said
        return is_news

    def first(self, t: float, title: str = "") -> Line:
        return {"type": "recording", "t": t, "version": VERSION, "cluster": self.settings.cluster, "title": title}


class Follower:
    """Follows a directory's current recording. A recording that starts later needs a new follower."""

    def __init__(self, path: str, clock: Clock | None = None) -> None:
        """Open the recording. Raises RecordingError or OSError if it is missing or unreadable."""
        self._path = path
        self._clock = clock or RealClock()
        self._merge = _Merge(path)
        self._editor: Editor | None = None
        self.has_ended = False

    def read(self) -> list[Line]:
        """Return the lines added since the last call, with `end` last once recording stops. May raise OSError."""
        if self.has_ended:
            return []
        now_s, found = self._clock.now(), folder.settings(self._path)
        is_replaced = found is None or found.begun_s != self._merge.settings.begun_s
        ended_s = None if found is None else found.ended_s
        self.has_ended = is_replaced or (ended_s is not None and ended_s < now_s - SETTLE_S)
        merged = iter(()) if is_replaced else self._merge.take(math.inf if self.has_ended else now_s - SETTLE_S)
        lines = []
        if self._editor is None:
            if self._merge.begun_s is None:
                return []
            self._editor = Editor(self._merge.begun_s)
            lines.append(self._merge.first(self._editor.last_s))
            merged = editor.cut(merged, self._merge.begun_s)
        lines += self._editor.edit(merged)
        return lines + list(
            self._editor.edit(_ending(None if is_replaced else found, now_s) if self.has_ended else ())
        )


def whole(
    path: str, settings: Settings | None = None, since_s: float = 0.0, title: str = "", further: Iterable[Line] = ()
) -> Iterator[Line]:
    """Yield the whole recording in a directory, with the `further` lines merged in by time.

    The result starts no earlier than `since_s`, with the state at that moment. It has an `end` line only if
    `settings` (by default the directory's) have an end time, because otherwise the writers may not have finished.
    Raises RecordingError or OSError if the recording is missing or unreadable.
    """
    merge = _Merge(path, settings)
    merged = merge.take(math.inf, further)
    assert merge.begun_s is not None
    begun_s = max(merge.begun_s, since_s)
    edits = Editor(begun_s)
    yield merge.first(edits.last_s, title)
    yield from edits.edit(editor.cut(merged, begun_s))
    if merge.settings.ended_s is not None:
        yield from edits.edit(_ending(merge.settings, merge.settings.ended_s))


def _ending(settings: Settings | None, now_s: float) -> Iterator[Line]:
    ended_s = (settings and settings.ended_s) or now_s
    if settings is not None and settings.missing_s is not None:
        yield revisions.gap(max(settings.missing_s, settings.begun_s), ended_s)
    yield {"type": "end", "t": ended_s}
