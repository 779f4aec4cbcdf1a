"""Reads the log of calls for a scenario: how often dependencies were called, and which calls were made twice."""

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import group
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import CallCount, CallGrowth, Dependency, Evidence, Repeat, trace_users
from argosy._faults.engine.exchanges import list_addresses
from argosy._faults.engine.traffic.call_log import Made
from argosy._kube.objects import meta

USUAL_S: Final = 15.0
LATEST_S: Final = 10.0
LEAST_S: Final = 2.5
"""A shorter time has too few calls to compare."""

type Span = tuple[float, float]


def list_calls(bench: Bench, dependency: Dependency, since_s: float = 0.0) -> list[Made]:
    """Return the calls that a dependency's users have made to it since a time."""
    addresses, ports = list_addresses(bench, dependency), dependency.ports
    return [
        each
        for each in bench.calls
        if each.call.at_s >= since_s
        and each.workload in dependency.users
        and each.call.server in addresses
        and (each.call.port in ports or not ports)
    ]


def speaks_http(bench: Bench, dependency: Dependency) -> bool:
    """Return whether a dependency has been called in plain HTTP/1."""
    return any(each.call.host for each in list_calls(bench, dependency))


def measure_growth(bench: Bench, evidence: Evidence, calm_s: float) -> list[CallGrowth]:
    """Compare the calls in an outage, and at its end if it has not recovered, with those since `calm_s`."""
    usual = max(calm_s, evidence.fault_s - USUAL_S), evidence.fault_s
    # Some faults have no end, because the old connections never work again.
    is_held = evidence.healed_s - evidence.fault_s >= LEAST_S
    during = evidence.effective_s or evidence.fault_s, evidence.healed_s if is_held else evidence.ended_s
    after = (max(evidence.healed_s, evidence.ended_s - LATEST_S), evidence.ended_s) if evidence.trouble else None
    if evidence.dependency:
        return list(compare_calls(bench, evidence.dependency, usual, during, after))
    return [one for each in bench.topology.dependencies for one in compare_calls(bench, each, usual, None, after)]


def compare_calls(
    bench: Bench,
    dependency: Dependency,
    usual: Span,
    during: Span | None,
    after: Span | None,
    extra_rate: float = 0.0,
) -> Iterator[CallGrowth]:
    """Yield each user's calls in some times. `extra_rate` requests a second were sent beside the steady ones."""
    sent = bench.traffic.list_since(usual[0])
    # A command sends an unknown number of requests, and calls that went uncounted would make any others seem many.
    if any(each.is_command for each in sent) or bench.calls.missed_s >= usual[0] or bench.calls.problem:
        return
    looks = [each.sent_s for ledger in bench.traffic.ledgers for each in ledger.list_looks()]

    def count(span: Span | None, made: Sequence[Made]) -> CallCount | None:
        if span is None or (length_s := span[1] - span[0]) < LEAST_S:
            return None
        begun_s, ended_s = span
        own = [each for each in made if begun_s <= each.call.at_s < ended_s]
        requests = sum(begun_s <= each.sent_s < ended_s for each in sent) + round(extra_rate * length_s)
        looked = sum(begun_s <= each < ended_s for each in looks)
        return CallCount(length_s, len(own), len({each.pod for each in own}), requests, looked)

    for workload, made in group(list_calls(bench, dependency, usual[0]), lambda each: each.workload).items():
        if before := count(usual, made):
            yield CallGrowth(workload, dependency.name, before, count(during, made), count(after, made))


def list_repeats(bench: Bench, since_s: float, until_s: float = math.inf) -> list[Repeat]:
    """Return the POST and PATCH calls for the check's keys that were made again between two times."""
    keyed = [
        (dependency.name, each)
        for dependency in (bench.topology.dependencies if any(each.call.keys for each in bench.calls) else ())
        for each in list_calls(bench, dependency)
        # A call that was turned down has done no work, and must be made again.
        if each.call.keys and each.call.status < 300
    ]
    if not keyed:
        return []
    sent_s = {each.key: each.sent_s for each in bench.traffic.list_since(0.0) if each.key}
    looks = group((each for ledger in bench.traffic.ledgers for each in ledger.list_looks()), lambda each: each.key)
    workloads = {meta.name(each): name_workload(each) for each in bench.observer.pods.list(bench.settings.namespace)}

    def is_for_look(made: Made, key: str) -> bool:
        """The check itself looks for a key several times, and a search may be a POST."""
        callers = {made.workload, *trace_users(bench.topology.dependencies, [made.workload])}
        waiting = (each for each in looks.get(key, ()) if each.sent_s <= made.call.at_s <= each.ended_s)
        return any(workloads.get(each.pod, made.workload) in callers for each in waiting)

    by_work: dict[tuple[str, str, str, str, int], list[Made]] = {}
    for name, made in keyed:
        call = made.call
        key = next((each for each in call.keys if each in sent_s), None)
        if key and not is_for_look(made, key):
            by_work.setdefault((key, name, call.method, call.host, call.checksum), []).append(made)
    return [
        Repeat(
            key,
            again.workload,
            name,
            method,
            sent_s[key],
            again.call.at_s,
            was_answered=bool(first.call.status),
            is_other_pod=first.pod != again.pod,
            is_idempotent=0 != first.call.idempotency == again.call.idempotency,
        )
        for (key, name, method, *_), same in by_work.items()
        for first, again in itertools.pairwise(sorted(same, key=lambda each: each.call.at_s))
        if since_s <= again.call.at_s <= until_s
    ]
