"""Remembers the plugins' UDP responses, so that a repeated query needs neither parsing nor plugins.

Unlike the Corefile's `cache`, it is never stale. A response is repeated only while the plugins would give the
same one: they say for how long in `Effects`, and the server clears the memo when what they read has changed.
"""

from dataclasses import dataclass, field
from typing import Final

from argosy._base.host import Rng
from argosy.control_plane.dns.coredns_metrics import DnsMetrics, Sample
from argosy.control_plane.dns.exchange import QueryContext

MAX_BYTES: Final = 32 << 20
OVERHEAD_BYTES: Final = 500
"""Roughly the memory that Python's objects add to one remembered query and response."""


@dataclass(slots=True)
class _Tally:
    """How often the responses with one `Sample` were repeated since the metrics last learned of it."""

    count: int = 0


@dataclass(slots=True)
class _Response:
    """A response without its ID and its question's name, which are copied from each query."""

    header: bytes
    rest: bytes
    tally: _Tally


@dataclass(slots=True)
class _Entry:
    until_s: float
    responses: tuple[_Response, ...] = ()
    """Empty until every order of the records has been seen, so that each is equally likely."""
    seen: dict[bytes, _Response] | None = field(default_factory=dict)


class ResponseMemo:
    """The responses to recent queries, by the queries' bytes after the ID."""

    def __init__(self, rng: Rng, metrics: DnsMetrics) -> None:
        self._rng, self._metrics = rng, metrics
        self._exact: dict[bytes, _Entry] = {}
        self._any_case: dict[bytes, _Entry] = {}
        """The entries for resolvers that randomize the case of names, with the name in lowercase."""
        self._tallies: dict[Sample, _Tally] = {}
        self._size_bytes = 0
        self.busy_s = 0.0
        """The time that the caller has spent on repeated responses since the metrics last learned of them."""

    def find(self, query: bytes, now_s: float) -> bytes | None:
        """Return the response to a datagram, or None if the plugins must handle it."""
        # The name follows the 12 bytes of the header. Its label lengths are below the codes of the letters.
        end = query.find(0, 12)
        name = query[12:end]
        if name.islower():
            entry = self._exact.get(query[2:])
        else:
            entry = self._any_case.get(query[2:12] + name.lower() + query[end:]) or self._exact.get(query[2:])
        if entry is None or now_s >= entry.until_s or not (responses := entry.responses):
            return None
        response = responses[0] if len(responses) == 1 else responses[self._rng.randrange(len(responses))]
        response.tally.count += 1
        return b"".join((query[:2], response.header, name, response.rest))

    def add(self, exchange: QueryContext, reply: bytes, sample: Sample) -> None:
        """Remember the response to a UDP query, unless a plugin has forbidden that."""
        query, effects, question = exchange.data, exchange.effects, exchange.question
        end = query.find(0, 12)
        name = query[12:end]
        if question is None or effects.same_until_s <= exchange.received_s or reply[12:end] != name:
            return
        if self._size_bytes > MAX_BYTES:
            self.clear()
        # Other names in a response point into the question where they end alike, and would take on each query's case.
        # None does if the last label has a capital.
        table, key = self._exact, query[2:]
        if (last_label := b"".join(question.name[-2:])) != last_label.lower():
            table, key = self._any_case, query[2:12] + name.lower() + query[end:]
        entry = table.get(key)
        if entry is None or entry.seen is None or exchange.received_s >= entry.until_s:
            entry = table[key] = _Entry(effects.same_until_s)
        assert entry.seen is not None
        if (rest := reply[end:]) not in entry.seen:
            tally = self._tallies.get(sample) or self._tallies.setdefault(sample, _Tally())
            entry.seen[rest] = _Response(reply[2:12], rest, tally)
            self._size_bytes += len(query) + len(reply) + OVERHEAD_BYTES
        if len(entry.seen) == effects.variants:
            entry.responses, entry.seen = tuple(entry.seen.values()), None

    def update_metrics(self) -> None:
        """Count the repeated responses in the metrics, each with their mean latency."""
        if total := sum(tally.count for tally in self._tallies.values()):
            for sample, tally in self._tallies.items():
                self._metrics.record_responses(sample, self.busy_s / total, tally.count)
                tally.count = 0
        self.busy_s = 0.0

    def clear(self) -> None:
        """Forget all responses."""
        self.update_metrics()
        self._exact, self._any_case, self._tallies, self._size_bytes = {}, {}, {}, 0
