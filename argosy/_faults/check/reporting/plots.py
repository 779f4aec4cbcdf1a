"""Draws one run of a scenario from the requests that its judges saw. This is pure."""

from collections.abc import Collection, Iterator
from typing import Final

from argosy._faults.check.judging.attempts import Attempt
from argosy._faults.engine.evidence import PodTimeline, Symptom
from argosy._faults.report.plot import Band, Event, Mark, Plot

LEGEND: Final = {
    "acknowledged": "succeeded",
    "rejected": "failed without counting against it",
    "anomaly": "count against the application",
}


def draw_run(attempt: Attempt) -> Plot | None:
    """Return the plot of a run, or None if it sent no request."""
    evidence = attempt.evidence
    if evidence is None or not (sent := evidence.list_sent()):
        return None
    start_s, failures = evidence.fault_s, [each.failure for each in attempt.findings]
    # A request that only a retry saved counts under the pod that failed it first.
    counted = {(each.name, each.sent_s): each for failure in failures for each in failure.requests}
    marks = []
    for request in sent:
        tone = "rejected" if request.has_failed else "acknowledged"
        if found := counted.get((request.name, request.sent_s)):
            request, tone = found, "anomaly"
        marks.append(Mark(request.sent_s - start_s, request.latency_s, tone, request.pod))
    restarted = [pod for each in failures if each.symptom is Symptom.RESTARTS for pod in each.pods]
    events = [
        each._replace(at_s=each.at_s - start_s)
        for pod in evidence.pods
        for each in _list_events(pod, restarted)
        if start_s <= each.at_s <= evidence.ended_s
    ]
    band = Band(0.0, evidence.healed_s - start_s, evidence.kind, evidence.text)
    return Plot("Requests", LEGEND, evidence.ended_s - start_s, marks, [band], sorted(events))


def _list_events(pod: PodTimeline, restarted: Collection[str]) -> Iterator[Event]:
    stages = (
        (pod.created_s, "is created", "ok"),
        (pod.deleted_s, "is deleted", "busy"),
        (pod.gone_s, "is gone", "busy"),
    )
    yield from (Event(at_s, pod.name, text, tone) for at_s, text, tone in stages if at_s is not None)
    yield from (Event(at_s, pod.name, f"starts the container {name}", "ok") for at_s, name in pod.starts)
    for end in pod.exits:
        tone = "bad" if pod.name in restarted else "busy"
        yield Event(end.at_s, pod.name, f"{end.container} exits with code {end.code}", tone)
    for word, changes in (("ready", pod.ready), ("an endpoint", pod.endpoint)):
        for index, (at_s, value) in enumerate(changes):
            if index or value:  # Every pod begins as neither.
                yield Event(
                    at_s, pod.name, f"is {word}" if value else f"is no longer {word}", "ok" if value else "busy"
                )
    yield from (Event(each.at_s, pod.name, each.message, "busy") for each in pod.events if each.reason == "Unhealthy")
