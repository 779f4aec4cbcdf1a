"""Keeps the acknowledged requests of one `--eventually`, and decides when to look for each. This does no I/O.

Each key is looked for until it is found. An audit looks for all of them again, because a fault may have lost what
was there before. With `--once`, a key gets a last look in the next audit, because a queue may hand out its job again
long after that was first done.
"""

import itertools
import math
import threading
from collections import deque
from dataclasses import dataclass, replace
from typing import Final

from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.engine.evidence import Request, Write, has_found

MAX_WRITES: Final = 50_000
MAX_ASKED: Final = 32
"""How many keys may wait for the reader. Few, so that those of an audit need not queue behind others."""
MIN_BACKOFF_S: Final = 0.5
MAX_BACKOFF_S: Final = 15.0
AUDIT_BACKOFF_S: Final = 2.0


@dataclass
class _Entry:
    write: Write
    due_s: float | None
    """When to look for it next, or None if it needs no look."""
    is_audited: bool = False
    first_found: Request | None = None
    """The first look that found it, while responses are compared."""
    is_doubled: bool = False
    is_retired: bool = False
    """Whether an audit has found it, and it only gets a last look."""


class Ledger:
    """The writes since the last audit. Any thread may call its methods."""

    def __init__(self, read_name: str, patience_s: float, *, compares: bool = False, counts: bool = False) -> None:
        """`patience_s` is how long the result of a look may take. One that never comes is then asked for again.

        With `compares`, it learns until the end of the first audit whether the response for a key changes.
        `counts` is whether a look can show that work was done twice.
        """
        self.read_name = read_name
        self.finds_anything = False
        """Whether the look for a key that was never written has succeeded, so that no look proves anything."""
        self.changed_key: str | None = None
        """A key whose successful response has changed later, so that a success may only mean `pending`."""
        self.is_complete = True
        """Whether the latest audit has all the writes of its period, because none had to make room."""
        self.is_strict = False
        """Whether two versions serve, so that a failed look counts even if the next one finds the key."""
        self._compares, self._counts = compares, counts
        self._looks: deque[Request] = deque(maxlen=MAX_WRITES)
        self._doubled: dict[str, Write] = {}
        self._dropped_s = -math.inf
        """When the latest write was sent that had to make room."""
        self._patience_s = patience_s
        self._lock = threading.Lock()
        self._entries: dict[str, _Entry] = {}
        self._asked: dict[str, float] = {}
        self._audit_s = 0.0

    def add_write(self, key: str, request: Request) -> None:
        """Record a request that was acknowledged."""
        with self._lock:
            # Only an early look can see what a key's response is before a short job is done.
            due_s = request.ended_s + (0.0 if self._compares else MIN_BACKOFF_S)
            self._entries[key] = _Entry(Write(key, request, self.read_name), due_s)
            if len(self._entries) > MAX_WRITES:
                # The writes of a running audit stay, because each may be one that is lost.
                oldest = next(key for key, each in self._entries.items() if not each.is_audited)
                self._dropped_s = max(self._dropped_s, self._entries.pop(oldest).write.request.sent_s)

    def add_read(self, key: str, read: Request) -> None:
        """Record the result of a look for a key."""
        with self._lock:
            self._asked.pop(key, None)
            self._looks.append(read)
            if (entry := self._entries.get(key)) is None:
                return
            if read.outcome is Outcome.REPEATED and not entry.is_doubled and len(self._doubled) < MAX_WRITES:
                self._doubled[key], entry.is_doubled = replace(entry.write, last_read=read), True
            if entry.is_retired:
                del self._entries[key]
            if entry.is_retired or entry.write.is_kept:
                return
            if self._compares and not read.has_failed:
                first = entry.first_found = entry.first_found or read
                if (first.status, first.checksum) != (read.status, read.checksum):
                    self.changed_key = key
            write = entry.write
            is_current = entry.is_audited and read.sent_s >= self._audit_s
            seen_s = read.sent_s if has_found(read) else write.seen_s
            entry.write = replace(write, seen_s=seen_s, last_read=read if is_current else None)
            if not has_found(read):
                longest_s = AUDIT_BACKOFF_S if entry.is_audited else MAX_BACKOFF_S
                entry.due_s = read.ended_s + min(longest_s, max(MIN_BACKOFF_S, read.ended_s - write.request.ended_s))
            else:
                entry.due_s = read.ended_s if entry.is_audited and not is_current else None

    def was_found(self, key: str) -> bool:
        """Return whether an earlier look has found a key."""
        with self._lock:
            return key in self._entries and self._entries[key].write.seen_s is not None

    def look_again(self, now_s: float, count: int) -> None:
        """Look once more for the latest keys that were found, which another pod may then be asked for."""
        with self._lock:
            for each in itertools.islice(
                (one for one in reversed(self._entries.values()) if one.due_s is None), count
            ):
                each.due_s = now_s

    def take_due(self, now_s: float) -> list[str]:
        """Return the keys to look for now. Those of an audit come first, and then those that have waited longest."""
        with self._lock:
            self._asked = {key: at_s for key, at_s in self._asked.items() if now_s < at_s + self._patience_s}
            if len(self._asked) > MAX_ASKED // 2:
                return []
            due = sorted(
                (not each.is_audited, each.due_s, key)
                for key, each in self._entries.items()
                if each.due_s is not None and each.due_s <= now_s and key not in self._asked
            )
            keys = [key for _, _, key in itertools.islice(due, MAX_ASKED - len(self._asked))]
            self._asked |= dict.fromkeys(keys, now_s)
            return keys

    def begin_audit(self, since_s: float, now_s: float) -> None:
        """Look again for all writes that were sent since a time, and forget the earlier ones."""
        with self._lock:
            self._audit_s = now_s
            self.is_complete = self._dropped_s < since_s
            self._entries = {
                key: replace(
                    each, write=replace(each.write, last_read=None), due_s=now_s, is_audited=not each.is_retired
                )
                for key, each in self._entries.items()
                if each.write.request.sent_s >= since_s or each.is_retired
            }

    def list_audited(self) -> list[Write]:
        """Return the writes of the audit, as far as it has got."""
        with self._lock:
            return [each.write for each in self._entries.values() if each.is_audited]

    def end_audit(self) -> None:
        """Forget the writes of the audit, unless they are to get a last look."""
        with self._lock:
            self._compares = False
            for key, each in [item for item in self._entries.items() if item[1].is_audited]:
                if self._counts and each.write.is_kept and not each.is_doubled:
                    each.is_audited, each.is_retired, each.due_s = False, True, None
                else:
                    del self._entries[key]

    def call_last_looks(self, now_s: float) -> bool:
        """Make the last looks due that wait for the next audit, and return whether there are any."""
        with self._lock:
            retired = [each for each in self._entries.values() if each.is_retired]
            for each in retired:
                each.due_s = each.due_s or now_s
            return bool(retired)

    def take_doubled(self, since_s: float) -> list[Write]:
        """Return each write since a time whose work was done twice, only once."""
        with self._lock:
            return [self._doubled.pop(key) for key, each in list(self._doubled.items()) if each.done >= since_s]

    def list_looks(self) -> list[Request]:
        """Return the latest looks."""
        with self._lock:
            return list(self._looks)
