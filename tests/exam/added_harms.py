"""Adds single harms to the saved runs that have passed. Run this module to list what the allowances then claim."""

from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import NamedTuple

from argosy._diagnosis.traffic.samples import Outcome
from argosy._faults.check.judging.attempts import Attempt, assess
from argosy._faults.engine.account.allowances import Rule
from argosy._faults.engine.account.harms import Kind
from argosy._faults.engine.evidence import Category, Evidence, Exit, FailedJob, PodTimeline, Request, Write
from argosy._kube.objects import meta
from tests.exam import saved_runs
from tests.exam.cases import Sort, load_cases

SHARES = (0.05, 0.5, 0.95)
"""How far into a run, or into each of its periods, a harm is added."""


class Addition(NamedTuple):
    """One harm, in one pod at one time."""

    attempt: Attempt
    kind: Kind
    pod: PodTimeline
    at_s: float


def _change_pod(evidence: Evidence, pod: PodTimeline, **fields) -> Evidence:
    return replace(evidence, pods=[replace(each, **fields) if each is pod else each for each in evidence.pods])


def _build_request(evidence: Evidence, pod: PodTimeline, at_s: float) -> Request:
    name = next(name for name, workloads in evidence.serving.items() if pod.workload in workloads)
    return Request(name, at_s, 0.01, "HTTP 500", pod.name, outcome=Outcome.SERVER_ERROR, status=500)


def _add_requests(evidence: Evidence, *added: Request) -> Evidence:
    return replace(evidence, requests=sorted([*evidence.requests, *added], key=lambda each: each.sent_s))


def _lose_key(evidence: Evidence, pod: PodTimeline, at_s: float) -> Evidence:
    read = _build_request(evidence, pod, at_s)
    write = Write("added", replace(read, error="", outcome=Outcome.OK), read.name, last_read=read)
    return replace(evidence, writes=[*evidence.writes, write])


def _end(evidence: Evidence, pod: PodTimeline, at_s: float, code: int, reason: str = "", **fields) -> Evidence:
    end = Exit(meta.spec(pod.pod)["containers"][0]["name"], at_s, code, reason)
    return _change_pod(evidence, pod, exits=[*pod.exits, end], **fields)


def _make_unready(evidence: Evidence, pod: PodTimeline, at_s: float) -> Evidence:
    return _change_pod(evidence, pod, ready=sorted([*pod.ready, (at_s, False), (at_s + 0.001, True)]))


ADDERS: dict[Kind, Callable[[Evidence, PodTimeline, float], Evidence]] = {
    Kind.FAILED_REQUEST: lambda run, pod, at_s: _add_requests(run, _build_request(run, pod, at_s)),
    Kind.LOST_KEY: _lose_key,
    Kind.EXIT: lambda run, pod, at_s: _end(run, pod, at_s, 1),
    Kind.OOM_KILL: lambda run, pod, at_s: _end(run, pod, at_s, 137, "OOMKilled"),
    Kind.GRACE_KILL: lambda run, pod, at_s: _end(run, pod, at_s, 137, deleted_s=at_s - 0.01, grace_s=1),
    Kind.UNREADY: _make_unready,
    Kind.FAILED_JOB: lambda run, _pod, at_s: replace(
        run, failed_jobs=[*run.failed_jobs, FailedJob("job/a", at_s, "")]
    ),
}


def list_additions(name: str) -> Iterator[Addition]:
    """Yield each harm that could be added to the runs of a case that have passed."""
    for attempt in map(assess, saved_runs.judge_once(name).logbook.runs):
        run = attempt.evidence
        if run is None or attempt.outcome != "passed" or run.category is Category.EXPERIMENT:
            continue
        spans = [(each.begun_s, each.ended_s) for each in run.periods] or [(run.fault_s, run.ended_s)]
        served = {each for workloads in run.serving.values() for each in workloads}
        pods = [each for each in run.pods if meta.spec(each.pod).get("restartPolicy", "Always") == "Always"]
        for at_s in (
            begun_s + (ended_s - begun_s) * each
            for begun_s, ended_s in spans
            if ended_s > begun_s + 1
            for each in SHARES
        ):
            for pod in (each for each in pods if each.was_ready(at_s) and each.existed(at_s + 1.0)):
                kinds = set(ADDERS) - (set() if pod.workload in served else {Kind.FAILED_REQUEST, Kind.LOST_KEY})
                # Beside an exit, that is no harm of its own.
                kinds -= {Kind.UNREADY} if any(abs(each.at_s - at_s) < 4 for each in pod.exits) else set()
                yield from (Addition(attempt, each, pod, at_s) for each in sorted(kinds))


def _count_claims(attempt: Attempt, kind: Kind) -> Counter[Rule]:
    return Counter(one.rule for one, harms in attempt.account.claimed for each in harms if each.kind is kind)


def find_effect(added: Addition) -> str | None:
    """Return `changed` or the allowance that claims a harm, or None if it goes unnoticed."""
    before = added.attempt
    after = assess(replace(before.run, evidence=ADDERS[added.kind](before.evidence, added.pod, added.at_s)))
    if (after.outcome, after.risks) != (before.outcome, before.risks):
        return "changed"
    return next(map(str, _count_claims(after, added.kind) - _count_claims(before, added.kind)), None)


def list_correct() -> list[str]:
    """Return the correct applications that have a saved run."""
    return [each for each in saved_runs.list_names() if load_cases()[each].sort is Sort.CORRECT]


def main() -> None:
    """Add every harm to every saved run that has passed, and count what is claimed, by the role of its pod."""
    counts = Counter[tuple[str, ...]]()
    for added in (each for name in saved_runs.list_names() for each in list_additions(name)):
        run, pod = added.attempt.evidence, added.pod
        is_dependency = any(pod.workload in each.workloads for each in run.dependencies)
        role = "worker" if pod.workload in run.workers else "dependency" if is_dependency else "server"
        effect = find_effect(added) or "UNNOTICED"
        where = run.kind, f"{'hit' if pod.name in run.hit else 'other'} {role}"
        counts[(effect,) if effect == "changed" else (effect, added.kind, *where)] += 1
    for key, count in sorted(counts.items()):
        print(f"{count:>7}  {', '.join(key)}")


if __name__ == "__main__":
    main()
