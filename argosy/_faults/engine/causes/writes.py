"""Explains acknowledged writes and jobs that were lost, by the pod that ended or the fault that held meanwhile."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import format_seconds, group, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.causes.outages import describe_fault, name_dependency
from argosy._faults.engine.evidence import Category, Cause, Evidence, PodTimeline, Write
from argosy._kube.objects import meta, storage

SLACK_S: Final = 1.0
"""The resolution of the time of a container's exit."""
NEAR_S: Final = 3.0
_KILLED: Final = 137
_AFTER_GRACE: Final = "was killed at the end of its grace period"


class _End(NamedTuple):
    """The moment at which a pod lost what it had only in its memory."""

    at_s: float
    pod: PodTimeline
    how: str


def explain_lost_writes(evidence: Evidence, lost: Sequence[Write]) -> list[Cause]:
    """Return the causes, starting with the one that explains most."""
    if stopped := _describe_stopped_consumer(evidence, lost):
        return [stopped]
    ends = sorted(_list_ends(evidence), key=lambda each: each.at_s)
    starting = group(lost, lambda write: _find_starting_workload(evidence, ends, write))
    lost = starting.pop(None, [])
    blamed = group(lost, lambda write: _find_end(evidence, ends, write))
    causes = [_describe_start(workload, writes) for workload, writes in starting.items() if workload]
    for index, writes in sorted(blamed.items(), key=lambda item: -len(item[1])):
        cause = _describe_outage(evidence, writes) if index is None else _describe_end(evidence, ends[index], writes)
        causes += [cause] if cause else []
    return causes


def _is_overtaken(evidence: Evidence, write: Write) -> bool:
    """Return whether a key's pod has later acknowledged one that was kept, so that no buffer of its own held it."""
    later = (each for each in evidence.writes if each.done > write.done + SLACK_S)
    return any(each.is_kept and each.request.pod == write.request.pod for each in later)


def _find_starting_workload(evidence: Evidence, ends: Sequence[_End], write: Write) -> str | None:
    """Return the workload of a pod that was starting when a job was queued, if no pod's end explains its loss."""
    # A worker may have held a job for any time, but a server's own thread only briefly.
    is_near_an_end = any(
        each.pod.workload in evidence.workers or -SLACK_S < each.at_s - write.done < NEAR_S for each in ends
    )
    if write.seen_s is not None or is_near_an_end or not _is_overtaken(evidence, write):
        return None
    for pod in (each for each in evidence.pods if each.created_s and each.starts):
        ready_s = next((at_s for at_s, is_ready in pod.ready if is_ready), evidence.ended_s)
        # A worker without a probe is ready at once, and then its start says nothing.
        if pod.starts[0][0] - SLACK_S <= write.done <= ready_s and ready_s > pod.starts[0][0] + SLACK_S:
            return pod.workload
    return None


def _describe_start(workload: str, writes: Sequence[Write]) -> Cause:
    text = (
        f"{shorten(workload)} loses jobs while it starts: {pluralize(len(writes), 'lost key')} came while a new pod "
        "ran but was not ready, and later ones were kept"
    )
    return Cause("job-lost-at-start", workload, text, "Take no job from the queue until the pod can handle it.")


def _describe_stopped_consumer(evidence: Evidence, lost: Sequence[Write]) -> Cause | None:
    """Blame the workers if nothing has been finished since some moment of an outage, although that is over."""
    if evidence.dependency is None or evidence.category is not Category.OUTAGE:
        return None
    later = [each for each in evidence.writes if each.done > evidence.healed_s + evidence.request_timeout_s]
    workers = [each for each in evidence.workers if each in evidence.dependency.users]
    if not workers or not later or any(each.seen_s is not None for each in (*later, *lost)):
        return None
    text = (
        f"{', '.join(map(shorten, workers))} finishes no job any more: {describe_fault(evidence)}, and none of the "
        f"{pluralize(len(later), 'key')} from well after that was found"
    )
    advice = f"Give the wait for jobs a timeout or keep-alives, and reconnect to {name_dependency(evidence)} or exit."
    return Cause("consumer-stopped", workers[0], text, advice)


