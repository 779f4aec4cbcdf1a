"""Keeps a reader's position in a container's log, so that another request continues exactly there. Does no I/O.

The API has no offsets, and rounds `sinceTime` down to a second. Timestamps alone are no position either: some
runtimes give many lines the same one, and containerd can write stdout and stderr out of order. A log only grows,
however, so a new request starts a little earlier and skips everything up to the last line that was delivered.

Lines can also be lost within a response. Argosy's kubelet says so, but Kubernetes' skips files in silence.
A reader that lags therefore samples the newest file, and the cursor notices a sampled line that never arrives.
"""

import re
from typing import Final, NamedTuple

from argosy._base.logs.reading import POSSIBLE_LOSS_NOTICE
from argosy._kube.objects import times
from argosy._sdk.pod_logs.lines import LOSS_NOTICE, LineSplitter

NS_PER_S: Final = 1_000_000_000
REMEMBERED_LINES: Final = 1024
MAX_REMEMBERED_LINES: Final = 1 << 17
"""Lines with one timestamp are remembered together, up to this many different ones."""
MAX_SAMPLES: Final = 1024
_TIMESTAMP: Final = re.compile(rb"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)) ")
_FRACTION: Final = re.compile(r"\.(\d+)")


class Entry(NamedTuple):
    """A line of a log that was requested with timestamps, or a part of a long one."""

    timestamp: bytes
    """The line's own timestamp, or else that of the line before it."""
    data: bytes
    """The bytes as they arrived."""
    text_start: int
    """The offset in `data` after the timestamp, or 0 if it has none."""


GAP: Final = Entry(b"", b"", 0)
"""Stands among the entries for lines that were rotated away."""


class PositionLost(Exception):
    """A response lacks the last line that was delivered. The log was rotated, or is that of another run."""


def parse_ns(timestamp: str | bytes) -> int:
    """Parse an RFC 3339 time into Unix nanoseconds. Raises ValueError if it is invalid."""
    text = timestamp.decode() if isinstance(timestamp, bytes) else timestamp
    fraction = _FRACTION.search(text)
    nanoseconds = int(fraction[1][:9].ljust(9, "0")) if fraction else 0
    return int(times.parse_rfc3339(_FRACTION.sub("", text, count=1))) * NS_PER_S + nanoseconds


def first_time_ns(data: bytes) -> int | None:
    """Return the time at the start of a log, or None if it does not start with one."""
    found = _TIMESTAMP.match(data)
    return parse_ns(found[1]) if found else None


