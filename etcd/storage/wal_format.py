"""The records and segments of the write-ahead log (argosy.etcd.storage.wal), and how they are read back.

A record is `magic | length | crc | type, last-of-group, group, index, term | data`. Segments are zero-filled in
advance so that an append changes no file metadata; space that is only reserved would change it on the first write.

So no crash shortens a segment, and one whose records reach its end too early has lost some.
"""

import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass

from argosy._base.host import Disk, File
from argosy.etcd.storage.entries import LogIndex
from argosy.etcd.storage.mirrored_file import PATH_ERRORS

MAGIC = b"\xa7gW1"
HEAD = struct.Struct("<4sII")
BODY = struct.Struct("<BBQQQ")
RECORD_BYTES = HEAD.size + BODY.size
SEGMENT_HEAD = struct.Struct("<8sQQI")
SEGMENT_MAGIC = b"ARGWAL01"
ENTRY, TRUNCATE, CLEAR = 1, 2, 3
_TAIL_BYTES = 512
_JOINED_BYTES = 4096


class WalCorrupt(Exception):
    """The log on disk is damaged beyond a torn tail, or belongs to another cluster."""


class WalOwnerMismatch(WalCorrupt):
    """The log belongs to another member or cluster, or was created with different flags."""


@dataclass
class Segment:
    """One file of the write-ahead log."""

    number: int
    path: str
    file: File
    capacity: int
    max_earlier_index: int
    """No entry of an earlier segment has a higher index."""
    end: int = 0
    """The offset after the last group that is known to be on disk."""
    checksum: int = 0
    tail: bytes = b""
    """The CRC-32 of all bytes before `end`, and the last of them. An older copy of the file lacks those."""

    def record_written(self, data: bytes) -> None:
        """Record that `data` is on disk at `end`."""
        self.end += len(data)
        self.checksum = zlib.crc32(data, self.checksum)
        self.tail = data[-_TAIL_BYTES:]

    def is_in_place(self, disk: Disk, appended: bytes = b"", *, is_thorough: bool = False) -> bool:
        """Return whether the file at `path` holds what was written, followed by `appended`.

        Only its size and last bytes are compared, unless `is_thorough`. Raises OSError if the result is unknown.
        """
        # Every acknowledgement waits for this, so it uses no context managers, and one read for a small group.
        try:
            file = disk.open(self.path)
            try:
                if is_thorough and zlib.crc32(file.pread(self.end, 0)) != self.checksum:
                    return False
                start = self.tail + appended[:_JOINED_BYTES]
                if file.pread(len(start), self.end - len(self.tail)) != start:
                    return False
                last = appended[-_TAIL_BYTES:] if len(appended) > _JOINED_BYTES else b""
                is_current = not last or file.pread(len(last), self.end + len(appended) - len(last)) == last
                return is_current and file.size() == self.capacity
            finally:
                file.close()
        except PATH_ERRORS:
            return False

    def location_of(self, offset: int) -> int:
        """Return one integer that combines this segment file's number with the byte `offset` of a record in it.

        The in-memory log index keeps this integer to find the record on disk.
        """
        return self.number << 32 | offset


@dataclass
class Record:
    """One record of the log: an entry, or the removal of entries."""

    kind: int
    last_of_group: bool
    group: int
    index: int
    term: int
    data: bytes
    size: int


