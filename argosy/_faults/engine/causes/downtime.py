"""Says when a singleton was away, and explains the requests that it lost after the user's limit had run out."""

import math
from collections.abc import Iterator, Sequence

from argosy._diagnosis.traffic.availability import find_gaps
from argosy._diagnosis.traffic.scene import PROXY_LAG_S, SLACK_S, Explained, Scene, format_seconds, shorten
from argosy._faults.engine.evidence import Category, Cause, Evidence, Request


def list_absences(evidence: Evidence, scene: Scene, workload: str) -> list[tuple[float, float]]:
    """Return when a singleton had no serving pod, or a stopping one. An outage is no restart of it."""
    pods = scene.pods_of(workload)
    is_scaled = sum(each.existed(evidence.fault_s - SLACK_S) for each in pods) > 1  # By an HPA or a step.
    if is_scaled or evidence.category in (Category.OUTAGE, Category.CALM):
        return []
    times = [(each.begun_s, each.ended_s) for each in find_gaps(scene, workload)]
    times += [(each.deleted_s, each.gone_s or math.inf) for each in pods if each.deleted_s]
    merged: list[tuple[float, float]] = []
    for begun_s, ended_s in sorted(each for each in times if each[1] >= evidence.fault_s):
        is_joined = bool(merged) and begun_s <= merged[-1][1]
        first_s, last_s = merged.pop() if is_joined else (begun_s, ended_s)
        merged.append((first_s, min(max(last_s, ended_s), evidence.ended_s)))
    return merged


def explain_downtimes(evidence: Evidence, scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the requests that failed while a singleton with a limit was away. Those within it were excused."""
    for workload, limit_s in evidence.max_downtimes_s.items():
        needing = [each for each in lost if each.name in evidence.singletons.get(workload, ())]
        for begun_s, ended_s in list_absences(evidence, scene, workload):
            until_s = ended_s + evidence.endpoint_delay_s + PROXY_LAG_S
            if own := [each for each in needing if begun_s + limit_s - SLACK_S <= each.sent_s <= until_s]:
                away = format_seconds(ended_s - begun_s)
                text = f"the singleton {shorten(workload)} was away for {away}, and its maxDowntime is {limit_s:g} s"
                advice = "Let it stop and start sooner, or raise its maxDowntime."
                yield Explained(Cause("downtime-too-long", workload, text, advice), own)
