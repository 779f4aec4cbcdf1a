"""Finds the pods that their readiness probes took out of service in an outage, although they served every request."""

from collections.abc import Iterator
from dataclasses import replace

from argosy._diagnosis.traffic.scene import group
from argosy._faults.engine.causes.explain import build_scene
from argosy._faults.engine.causes.outages import explain_needless_outage, has_only_timed_out
from argosy._faults.engine.evidence import Evidence, Failure, PodTimeline, Request
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.readiness import is_health_request
from argosy._faults.engine.judges.requests import list_failed
from argosy._faults.engine.needs import Effect, describe_need


def list_withheld(evidence: Evidence) -> Iterator[PodTimeline]:
    """Yield a pod of each workload whose readiness probe alone has made its requests fail."""
    for name, direct in group(evidence.direct, lambda each: each.pod).items():
        pod = next((each for each in evidence.pods if each.name == name), None)
        if pod and _has_served(evidence, pod, direct) and _was_withheld(evidence, pod, direct):
            yield pod


def _has_served(evidence: Evidence, pod: PodTimeline, direct: list[Request]) -> bool:
    by_name = group(direct, lambda each: each.name)
    if by_name.keys() != {name for name, own in evidence.serving.items() if pod.workload in own}:
        return False
    if all(is_health_request(name, evidence.health_requests, pod.pod) for name in by_name):
        return False
    # A request that a slow dependency delays needs it. One that a dead dependency delays has got by without it.
    is_dead = evidence.outage.fails_at_once or evidence.outage.keeps_waiting
    needs = (
        describe_need(own, [each for each in evidence.baseline if each.name == name], evidence.request_timeout_s)
        for name, own in by_name.items()
    )
    return all(each.effect is Effect.NONE or (is_dead and each.effect is Effect.SLOWER) for each in needs)


def _was_withheld(evidence: Evidence, pod: PodTimeline, direct: list[Request]) -> bool:
    names, pods = {each.name for each in direct}, [each for each in evidence.pods if each.workload == pod.workload]
    times_s = direct[0].sent_s, direct[-1].ended_s
    if not pod.was_ready(evidence.fault_s) or any(each.was_ready(at_s) for each in pods for at_s in times_s):
        return False
    lost = [
        each for each in list_failed(evidence.list_sent(evidence.fault_s, evidence.healed_s)) if each.name in names
    ]
    # Requests that had failed in ready pods do need the dependency, at least when a cache misses or many wait.
    has_failed = any(each.pod == one.name and one.was_ready(each.sent_s) for each in lost for one in pods)
    return bool(lost) and not has_failed and bool(explain_needless_outage(build_scene(evidence), evidence, pod))


def is_only_risk(evidence: Evidence, pod: PodTimeline) -> bool:
    """Return whether the probe may be right: nobody has said that these requests matter, or it guards a singleton."""
    return evidence.has_guessed_requests or pod.workload in evidence.singletons


def judge_needless_outages(evidence: Evidence) -> Judgement[Failure]:
    """Give the risks for the probes that may be right."""
    risks = []
    for pod in (each for each in list_withheld(evidence) if is_only_risk(evidence, each)):
        if evidence.is_overloaded and has_only_timed_out(evidence, pod.name):
            continue
        for cause in explain_needless_outage(build_scene(evidence), evidence, pod):
            if pod.workload in evidence.singletons:
                cause = replace(
                    cause, advice=f"Keep it if the pod must not serve without a lock in {evidence.subject}."
                )
            risks.append(cause)
    return Judgement(risks=risks)
