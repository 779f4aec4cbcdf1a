"""What a client of the store saw: its operations with their times, and the events of its watches."""

from __future__ import annotations

from typing import Literal

import msgspec


class Operation(msgspec.Struct, omit_defaults=True):
    """One request. Times are of one clock, in nanoseconds."""

    kind: Literal["write", "read", "stale-read"]
    begun: int
    done: int = 0
    """When the response arrived, or 0 if none did and the outcome is unknown."""
    revision: int = 0
    """The revision in the response header. For a write, this is the write's own revision."""
    values: dict[str, str | None] = {}
    """What was written or read by key; None: deleted, or not there. No value is written twice."""
    modified: dict[str, int] = {}
    """For reads, the mod revision of each key found. For conditional writes, the expected mod revision."""


class Event(msgspec.Struct, array_like=True):
    revision: int
    key: str
    value: str | None


class History(msgspec.Struct):
    operations: list[Operation]
    watches: list[list[Event]]
    """Each followed everything from the first revision on, on whichever members would serve it."""
    last_revision: int
    """As a member said after the last operation; each watch was given time to come so far."""