class LogCursor:
    """The position in the log of one run of a container. Call `begin` for each response, and `feed` for its data."""

    def __init__(self, not_before_ns: int = 0) -> None:
        self.not_before_ns = not_before_ns
        """The log starts at the first line that is at least this recent."""
        self.timestamp = b""
        """The timestamp of the last line that was delivered."""
        self.same_time_count = 0
        """How many of the last delivered lines have that timestamp."""
        self._last: int | None = None
        """The hash of the last delivered line."""
        self._counts: dict[int, int] = {}
        """How often each recent line was delivered, by its hash, which includes its timestamp."""
        self._older_counts: dict[int, int] = {}
        self.samples_ns: list[int] = []
        """The times of lines that are known to exist and have not been delivered, in order."""
        self._is_after_gap = False
        self.begin()

    @property
    def has_position(self) -> bool:
        """Whether a line has been delivered."""
        return self._last is not None

    @property
    def is_seeking(self) -> bool:
        """Whether the current response has yet to reach the last delivered line."""
        return self._repeats_left > 0

    @property
    def end_ns(self) -> int:
        """The earliest time that a line of the container's next run can have, or 0 if nothing is known."""
        return parse_ns(self.timestamp) + 1 if self.timestamp else self.not_before_ns

    @property
    def since_time(self) -> str:
        """The `sinceTime` for the next request, or an empty string to read from the start."""
        if self.has_position and self.timestamp:
            # A later line in the file can be slightly older, and the kubelet would drop it.
            return times.rfc3339(parse_ns(self.timestamp) // NS_PER_S - 1)
        return times.rfc3339(self.not_before_ns // NS_PER_S) if self.not_before_ns else ""

    def begin(self) -> None:
        """Prepare for a new response."""
        self._splitter = LineSplitter()
        self._read_timestamp = b""
        self._is_line_start = True
        self._repeats_left = 0 if self._last is None else self._counts[self._last]

    def skip_gap(self) -> None:
        """Give up the lost position, and continue with the first later line."""
        self.not_before_ns, self._last, self._is_after_gap = self.end_ns, None, True

    def add_sample(self, head: bytes) -> None:
        """Expect a line from the start of the log's newest file, unless the reader is already past it."""
        # A file can begin with the rest of a long line, whose time a reader of both files never sees.
        times_ns = filter(None, map(first_time_ns, head.split(b"\n", 2)[:2]))
        sample_ns = max(times_ns, default=0)
        if sample_ns >= self.end_ns and sample_ns > max(self.samples_ns, default=0):
            self.samples_ns = [*self.samples_ns[-MAX_SAMPLES:], sample_ns]

    def feed(self, chunk: bytes) -> list[Entry]:
        """Return the new lines that a chunk completes. Raises PositionLost."""
        return self._accept(self._splitter.split(chunk))

    def flush(self) -> list[Entry]:
        """Return the log's last line if it has no ending. Call this only when the log is known to be complete."""
        return self._accept([self._splitter.rest] if self._splitter.rest else [])

    @property
    def rest(self) -> bytes:
        """The unfinished line at the end of the response so far."""
        return self._splitter.rest

    @property
    def server_error(self) -> str:
        """The error at the end of the response, if any.

        Once it has sent the status 200, Kubernetes' kubelet reports a failure as text without time or ending.
        """
        rest = self._splitter.rest
        is_log = not self._is_line_start or rest[:1].isdigit()  # A response can be cut within a timestamp.
        return "" if is_log else rest.decode("utf-8", "replace")

    def is_at_end_of(self, tail: bytes) -> bool:
        """Return whether all lines were delivered, given the log's last `same_time_count + 1` lines."""
        other = LogCursor()
        other.feed(tail)
        is_same = (other._last, other.same_time_count) == (self._last, self.same_time_count)
        return is_same and not other.rest

    def _accept(self, lines: list[bytes]) -> list[Entry]:
        entries = []
        for line in lines:
            found = _TIMESTAMP.match(line) if self._is_line_start else None
            if not found and self._is_line_start and line in (LOSS_NOTICE, POSSIBLE_LOSS_NOTICE):
                if not self._repeats_left:  # Otherwise seeking shows whether the lines had been delivered.
                    entries += self._mark_gap()
                continue
            self._is_line_start = line.endswith(b"\n")
            if found:
                self._read_timestamp = found[1]
            timestamp = self._read_timestamp
            key = hash((timestamp, line))
            if self._repeats_left:
                self._seek(key, timestamp)
            elif self._last is not None or self._is_recent_enough(timestamp):
                if self.samples_ns and timestamp and self._has_skipped_sample(parse_ns(timestamp)):
                    entries += self._mark_gap()
                self._is_after_gap = False
                self._remember(key, timestamp)
                entries.append(Entry(timestamp, line, found.end() if found else 0))
        return entries

    def _mark_gap(self) -> list[Entry]:
        is_reported, self._is_after_gap = self._is_after_gap, True
        return [] if is_reported else [GAP]

    def _has_skipped_sample(self, line_ns: int) -> bool:
        """Forget the samples that a line confirms or has passed, and return whether it has passed one."""
        # Lines can be slightly out of order, whereas rotations are seconds apart.
        passed = [each for each in self.samples_ns if each < line_ns - NS_PER_S]
        self.samples_ns = [each for each in self.samples_ns[len(passed) :] if each != line_ns]
        return bool(passed)

    def _seek(self, key: int, timestamp: bytes) -> None:
        if key == self._last:
            self._repeats_left -= 1
        elif timestamp > self.timestamp and key not in self._counts and key not in self._older_counts:
            raise PositionLost

    def _is_recent_enough(self, timestamp: bytes) -> bool:
        return not self.not_before_ns or (bool(timestamp) and parse_ns(timestamp) >= self.not_before_ns)

    def _remember(self, key: int, timestamp: bytes) -> None:
        is_new_time = timestamp != self.timestamp
        if len(self._counts) >= (REMEMBERED_LINES if is_new_time else MAX_REMEMBERED_LINES):
            self._older_counts, self._counts = self._counts, {}
        self._counts[key] = (self._counts.get(key) or self._older_counts.get(key, 0)) + 1
        self.same_time_count = 1 if is_new_time else self.same_time_count + 1
        self._last, self.timestamp = key, timestamp
