"""Draws one run of a scenario from the requests that its judges saw. This is pure."""

import itertools
from collections.abc import Collection, Iterator
from typing import Final

from argosy._diagnosis.traffic.scene import group
from argosy._faults.check.judging.attempts import Attempt
from argosy._faults.engine.evidence import PodTimeline, Symptom
from argosy._faults.report.plot import Band, Event, Mark, Plot

EXIT_RESOLUTION_S: Final = 1.0
LEGEND: Final = {
    "acknowledged": "succeeded",
    "rejected": "failed without counting against it",
    "anomaly": "count against the application",
}


def draw_run(attempt: Attempt) -> Plot | None:
    """Return the plot of a run, or None if it sent no request. Its time 0 is the start of the fault."""
    if (evidence := attempt.evidence) is None:
        return None
    fault_s, failures = evidence.fault_s, [each.failure for each in attempt.findings]
    sent = {(each.name, each.sent_s): each for each in evidence.list_sent()}
    lost = [write.request for failure in failures for write in failure.writes]
    if lost:  # They are counted among all writes since the last disturbance, which begin well before the fault.
        sent |= {(each.request.name, each.request.sent_s): each.request for each in evidence.writes}
    # A request that only a retry saved counts under the pod that failed it first.
    failed = [request for failure in failures for request in failure.requests]
    counted = {(each.name, each.sent_s): each for each in (*failed, *lost)}
    marks = []
    for key, request in (sent | counted).items():
        tone = "rejected" if request.has_failed else "acknowledged"
        marks.append(
            Mark(request.sent_s - fault_s, request.latency_s, "anomaly" if key in counted else tone, request.pod)
        )
    if not marks:
        return None
    start_s = min(0.0, *(each.at_s for each in marks))
    end_s = max(evidence.ended_s - fault_s, *(each.at_s for each in marks))
    restarted = [pod for each in failures if each.symptom is Symptom.RESTARTS for pod in each.pods]
    events = [
        each._replace(at_s=each.at_s - fault_s)
        for pod in evidence.pods
        for each in _list_events(pod, restarted)
        if start_s <= each.at_s - fault_s <= end_s
    ]
    events.sort(key=lambda each: each.at_s)  # Events of the same moment keep the order of `_list_events`.
    begun_s = (evidence.effective_s or fault_s) - fault_s
    bands = [Band(begun_s, evidence.healed_s - fault_s, evidence.kind, evidence.text)] if evidence.healed_s else []
    legend = LEGEND
    if lost:
        legend = LEGEND | {"anomaly": "failed or lost their keys" if failed else "lost their keys"}
    return Plot("Requests", legend, end_s, marks, bands, events, start_s=start_s)


def _list_events(pod: PodTimeline, restarted: Collection[str]) -> Iterator[Event]:
    stages = (
        (pod.created_s, "is created", "ok"),
        (pod.deleted_s, "is deleted", "busy"),
        (pod.gone_s, "is gone", "busy"),
    )
    yield from (Event(at_s, pod.name, text, tone) for at_s, text, tone in stages if at_s is not None)
    for name, exits in group(pod.exits, lambda each: each.container).items():
        starts_s = [at_s for at_s, each in pod.starts if each == name]
        # An exit's time may be up to a second late, and so seem to follow the restart.
        for end, restart_s in itertools.zip_longest(exits, starts_s[1 : len(exits) + 1]):
            is_late = restart_s is not None and 0 < end.at_s - restart_s <= EXIT_RESOLUTION_S
            text, tone = f"{name} exits with code {end.code}", "bad" if pod.name in restarted else "busy"
            yield Event(restart_s if is_late else end.at_s, pod.name, text, tone)
    yield from (Event(at_s, pod.name, f"starts the container {name}", "ok") for at_s, name in pod.starts)
    for word, changes in (("ready", pod.ready), ("an endpoint", pod.endpoint)):
        for index, (at_s, value) in enumerate(changes):
            if index or value:  # Every pod begins as neither.
                yield Event(
                    at_s, pod.name, f"is {word}" if value else f"is no longer {word}", "ok" if value else "busy"
                )
    yield from (Event(each.at_s, pod.name, each.message, "busy") for each in pod.events if each.reason == "Unhealthy")
