"""Tells a leak from a heap, pool or cache that levels off. This is pure.

The readings of a whole check only raise a suspicion, because faults and new pods disturb them. The suspects are then
watched until their trend is clear. The thresholds come from how runtimes behave:

- Go collects garbage when its heap has doubled, and at least every two minutes.
- V8 expands its young generation in a few steps, by some tens of MiB in all.
- A JVM maps its heap in large steps, and then takes thousands of requests to touch it.
- A thread pool may start a thread for each request, until it has a few hundred.
"""

import itertools
import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import group
from argosy._faults.engine.evidence import Cause, Evidence, Failure
from argosy._faults.engine.judges.growth import (
    Gauge,
    Reading,
    Resource,
    Series,
    drop_echoes,
    format_amount,
    format_limit,
    format_time,
    needs_new_memory,
)
from argosy._faults.engine.judges.judgement import Judgement

WARM_UP_S: Final = 4.0
SUSPECT_BYTES_PER_S: Final = 8 << 10
SUSPECT_BYTES: Final = 256 << 10
PATIENCE_S: Final = 22.0
"""A number that has not risen for so long has levelled off."""
FAST_PER_S: Final = 0.5
"""A number that rises faster may be a pool that fills with the requests, so more of them are sent."""

PARTS: Final = 5
"""The first part of a watch is its warm-up, and each other one must show growth."""
LASTING: Final = 3
"""For how many readings something must stay in use, so that it is not just a request in flight."""
RECENT_S: Final = 6.0
MIN_BYTES_PER_REQUEST: Final = 4 << 10
"""Less is explained by compiled code, and by garbage that has outlived a young generation."""
MANY_REQUESTS: Final = 2000
MANY_BYTES: Final = 64 << 20
MANY_THINGS: Final = 512
COUNTING_S: Final = 60.0
MANY_RISES: Final = 15
"""A pool of connections grows in a few jumps. A leak must be found before the other side accepts no more."""
LONG_S: Final = 150.0
LONG_BYTES: Final = 16 << 20
FULL: Final = 0.8
"""The share of a limit at which the watch ends, so that its requests do not cause a kill."""
FILLING_S: Final = 15.0

_ADVICE: Final = {
    Resource.MEMORY: "Find what is kept for good, such as a list or a cache without a bound.",
    Resource.VOLUME: "Delete temporary files, and rotate logs or write them to standard output.",
    Resource.CONNECTIONS: "Close each connection, or use a pool. The other side may accept far fewer.",
    Resource.DESCRIPTORS: "Close each file, socket and response after its use.",
    Resource.THREADS: "End each thread or child process, or use a pool of a fixed size.",
}


class Trend(Enum):
    """What a watch has shown."""

    LEAKS = auto()
    LEVELS_OFF = auto()
    OPEN = auto()
    HIDDEN = auto()
    """The program fills memory that it has mapped in advance, and that may take longer than any watch."""


class Suspect(NamedTuple):
    """Something of a workload that has grown without faults."""

    workload: str
    kind: Resource
    name: str
    pace: float
    """By how much per second and pod."""

    @property
    def key(self) -> tuple[str, Resource, str]:
        """That of its gauges."""
        return self.workload, self.kind, self.name

    @property
    def needs_requests(self) -> bool:
        """Whether only more requests can show in time that it levels off."""
        return self.kind.is_bytes or self.pace >= FAST_PER_S


@dataclass(frozen=True)
class Watch:
    """The readings of a suspect in one pod, while nothing else happened to it."""

    gauge: Gauge
    readings: Sequence[Reading]
    first_used: int
    """What the container used when it was first ready."""
    pace: float
    """That of its suspect."""
    has_more_requests: bool = False

    @property
    def length_s(self) -> float:
        """How long it has lasted."""
        return self.readings[-1].at_s - self.readings[0].at_s if self.readings else 0.0

    @property
    def is_full(self) -> bool:
        """Whether the gauge is near its limit."""
        return any(0 < FULL * self.gauge.limit <= each.used for each in self.readings[-1:])


