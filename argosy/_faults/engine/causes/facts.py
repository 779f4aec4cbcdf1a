"""Lists what was observed around a failure, for a reader who has to find its cause."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import format_errors, format_seconds, group
from argosy._diagnosis.why.rules.phrases import format_list, pluralize
from argosy._faults.engine.evidence import Evidence, Failure, PodTimeline, Request, Symptom

MAX_FACTS: Final = 8


def list_facts(evidence: Evidence, failure: Failure) -> list[str]:
    """Return what was observed around a failure that has no known cause, as sentences without a final period."""
    facts = [*_describe_errors(evidence, failure), *_describe_writes(evidence, failure)]
    counts = Counter(each.pod or "no known pod" for each in failure.requests)
    if counts:
        facts.append(f"They went to {format_list(f'{pod} ({count})' for pod, count in counts.most_common())}")
    pods = (each for each in evidence.pods if each.name in counts or each.name in failure.pods)
    facts += (_describe_pod(evidence, each) for each in pods)
    return [*filter(None, [evidence.stuck]), *facts][:MAX_FACTS]


def read_output(failed: Iterable[Request]) -> str:
    """Return the end of the output of the last run of a `--traffic` command among these failures, if there is one."""
    return next((each.output for each in reversed(list(failed)) if each.is_command and each.output), "")


def _describe_time(evidence: Evidence, at_s: float) -> str:
    offset_s = at_s - evidence.fault_s
    return f"{format_seconds(abs(offset_s))} {'into' if offset_s >= 0 else 'before'} the scenario"


def _describe_errors(evidence: Evidence, failure: Failure) -> Iterator[str]:
    failed = group((each for each in failure.requests if each.has_failed), lambda each: each.name)
    for name, counted in failed.items():
        lost: Sequence[Request] = counted
        if failure.symptom is Symptom.LASTING_ERRORS:  # It holds only the last errors, which show that they go on.
            lost = [each for each in evidence.list_sent() if each.name == name and each.has_failed] or counted
        span = format_seconds(lost[-1].sent_s - lost[0].sent_s)
        yield f"{name} failed ({format_errors(lost)}) for {span}, starting {_describe_time(evidence, lost[0].sent_s)}"


def _describe_writes(evidence: Evidence, failure: Failure) -> Iterator[str]:
    if not failure.writes:
        return
    times_s = [each.done for each in failure.writes]
    first, last = _describe_time(evidence, min(times_s)), _describe_time(evidence, max(times_s))
    yield f"The first lost key was acknowledged {first}" + (f", and the last {last}" if last != first else "")
    if seen := sum(each.seen_s is not None for each in failure.writes):
        yield f"{pluralize(seen, 'lost key')} had been found earlier"


def _describe_pod(evidence: Evidence, pod: PodTimeline) -> str:
    happened = [(pod.created_s, "was created"), (pod.deleted_s, "was deleted")]
    happened += [(at_s, "became ready" if is_ready else "was not ready") for at_s, is_ready in pod.ready[1:]]
    happened += [(each.at_s, f"exited with code {each.code}") for each in pod.exits]
    during = sorted((at_s, text) for at_s, text in happened if at_s is not None and at_s >= evidence.fault_s)
    story = format_list(f"{text} after {format_seconds(at_s - evidence.fault_s)}" for at_s, text in during)
    text = f"{pod.name} on {pod.node or 'no node'} {story if during else 'did not change'}"
    for last in evidence.facts.get(pod.name, ())[-1:]:
        failing = [f"{each.address}:{each.port} ({each.outcome})" for each in last.failing_connections()]
        failing += [f"{each.name} ({each.outcome})" for each in last.failing_lookups()]
        if failing:
            text += f"; it last failed to reach {format_list(failing)}"
    return text
