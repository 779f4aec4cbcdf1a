"""Works out what each request did while a dependency was at fault, and what later scenarios learn from it. Pure."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from statistics import median
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.engine.evidence import Evidence, Request
from argosy._faults.engine.judges.growth import Series
from argosy._faults.engine.judges.requests import list_failed
from argosy._faults.engine.learnt import Fact, Lesson

NOTICEABLE_S: Final = 0.05


@dataclass(frozen=True)
class CallFacts:
    """What a fault of the calls to a dependency has met."""

    has_missed: bool
    """Whether no packet met it, because the application had no use for the dependency."""
    gauges: Sequence[Series] = ()


class Effect(Enum):
    """What a fault did to one request."""

    NONE = auto()
    SLOWER = auto()
    WAITS = auto()
    FAILS = auto()
    UNKNOWN = auto()


class Need(NamedTuple):
    """An effect, and its cell in the report's table."""

    effect: Effect
    text: str


def measure_needs(evidence: Evidence) -> dict[str, Need]:
    """Return the effect of a dependency's fault on each request."""
    restarted = evidence.list_restarted(but=evidence.workers)
    workloads = {each.workload for each in evidence.pods if each.name in restarted}
    # A request that the healing has saved says nothing about the fault.
    sent = [each for each in evidence.list_sent() if each.has_failed or each.ended_s < evidence.healed_s]
    begun_s = min((each.sent_s for each in list_failed(sent)), default=evidence.fault_s)
    needs = {
        name: describe_need(
            [each for each in sent if each.name == name and begun_s <= each.sent_s < evidence.healed_s],
            [each for each in evidence.baseline if each.name == name],
            evidence.request_timeout_s,
        )
        for name in evidence.serving
    }
    for name, serving in evidence.serving.items():
        # If pods on its way restart, a request fails and waits whatever it needs.
        if workloads & set(serving) or (workloads and needs[name].effect is not Effect.NONE):
            needs[name] = Need(Effect.UNKNOWN, "pods restart")
    return needs


def describe_need(requests: Sequence[Request], baseline: Sequence[Request], timeout_s: float) -> Need:
    """Return the effect that the requests of one name show, compared with those without a fault."""
    if not requests:
        return Need(Effect.UNKNOWN, "unknown")
    if not (failed := list_failed(requests)):
        usual_s, latency_s = (median([each.latency_s for each in group] or [0.0]) for group in (baseline, requests))
        is_slower = latency_s > 2 * usual_s + NOTICEABLE_S
        return Need(Effect.SLOWER, f"ok in {latency_s:.1f} s") if is_slower else Need(Effect.NONE, "ok")
    if any(each.outcome is Outcome.TIMED_OUT for each in failed):
        return Need(Effect.WAITS, f"waits over {timeout_s:g} s")
    ((error, _),) = Counter(each.error for each in failed).most_common(1)
    return Need(Effect.FAILS, f"{'fails' if len(failed) * 2 > len(requests) else 'some fail'} ({error})")


def learn(name: str, runs: Sequence[Evidence], has_passed: Mapping[str, bool], *, is_all: bool) -> Iterator[Fact]:
    """Yield what the faults of one dependency have shown.

    `has_passed` has the kinds of those that reached a verdict. `is_all` is whether each one that teaches did.
    """
    refusals = [each for each in runs if each.outage.fails_at_once]
    if any(each.read_own(CallFacts).has_missed for each in refusals):
        yield Fact(Lesson.UNUSED, name)
    if any(has_passed.get(each.kind) is False for each in refusals):
        yield Fact(Lesson.HARMFUL, name)
    needs = [(each, *need) for each in runs if each.kind in has_passed for need in measure_needs(each).items()]
    if is_all and all(need.effect is Effect.NONE for _, _, need in needs):
        yield Fact(Lesson.UNNEEDED, name)
    if any(has_passed.get(each.kind) for each in refusals):
        for run, request, need in needs:
            if run.outage.keeps_waiting and need.effect in (Effect.NONE, Effect.SLOWER):
                yield Fact(Lesson.NOT_NEEDED_BY, name, request)