@dataclass(frozen=True)
class LeakFacts:
    """What the search for leaks has observed on one cluster."""

    watches: Sequence[Watch] = ()
    loaded: Sequence[tuple[float, float]] = ()
    """When more requests were sent, until the application had recovered from them."""
    unwatched: Sequence[str] = ()
    """What could not be read, each with the reason."""


def _keep_lasting(readings: Sequence[Reading]) -> list[Reading]:
    """Return the readings with only what stayed in use until the end. That is not yet known of the last ones."""
    floors = list(itertools.accumulate((each.used for each in reversed(readings)), min))[::-1]
    return [each._replace(used=floor) for each, floor in zip(readings, floors[: 1 - LASTING], strict=False)]


def _list_steps(readings: Sequence[Reading], counts: Callable[[float, float], bool]) -> list[tuple[int, float]]:
    """Return the growth and the length of each time between two readings that counts and is after the warm-up."""
    pairs = (each for each in itertools.pairwise(readings) if each[0].at_s >= readings[0].at_s + WARM_UP_S)
    return [(new.used - old.used, new.at_s - old.at_s) for old, new in pairs if counts(old.at_s, new.at_s)]


def _list_calm_steps(readings: Sequence[Reading], is_calm: Callable[[float, float], bool]) -> list[tuple[int, float]]:
    """Return the steps without a fault, each with only what stayed in use for two readings."""
    triples = zip(readings, readings[1:], readings[2:], strict=False)
    steps = (
        (min(second.used, third.used) - min(first.used, second.used), second.at_s - first.at_s)
        for first, second, third in triples
        if first.at_s >= readings[0].at_s + WARM_UP_S and is_calm(first.at_s, third.at_s)
    )
    return [each for each in steps if each[0] >= -2]  # Many end at once only if the other side has gone.


def _find_pace(kind: Resource, steps: Sequence[tuple[int, float]]) -> float:
    """Return the growth per second, or 0 if it is too little for a suspicion."""
    grown, length_s = sum(each for each, _ in steps), sum(each for _, each in steps)
    if kind.is_bytes:
        is_suspect = grown >= max(SUSPECT_BYTES, SUSPECT_BYTES_PER_S * length_s)
    else:
        is_suspect = sum(each > 0 for each, _ in steps) > 1 and grown * 1.5 * PATIENCE_S >= length_s
    return grown / length_s if is_suspect else 0.0


