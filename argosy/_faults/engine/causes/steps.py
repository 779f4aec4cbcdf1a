"""Explains the requests that undisturbed pods failed because of the user's step, as in a migration."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import PROXY_LAG_S, Explained, Scene, format_errors, format_seconds, shorten
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, PodTimeline, Request
from argosy._kube.objects import meta

QUIET_S: Final = 5.0
"""Only their times link the failures to a Job, so they must begin while it runs, and stay away this long after it."""
MIN_FAILURES: Final = 2
CATCH_UP_S: Final = 3.0
"""How long a server may take to work off the requests that waited."""


def explain_step_jobs(evidence: Evidence, scene: Scene, lost: Sequence[Request]) -> Iterator[Explained]:
    """Explain the failures that began while a container of the step ran to completion."""
    failed = [each for each in lost if scene.is_general(each)]
    if evidence.category is not Category.STEP or len(failed) < MIN_FAILURES:
        return
    first = min(failed, key=lambda each: each.ended_s)
    # A server may also migrate as it starts, so the new pods are the last suspects.
    for pod, subject, begun_s, ended_s in (*_list_runs(evidence), *_list_starts(evidence)):
        if not begun_s - PROXY_LAG_S <= first.ended_s or first.sent_s > ended_s + PROXY_LAG_S:
            continue
        workload = next(iter(scene.serving.get(first.name, ())), pod.workload)
        shared = _name_shared_dependency(evidence, pod, workload)
        is_job = ended_s < math.inf
        ran = f"{subject} ran for {format_seconds(ended_s - begun_s)}" if is_job else f"{subject} started"
        ran += f", connected to {shared}" if shared else ""
        during = [each for each in failed if is_job and each.sent_s <= ended_s + CATCH_UP_S]
        names = " and ".join(sorted({each.name for each in failed}))
        if during and all(each.sent_s > ended_s + CATCH_UP_S + QUIET_S for each in failed[len(during) :]):
            is_waiting = sum(each.has_waited for each in during) * 2 > len(during)
            text = (
                f"{ran}, and until it ended, running pods of {shorten(workload)} "
                f"{'waited and ' if is_waiting else ''}failed {names} ({format_errors(during)})"
            )
            # Pods that wait may also fail their probes and leave the endpoints.
            until_s = max(each.ended_s for each in during) + evidence.endpoint_delay_s + CATCH_UP_S
            unrouted = [each for each in lost if not each.pod and first.sent_s <= each.sent_s <= until_s]
            yield Explained(
                Cause("step-blocks-requests", workload, text, _advise_on_locks(shared)), [*during, *unrouted]
            )
            return
        old = [
            each for each in lost if (found := scene.find_pod(each)) and (found.created_s or 0.0) < evidence.fault_s
        ]
        if set(failed) <= set(old) and _new_pods_serve(scene, first.name, evidence.fault_s):
            text = (
                f"{ran}, and from then on the old pods of {shorten(workload)} failed {names} "
                f"for {format_seconds(old[-1].ended_s - old[0].sent_s)} ({format_errors(old)}), "
                "while the new ones served it"
            )
            advice = (
                "Keep each migration compatible with the running version: add first, and remove in a later release."
            )
            yield Explained(Cause("step-breaks-old-pods", workload, text, advice), old)
            return


def explain_stall(evidence: Evidence, scene: Scene, failure: Failure) -> Iterator[Cause]:
    """Explain a stall that began and ended with a container of the step."""
    name = failure.requests[0].name
    first_s, last_s = min(each.sent_s for each in failure.requests), min(each.ended_s for each in failure.requests)
    for pod, subject, begun_s, ended_s in _list_runs(evidence):
        if begun_s - PROXY_LAG_S <= first_s and last_s <= ended_s + CATCH_UP_S:
            workload = next(iter(scene.serving.get(name, ())), pod.workload)
            ran = f"{subject} ran for {format_seconds(ended_s - begun_s)}"
            text = f"{ran}, and meanwhile {shorten(workload)} kept {name} waiting"
            advice = _advise_on_locks(_name_shared_dependency(evidence, pod, workload))
            yield Cause("step-blocks-requests", workload, text, advice)
            return


def _advise_on_locks(dependency: str) -> str:
    return (
        f"Do not let a migration hold a lock in {dependency or 'the database'} that requests need: use short "
        "transactions and a lock timeout, and build indexes concurrently."
    )


def _list_runs(evidence: Evidence) -> Iterator[tuple[PodTimeline, str, float, float]]:
    """Yield each pod, name, start and end of a Job's container or an init container that ran during the step."""
    for pod in evidence.pods:
        spec = meta.spec(pod.pod)
        inits = {each["name"] for each in spec.get("initContainers") or () if not each.get("restartPolicy")}
        is_job = spec.get("restartPolicy", "Always") != "Always"
        for begun_s, name in pod.starts:
            if begun_s >= evidence.fault_s and (is_job or name in inits):
                ends = (each.at_s for each in pod.exits if each.container == name and each.at_s >= begun_s)
                subject = pod.workload if is_job else f"init container {name} of {shorten(pod.workload)}"
                yield pod, subject, begun_s, min(ends, default=pod.gone_s or evidence.ended_s)


def _list_starts(evidence: Evidence) -> list[tuple[PodTimeline, str, float, float]]:
    """Return the first new pod of each workload, like a run that never ends."""
    first: dict[str, PodTimeline] = {}
    for pod in sorted((each for each in evidence.pods if each.starts), key=lambda each: each.starts[0][0]):
        if (pod.created_s or 0.0) >= evidence.fault_s and not pod.workload.startswith("job/"):
            first.setdefault(pod.workload, pod)
    return [
        (pod, f"the new version of {shorten(pod.workload)}", pod.starts[0][0], math.inf) for pod in first.values()
    ]


def _name_shared_dependency(evidence: Evidence, pod: PodTimeline, workload: str) -> str:
    facts = evidence.facts.get(pod.name, ())
    dialled = {each.address for one in facts for each in one.connections if each.outcome == "connected"}
    shared = (each for each in evidence.dependencies if workload in each.users and dialled & set(each.addresses))
    return " and ".join(each.name for each in shared)


def _new_pods_serve(scene: Scene, name: str, since_s: float) -> bool:
    new = (pod for pod in scene.pods if (pod.created_s or 0.0) >= since_s - PROXY_LAG_S)
    return any(scene.list_successes(pod, name, since_s, float("inf")) for pod in new)
