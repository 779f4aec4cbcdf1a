"""The history that etcd's clients observed: their operations with timestamps, and their watch events."""

from __future__ import annotations

from typing import Literal

import msgspec


class Operation(msgspec.Struct, omit_defaults=True):
    """One request. All times are nanoseconds on the same clock."""

    kind: Literal["write", "read", "stale-read"]
    begun: int
    done: int = 0
    """When the response arrived, or 0 if none did and the outcome is unknown."""
    revision: int = 0
    """The revision in the response header. For a write, this is the write's own revision."""
    values: dict[str, str | None] = {}
    """The values written or read, by key. None means deleted or absent. No value is written twice."""
    modified: dict[str, int] = {}
    """For reads, the mod revision of each key found. For conditional writes, the expected mod revision."""


class Event(msgspec.Struct, array_like=True):
    revision: int
    key: str
    value: str | None


class History(msgspec.Struct):
    operations: list[Operation]
    watches: list[list[Event]]
    """The events of each watch, which followed all keys from the first revision on any available member."""
    last_revision: int
    """The revision after the last operation. Each watch was given time to reach it."""