def list_suspects(history: Iterable[Series], is_calm: Callable[[float, float], bool]) -> list[Suspect]:
    """Return what has grown without faults and after the warm-up, in all pods that a workload has had."""
    found: dict[tuple[str, Resource, str], float] = {}
    for key, same in group(history, lambda each: each.gauge.key).items():
        workload, kind, name = key
        lives = [each.readings if kind.is_bytes else _keep_lasting(each.readings) for each in same]
        pace = _find_pace(kind, [step for each in lives for step in _list_steps(each, is_calm)])
        if kind.is_bytes and not pace:  # A new leak first fills the gaps in its heap, which may outlast the calm.
            halves = (each[len(each) // 2 :] for each in lives)
            pace = _find_pace(kind, [step for each in halves for step in _list_steps(each, lambda *_: True)])
        elif kind is Resource.CONNECTIONS and not pace:  # A fault may end the leaked ones, so that none lasts.
            pace = _find_pace(kind, [step for each in same for step in _list_calm_steps(each.readings, is_calm)])
        if pace:
            found[key] = pace
        if pace and kind is Resource.DESCRIPTORS:  # A connection that a fault has ended stays open as a file.
            found.setdefault((workload, Resource.CONNECTIONS, name), pace)
    return [Suspect(*key, pace) for key, pace in found.items()]


def choose_speedup(suspect: Suspect, series: Series) -> float:
    """Return how many times the usual requests a pod can take, so that a leak shows before it reaches the limit."""
    gauge, readings = series
    room = FULL * gauge.limit - readings[-1].used if gauge.limit else math.inf
    return min(room, math.inf if gauge.kind.is_bytes else 2 * MANY_THINGS) / (suspect.pace * FILLING_S)


def _is_steady(readings: Sequence[Reading], measure: Callable[[Reading], float]) -> bool:
    """Return whether each part after the warm-up has grown at least half as much as their mean."""
    first, last = measure(readings[0]), measure(readings[-1])
    marks = (first + (last - first) * part / PARTS for part in range(1, PARTS))
    ends = [*(next(each for each in readings if measure(each) >= mark) for mark in marks), readings[-1]]
    rises = [new.used - old.used for old, new in itertools.pairwise(ends)]
    return min(rises) > 0 and min(rises) >= sum(rises) / len(rises) / 2


def _list_recent(readings: Sequence[Reading], length_s: float) -> Sequence[Reading]:
    """Return the last readings that span a time, or none if all together do not."""
    earlier = [at for at, each in enumerate(readings) if each.at_s <= readings[-1].at_s - length_s]
    return readings[earlier[-1] :] if earlier else []


def _is_by_time(watch: Watch, readings: Sequence[Reading]) -> bool:
    """Return whether more requests have not made it grow faster."""
    per_s = (readings[-1].used - readings[0].used) / (readings[-1].at_s - readings[0].at_s)
    return watch.has_more_requests and watch.pace / 2 <= per_s <= 2 * watch.pace


def _is_fast(watch: Watch, readings: Sequence[Reading]) -> bool:
    """Return whether bytes grow so fast that a watch can tell them from a heap."""
    old, new = readings[0], readings[-1]
    is_by_request = new.used - old.used >= MIN_BYTES_PER_REQUEST * (new.requests - old.requests)
    is_enough = new.used - old.used >= LONG_BYTES * (new.at_s - old.at_s) / LONG_S / 2
    return is_enough and (is_by_request or _is_by_time(watch, readings))


def _rises_often(readings: Sequence[Reading]) -> bool:
    rises = sum(new.used > old.used for old, new in itertools.pairwise(readings))
    return rises >= MANY_RISES and readings[-1].at_s - readings[0].at_s >= COUNTING_S / 2


def find_past_leak(series: Series) -> Watch | None:
    """Return the part of a pod's life that shows a leak of connections, which the other side may since have ended."""
    gauge, readings = series
    if gauge.kind is not Resource.CONNECTIONS:
        return None
    peak = max(range(len(readings)), key=lambda at: readings[at].used)
    watch = Watch(gauge, readings[: peak + 1], readings[0].used, 0.0)
    return watch if find_trend(watch) is Trend.LEAKS and _rises_often(_keep_lasting(watch.readings)) else None


def find_trend(watch: Watch) -> Trend:
    """Return what a watch has shown so far."""
    kind, readings = watch.gauge.kind, _keep_lasting(watch.readings)
    if len(readings) <= PARTS:
        return Trend.OPEN
    first, last = readings[0], readings[-1]
    grown = last.used - first.used
    if kind.is_bytes:
        # A leaking heap pauses after each collection, and the larger it is, the longer.
        if (recent := _list_recent(readings, max(RECENT_S, watch.length_s / 3))) and not _is_fast(watch, recent):
            return Trend.LEVELS_OFF
        filled = [each for each in readings if each.used <= last.used - LONG_BYTES]
        if filled and filled[-1].mapped_bytes and last.mapped_bytes - filled[-1].mapped_bytes < LONG_BYTES / 4:
            return Trend.HIDDEN
        has_doubled = last.used >= 2 * watch.first_used
        is_many = last.requests >= MANY_REQUESTS and grown >= MANY_BYTES
        is_enough = grown >= LONG_BYTES and (watch.length_s >= LONG_S or (has_doubled and (is_many or watch.is_full)))
        is_enough &= needs_new_memory(readings[len(readings) // PARTS :])
    else:
        recent = _list_recent(readings, RECENT_S if watch.pace >= FAST_PER_S else PATIENCE_S - LASTING)
        if recent and recent[0].used == last.used:
            return Trend.LEVELS_OFF
        is_enough = watch.length_s >= COUNTING_S or grown >= MANY_THINGS or watch.is_full
        is_enough |= kind is Resource.CONNECTIONS and _rises_often(readings)
    # Growth that has just ended still fills most of the last part.
    is_enough &= (
        not watch.has_more_requests or watch.readings[-1].used > readings[-1].used or _is_by_time(watch, readings)
    )
    is_steady = _is_steady(readings, lambda each: each.at_s) or _is_steady(readings, lambda each: each.requests)
    return Trend.LEAKS if is_enough and is_steady else Trend.OPEN


def judge_leaks(evidence: Evidence) -> Judgement[Failure]:
    """Find what has kept growing at a steady pace."""
    watches = evidence.own.watches if isinstance(evidence.own, LeakFacts) else ()
    leaks = (_describe(each, evidence) for each in watches if find_trend(each) is Trend.LEAKS)
    return Judgement(risks=drop_echoes(leaks, evidence))


def list_open_questions(facts: LeakFacts) -> Iterator[str]:
    """Yield what the search for leaks has left unknown."""
    yield from facts.unwatched
    for subject, same in group(facts.watches, lambda each: each.gauge.subject).items():
        trends = list(map(find_trend, same))
        if Trend.LEAKS in trends:
            continue
        if Trend.HIDDEN in trends:
            yield f"whether {subject} would level off: it was filling a heap that is mapped in advance, as a JVM's is"
        elif Trend.OPEN in trends:
            watch = same[trends.index(Trend.OPEN)]
            values = " to ".join(format_amount(watch.gauge.kind, watch.readings[at].used) for at in (0, -1))
            yield f"whether {subject} would level off: a pod went from {values} in {watch.length_s:.0f} s"


def _name_destination(gauge: Gauge, evidence: Evidence) -> str:
    """Return where most of a pod's connections lead, as in ` to postgres`, if that is known."""
    held = (one for each in evidence.facts.get(gauge.pod, ())[-1:] for one in each.open_connections)
    if gauge.kind is not Resource.CONNECTIONS or not (most := max(held, key=lambda each: each.count, default=None)):
        return ""
    names = (each.name for each in evidence.dependencies if most.address in each.addresses)
    return f" to {next(names, f'{most.address}:{most.port}')}"


def _describe(watch: Watch, evidence: Evidence) -> Cause:
    gauge, readings = watch.gauge, _keep_lasting(watch.readings)
    first, last = readings[len(readings) // PARTS], readings[-1]
    grown, requests, length_s = last.used - first.used, last.requests - first.requests, last.at_s - first.at_s
    left = max(0, gauge.limit - last.used) / grown
    text = f"{gauge.subject}{_name_destination(gauge, evidence)} grew by "
    if watch.has_more_requests and requests and not _is_by_time(watch, readings):
        text += f"{format_amount(gauge.kind, grown / requests)} with each request"
        text += f", and did not level off in {_round(last.requests):,} requests to a pod"
        until = f"after about {_round(left * requests):,} more requests"
    else:
        text += f"{format_amount(gauge.kind, 60 * grown / length_s)} a minute in a pod"
        text += f", and did not level off in {watch.length_s:.0f} s"
        until = f"in {format_time(left * length_s)}"
    text += f"; it reaches {format_limit(gauge)} {until}" if gauge.limit else "; only its node limits that"
    return Cause(gauge.kind.rule, gauge.workload, text, _ADVICE[gauge.kind])


def _round(count: float) -> int:
    """Return a number with two significant digits."""
    return int(round(count, 1 - int(math.log10(count)))) if count >= 1 else 0