def _list_ends(evidence: Evidence) -> Iterator[_End]:
    for pod in evidence.pods:
        main = {each["name"] for each in meta.spec(pod.pod).get("containers") or ()}  # An init container ends anyway.
        exits = [each for each in pod.exits if each.at_s >= evidence.fault_s - SLACK_S and each.container in main]
        if evidence.category is Category.LOSS and pod.name in evidence.hit:
            yield _End(evidence.fault_s, pod, "was cut off with its node" if evidence.lost_nodes else "was killed")
        elif exits and exits[0].at_s < (pod.deleted_s or evidence.ended_s) - SLACK_S:
            yield _End(exits[0].at_s, pod, f"exited with code {exits[0].code}")
        elif pod.deleted_s and pod.deleted_s >= evidence.fault_s - SLACK_S:
            is_killed = any(each.code == _KILLED for each in exits)
            ended_s = max([each.at_s for each in exits] or [pod.gone_s or pod.deleted_s])
            yield _End(ended_s, pod, _AFTER_GRACE if is_killed else "stopped")


def _find_end(evidence: Evidence, ends: Sequence[_End], write: Write) -> int | None:
    """Return the index of the first end since a write was last known to exist, preferably of the pod that took it."""
    if write.seen_s is None and _is_during_outage(evidence, write):
        return None
    known_s = write.seen_s or write.request.sent_s
    later = [index for index, each in enumerate(ends) if each.at_s + SLACK_S >= known_s]
    # A worker whose node is cut off, or that is about to be noticed as dead, may still be handed a job.
    if not later and evidence.category is Category.LOSS and known_s <= evidence.healed_s:
        later = list(range(len(ends)))
    own = (index for index in later if ends[index].pod.name == write.request.pod)
    return next(own, later[0] if later else None)


def _is_during_outage(evidence: Evidence, write: Write) -> bool:
    return (
        evidence.outage.hinders_calls and evidence.fault_s <= write.done and write.request.sent_s <= evidence.healed_s
    )


def _describe_end(evidence: Evidence, end: _End, writes: Sequence[Write]) -> Cause:
    name, count = shorten(end.pod.workload), pluralize(len(writes), "key")
    moment = f"{end.pod.name} {end.how} {format_seconds(end.at_s - evidence.fault_s)} into the scenario"
    if seen := [each.seen_s for each in writes if each.seen_s is not None]:
        text = f"{name} loses data with its pod: {pluralize(len(seen), 'key')} had been found before {moment}"
        # The two have different names, so that accepting the loss of recent writes does not accept that of all.
        if storage.pod_pvc_names(end.pod.pod):
            rule, advice = "unsynced-data-lost", "Keep the data on its PVC, and sync it before acknowledging it."
        else:
            rule, advice = "data-lost-with-pod", "Keep the data on a PVC or in a database."
        if end.how == _AFTER_GRACE:
            advice += " If it saves its data when it stops, let that end within terminationGracePeriodSeconds."
        return Cause(rule, end.pod.workload, text, advice)
    last = f"the last of them {format_seconds(end.at_s - max(each.done for each in writes))} before"
    if end.pod.workload in evidence.workers:
        text = f"{name} loses the jobs that it has taken: {moment}, and nothing finished the work on {count}"
        advice = (
            "Acknowledge a job only once it is done, and have the queue hand out again what a dead worker held, as "
            "Celery does with `task_acks_late`. If that takes longer, raise --recovery-timeout."
        )
        return Cause("job-lost-with-worker", end.pod.workload, text, advice)
    text = f"{name} loses what it has accepted but not stored: {moment}, with {count} acknowledged, {last}"
    advice = (
        "Respond only once the write or job is stored where it outlives the pod, and not in a buffer or a thread."
    )
    return Cause("accepted-before-stored", end.pod.workload, text, advice)


def _describe_outage(evidence: Evidence, writes: Sequence[Write]) -> Cause | None:
    if evidence.category is not Category.OUTAGE:
        return None
    during = [each for each in writes if each.done >= evidence.fault_s and each.request.sent_s <= evidence.healed_s]
    dependency, first = name_dependency(evidence), min(writes, key=lambda each: each.done)
    front = next((pod.workload for pod in evidence.pods if pod.name == first.request.pod), "")
    offset_s = first.done - evidence.fault_s
    when = f"{format_seconds(abs(offset_s))} {'after' if offset_s > 0 else 'before'} that began"
    text = (
        f"work is dropped instead of retried: {describe_fault(evidence)}, and {first.request.pod or 'a pod'} "
        f"acknowledged the first of {pluralize(len(writes), 'lost key')} {when}"
    )
    advice = f"Fail the request if {dependency} has not stored it, and let a worker retry a job that has failed."
    is_near = during or any(abs(each.done - evidence.fault_s) < evidence.request_timeout_s for each in writes)
    return Cause("dropped-on-error", front, text, advice) if is_near else None
