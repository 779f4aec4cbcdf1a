"""A priority level: its seats, and the queues of those that wait for one.

Shuffle sharding as upstream's: each flow may use a few of the queues, by its hash, and takes the shortest; so a flow
that asks too much fills its own few, and hardly any other flow has no other. The queues take turns.
"""

from __future__ import annotations

import asyncio
import hashlib
import math
from collections import deque
from dataclasses import dataclass, field
from typing import Final

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.wire.histogram import Histogram

SCHEMA_HEADER: Final = "X-Kubernetes-PF-FlowSchema-UID"
LEVEL_HEADER: Final = "X-Kubernetes-PF-PriorityLevel-UID"
WAIT_BUCKETS: Final = (0.0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0)


@dataclass(eq=False)
class Schema:
    """A FlowSchema, and what became of its requests."""

    name: str
    uid: str
    spec: JsonObject
    executing: int = 0
    waiting: int = 0
    dispatched: int = 0
    waits: Histogram = field(default_factory=lambda: Histogram(WAIT_BUCKETS, ("priority_level", "execute")))


@dataclass(frozen=True, eq=False)
class Flow:
    """Requests that are told apart from others of their schema by a user or a namespace, or by nothing."""

    schema: Schema
    level: PriorityLevel
    distinguisher: str

    @property
    def headers(self) -> dict[str, str]:
        """What an HTTP answer says of it. Uids, since not everybody may know the names."""
        return {SCHEMA_HEADER: self.schema.uid, LEVEL_HEADER: self.level.uid}


@dataclass(eq=False)
class Waiter:
    flow: Flow
    seated: asyncio.Future[None]
    queue: int = 0


class Queues:
    """Only those that hold somebody take memory."""

    def __init__(self) -> None:
        self.count = self.hand_size = self.max_length = 0
        self._filled: dict[int, deque[Waiter]] = {}
        """In the order of their turns."""

    def __bool__(self) -> bool:
        return bool(self._filled)

    def put(self, waiter: Waiter) -> bool:
        """False when it finds no place."""
        hand = deal(f"{waiter.flow.schema.name}\n{waiter.flow.distinguisher}", self.count, self.hand_size)
        waiter.queue = min(hand, key=lambda number: len(self._filled.get(number, ())))
        if len(self._filled.get(waiter.queue, ())) >= self.max_length:
            return False
        self._filled.setdefault(waiter.queue, deque()).append(waiter)
        return True

    def take(self) -> Waiter:
        """The next; there must be one."""
        number = next(iter(self._filled))
        queue = self._filled.pop(number)
        waiter = queue.popleft()
        if queue:
            self._filled[number] = queue
        return waiter

    def drop(self, waiter: Waiter) -> None:
        """One that waits no longer, if it still does."""
        queue = self._filled.get(waiter.queue)
        if queue is not None and waiter in queue:
            queue.remove(waiter)
            if not queue:
                del self._filled[waiter.queue]


def deal(flow: str, queues: int, hand_size: int) -> list[int]:
    """The queues that a flow may use: always the same ones, all different."""
    value = int.from_bytes(hashlib.sha256(flow.encode()).digest()[:16])
    hand: list[int] = []
    for dealt in range(hand_size):
        value, card = divmod(value, queues - dealt)
        for lower in sorted(hand):
            card += lower <= card
        hand.append(card)
    return hand


class PriorityLevel:
    def __init__(self, name: str) -> None:
        self.name = name
        self.uid = ""
        self.is_exempt = False
        self.seats = 0
        """How many requests may always be answered at once."""
        self.lendable = 0
        """How many of these others may use while they are free."""
        self.borrowable = math.inf
        """How many of others it may use."""
        self.executing = 0
        self.queues = Queues()
        self.rejected: dict[tuple[str, str], int] = {}
        """By schema and reason."""

    def configure(self, obj: JsonObject, all_seats: int, all_shares: int) -> None:
        """By a valid PriorityLevelConfiguration; `all_shares` is the sum of all of them."""
        spec = meta.spec(obj)
        self.uid = meta.uid(obj)
        self.is_exempt = spec["type"] == "Exempt"
        limited = spec.get("limited") or {}
        self.seats = math.ceil(all_seats * shares(spec) / max(all_shares, 1))
        self.lendable = round(self.seats * (limited.get("lendablePercent") or 0) / 100)
        percent = limited.get("borrowingLimitPercent")
        self.borrowable = math.inf if percent is None else round(self.seats * percent / 100)
        queuing = (limited.get("limitResponse") or {}).get("queuing") or {}
        self.queues.count = queuing.get("queues") or 0
        self.queues.hand_size = queuing.get("handSize") or 0
        self.queues.max_length = queuing.get("queueLengthLimit") or 0

    @property
    def spare(self) -> int:
        """Seats for others to use; negative: what it uses of theirs itself."""
        return self.seats - max(self.executing, self.seats - self.lendable)


def shares(spec: JsonObject) -> int:
    """What a level asks of all seats, relative to the others."""
    return int((spec.get("limited") or {}).get("nominalConcurrencyShares") or 0)