class Loader:
    """Replays segments into a log's entries, and distinguishes a torn tail from corruption."""

    def __init__(self, entries: LogIndex, first_segment: int, segment_bytes: int) -> None:
        self._entries = entries
        self._segment_bytes = segment_bytes
        self.group: int | None = 0 if first_segment == 1 else None
        """The number of the last complete group. It starts as None if the log's first segments were deleted."""
        self.high = 0
        """The highest index seen, including entries that were truncated later."""
        self.torn = False
        self._short_path = ""
        """A segment that ends with a record, before its usual size. The next record shows whether any are lost."""

    def read(self, segment: Segment, data: bytes, offset: int) -> int:
        """Replay the records in `data`, a WAL segment file's content, from `offset` on.

        Records are written in batches, and only complete batches are replayed. Return the offset after the last
        complete batch. Raises WalCorrupt if the segment is damaged.
        """
        path = segment.path
        complete = offset
        pending: list[tuple[int, Record]] = []
        while (record := parse_record(data, offset)) is not None:
            expected = pending[0][1].group if pending else record.group if self.group is None else self.group + 1
            if record.group == expected:
                self._short_path = ""
            if self.torn or record.group != expected:
                self.check_end()
                raise WalCorrupt(f"{path}: the record at offset {offset} is out of order")
            pending.append((offset, record))
            offset += record.size
            if record.last_of_group:
                self.group = record.group
                for at, ready in pending:
                    self._replay(segment, at, ready)
                pending.clear()
                complete = offset
        if _overruns(data, offset) or (pending and offset == len(data)):
            raise _cut_short(path)
        if offset == len(data) < self._segment_bytes:
            self._short_path = path
        self._check_tail(path, data, complete)
        return complete

    def check_end(self) -> None:
        """Raise WalCorrupt if records may have followed the last one that was read."""
        if self._short_path:
            raise _cut_short(self._short_path)

    def _check_tail(self, path: str, data: bytes, offset: int) -> None:
        """Raise WalCorrupt unless the last complete group is followed only by zeros or by one torn group."""
        remains: int | None = None
        at = data.find(MAGIC, offset)
        while at >= 0:
            record = parse_record(data, at)
            if record is not None:
                torn = remains if self.group is None else self.group + 1
                if torn is not None and record.group != torn:
                    raise WalCorrupt(f"{path}: the record at offset {offset} is damaged, and later ones are not")
                remains = record.group
            at = data.find(MAGIC, at + 1)
        if data[offset:].strip(b"\0"):
            self.torn = True

    def _replay(self, segment: Segment, offset: int, record: Record) -> None:
        entries = self._entries
        if record.kind == CLEAR:
            entries.truncate_from(0)
        elif record.kind == TRUNCATE:
            entries.truncate_from(max(record.index - entries.first_index, 0))
        elif record.kind == ENTRY:
            if len(entries) and record.index != entries.last_index + 1:
                found = f"entry {record.index} at offset {offset}"
                raise WalCorrupt(f"{segment.path}: {found} follows {entries.last_index}")
            entries.append((record.data, record.index, record.term), segment.location_of(offset))
            self.high = max(self.high, record.index)
        else:
            raise WalCorrupt(f"{segment.path}: unknown record type {record.kind} at offset {offset}")


def _cut_short(path: str) -> WalCorrupt:
    return WalCorrupt(f"{path} is cut short")


def _overruns(data: bytes, offset: int) -> bool:
    """Return whether a record begins at `offset` and ends beyond the file. A torn write leaves zeros instead."""
    if offset + HEAD.size > len(data):
        return data[offset : offset + 1] == MAGIC[:1]
    magic, size, _ = HEAD.unpack_from(data, offset)
    return bool(magic == MAGIC and offset + RECORD_BYTES + size > len(data))


def parse_record(data: bytes, offset: int) -> Record | None:
    """Return the record at `offset`, or None if there is no whole and intact one."""
    if offset + RECORD_BYTES > len(data):
        return None
    magic, size, crc = HEAD.unpack_from(data, offset)
    end = offset + RECORD_BYTES + size
    if magic != MAGIC or end > len(data):
        return None
    start = offset + HEAD.size
    if zlib.crc32(memoryview(data)[start:end]) != crc:
        return None
    kind, last, group, index, term = BODY.unpack_from(data, start)
    return Record(kind, bool(last), group, index, term, data[start + BODY.size : end], end - offset)


def encode_group(
    number: int, records: Sequence[tuple[int, int, int, bytes]]
) -> tuple[bytes, list[tuple[int, int, int]]]:
    """Encode records of kind, index, term and data. Also return the index, term and offset of each entry."""
    parts: list[bytes] = []
    entries: list[tuple[int, int, int]] = []
    offset = 0
    final = len(records) - 1
    for at, (kind, index, term, data) in enumerate(records):
        body = BODY.pack(kind, at == final, number, index, term)
        parts += (HEAD.pack(MAGIC, len(data), zlib.crc32(data, zlib.crc32(body))), body, data)
        if kind == ENTRY:
            entries.append((index, term, offset))
        offset += RECORD_BYTES + len(data)
    return b"".join(parts), entries
