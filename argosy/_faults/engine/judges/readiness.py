"""Finds pods that were unready in a scenario which they passed all the same. This is pure."""

import re
from collections.abc import Collection, Iterator
from typing import Final

from argosy._diagnosis.traffic.patches import read_get_path
from argosy._diagnosis.traffic.scene import group, shorten
from argosy._faults.engine.application.patience import measure_start_s
from argosy._faults.engine.evidence import Cause, Evidence, Failure, PodTimeline
from argosy._faults.engine.judges.bursts import is_busy
from argosy._faults.engine.judges.judgement import Judgement
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.pods.probe_request import HEALTH_METHOD

_HEALTH_PATH: Final = re.compile(r"/_?(health(z|y|-?check)?|ready|readyz|readiness|livez|liveness)(/\w*)?$")


def has_health_path(name: str) -> bool:
    """Return whether a request's path has one of the names that are usual for probes."""
    return bool(_HEALTH_PATH.search(read_get_path(name).partition("?")[0]))


def is_health_request(name: str, known: Collection[str], pod: JsonObject) -> bool:
    """Return whether a request only asks a pod how it is. Users request `/` too, even if a probe does."""
    probes = (
        each.get(f"{kind}Probe") or {} for each in meta.spec(pod)["containers"] for kind in ("liveness", "startup")
    )
    paths = {(each.get("httpGet") or {}).get("path") for each in probes} - {"/"}
    return name in known or has_health_path(name) or name.endswith(HEALTH_METHOD) or read_get_path(name) in paths


def judge_readiness_under_load(evidence: Evidence) -> Judgement[Failure]:
    """Find the servers that had no ready pod during a burst, unless this machine was busy."""
    # A restart makes a pod unready too, and is a finding already.
    return Judgement(risks=[] if is_busy(evidence) or evidence.list_restarted() else list(_explain_burst(evidence)))


def judge_readiness_at_start(evidence: Evidence) -> Judgement[Failure]:
    """Find the new pods that needed an optional dependency to become ready."""
    return Judgement(risks=[] if not evidence.has_recovered else list(_explain_start(evidence)))


def _explain_burst(evidence: Evidence) -> Iterator[Cause]:
    serving = {workload for each in evidence.serving.values() for workload in each}
    for workload, pods in group(evidence.pods, lambda each: each.workload).items():
        times_s = (at_s for pod in pods for at_s, is_ready in pod.ready if not is_ready and at_s > evidence.fault_s)
        is_empty = any(not any(pod.was_ready(at_s) for pod in pods) for at_s in times_s)
        if workload in serving and is_empty:
            text = (
                f"during a burst, all pods of {shorten(workload)} failed their readiness probes at once, "
                "so no request could be served at all"
            )
            advice = "Serve the probe apart from the requests, or reject the requests that exceed the capacity."
            yield Cause("unready-under-load", workload, text, advice)


def _explain_start(evidence: Evidence) -> Iterator[Cause]:
    def was_kept_down(pod: PodTimeline) -> bool:
        ends = [each for each in pod.exits if each.code and each.at_s < evidence.healed_s]
        # A pod that is merely slow may not be ready after a shortened outage either.
        has_had_time = not evidence.usual_length_s and evidence.healed_s - evidence.fault_s > measure_start_s(
            [pod.pod]
        )
        # A busy machine makes a pod slow and fails its probes, but does not make it exit.
        is_shown = (
            any(not each.failed_probe for each in ends) if evidence.is_overloaded else bool(ends) or has_had_time
        )
        return not pod.was_ready(evidence.healed_s) and is_shown

    if evidence.dependency and evidence.dependency.is_optional:
        new = (each for each in evidence.pods if each.name in evidence.hit and each.workload not in evidence.workers)
        for workload in sorted({each.workload for each in new if each.created_s and was_kept_down(each)}):
            text = (
                f"a new pod of {shorten(workload)} did not become ready without the optional {evidence.subject}, "
                "so a restart during its outage takes the pod away"
            )
            advice = f"Let it start without {evidence.subject}, and connect later."
            yield Cause("needs-optional-to-start", workload, text, advice)
