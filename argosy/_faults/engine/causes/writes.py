"""Explains acknowledged writes and jobs that were lost, by the pod that ended or the fault that held meanwhile."""

import itertools
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import format_seconds, group, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.causes import dropped_writes
from argosy._faults.engine.evidence import Category, Cause, Evidence, PodTimeline, Write
from argosy._kube.objects import meta, storage

SLACK_S: Final = 1.0
"""The resolution of the time of a container's exit."""
NEAR_S: Final = 3.0
MAX_BUFFERED_S: Final = 10.0
"""For how long a server may hold a write while it stores later ones."""
MIN_SKIPPED: Final = 2
_KILLED: Final = 137
_AFTER_GRACE: Final = "was killed at the end of its grace period"


class _End(NamedTuple):
    """The moment at which a pod lost what it had only in its memory."""

    at_s: float
    pod: PodTimeline
    how: str


def explain_lost_writes(evidence: Evidence, lost: Sequence[Write]) -> list[Cause]:
    """Return the causes, starting with the one that explains most. They need not explain every write."""
    return [cause for cause, _ in assign_lost_writes(evidence, lost)]


def list_unexplained_writes(evidence: Evidence, lost: Sequence[Write]) -> list[Write]:
    """Return the lost writes that no cause of `explain_lost_writes` explains."""
    explained = {id(write) for _, writes in assign_lost_writes(evidence, lost) for write in writes}
    return [each for each in lost if id(each) not in explained]


def assign_lost_writes(evidence: Evidence, lost: Sequence[Write]) -> list[tuple[Cause, Sequence[Write]]]:
    """Return each cause with the writes that it explains, the greatest first. A write has at most one cause."""
    rules = (
        dropped_writes.explain_stopped_consumer,
        _explain_backlog,
        _explain_starts,
        _explain_ends,
        dropped_writes.explain_outage,
    )
    found: list[tuple[Cause, Sequence[Write]]] = []
    for rule in rules:
        found += rule(evidence, lost)
        taken = {id(write) for _, writes in found for write in writes}
        lost = [each for each in lost if id(each) not in taken]
    return sorted(found, key=lambda each: -len(each[1]))


def _explain_backlog(evidence: Evidence, lost: Sequence[Write]) -> Iterator[tuple[Cause, Sequence[Write]]]:
    """Explain an unbroken series of lost jobs from the end of a worker's pods until the next one's start."""
    # The queue may go on handing jobs to the connections of a worker that is cut off, and may itself be down.
    if evidence.category is Category.OUTAGE or (evidence.category is Category.LOSS and evidence.lost_nodes):
        return
    ends, undone = _list_ends(evidence), {each.key for each in lost if each.seen_s is None}
    ordered = sorted(evidence.writes, key=lambda each: each.done)
    groups = [list(same) for _, same in itertools.groupby(ordered, lambda each: each.key in undone)]
    for series, later in itertools.pairwise(groups):
        if series[0].key not in undone or not later[0].is_kept:
            continue
        for workload in evidence.workers:
            gap = _find_gap(evidence, ends, workload)
            skipped = [each for each in series if gap and each.request.sent_s > gap[0]]
            if gap and len(skipped) >= MIN_SKIPPED and series[0].done <= gap[1] <= later[0].done + SLACK_S:
                keys = {each.key for each in series}
                yield _describe_backlog(workload, series, skipped), [each for each in lost if each.key in keys]
                break


def _find_gap(evidence: Evidence, ends: Sequence[_End], workload: str) -> tuple[float, float] | None:
    """Return when the last of a workload's earlier pods ended, and when a container of it started after that."""
    pods = [each for each in evidence.pods if each.workload == workload]
    old = [each for each in pods if each.existed(evidence.fault_s - SLACK_S)]
    ended_s = [each.at_s for each in ends if any(each.pod is pod for pod in old)]
    if not old or len(ended_s) < len(old):
        return None
    since_s = max(evidence.fault_s, max(ended_s) - SLACK_S)
    starts_s = [at_s for pod in pods for at_s, _ in pod.starts if at_s >= since_s]
    return (max(ended_s), min(starts_s)) if starts_s else None


def _describe_backlog(workload: str, series: Sequence[Write], skipped: Sequence[Write]) -> Cause:
    text = (
        f"{shorten(workload)} skips the jobs that wait when it starts: {len(series)} keys in a row were lost, "
        f"of which {len(skipped)} came after its earlier pods had ended, and later ones were kept"
    )
    advice = (
        "Let a new worker continue where the last one stopped, and not at the newest message: use a durable "
        "subscription, or a consumer group with a fixed name and committed offsets."
    )
    return Cause("job-lost-at-start", workload, text, advice)


def _explain_starts(evidence: Evidence, lost: Sequence[Write]) -> Iterator[tuple[Cause, Sequence[Write]]]:
    ends = _list_ends(evidence)
    for workload, writes in group(lost, lambda write: _find_starting_workload(evidence, ends, write)).items():
        if workload:
            yield _describe_start(workload, writes), writes


def _explain_ends(evidence: Evidence, lost: Sequence[Write]) -> Iterator[tuple[Cause, Sequence[Write]]]:
    ends = _list_ends(evidence)
    for index, writes in group(lost, lambda write: _find_end(evidence, ends, write)).items():
        if index is not None:
            yield _describe_end(evidence, ends[index], writes), writes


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


def _list_ends(evidence: Evidence) -> list[_End]:
    """Return the first end of each pod, in the order of their times."""
    return sorted(filter(None, (_read_end(evidence, each) for each in evidence.pods)), key=lambda each: each.at_s)


def _read_end(evidence: Evidence, pod: PodTimeline) -> _End | None:
    main = {each["name"] for each in meta.spec(pod.pod).get("containers") or ()}  # An init container ends anyway.
    exits = [each for each in pod.exits if each.at_s >= evidence.fault_s - SLACK_S and each.container in main]
    if evidence.category is Category.LOSS and pod.name in evidence.hit:
        if evidence.lost_nodes:
            return _End(evidence.fault_s, pod, "was cut off with its node")
        return _End(exits[0].at_s if exits else evidence.fault_s, pod, "was killed")
    if exits and exits[0].at_s < (pod.deleted_s or evidence.ended_s) - SLACK_S:
        return _End(exits[0].at_s, pod, f"exited with code {exits[0].code}")
    if pod.deleted_s and pod.deleted_s >= evidence.fault_s - SLACK_S:
        is_killed = any(each.code == _KILLED for each in exits)
        ended_s = max([each.at_s for each in exits] or [pod.gone_s or pod.deleted_s])
        return _End(ended_s, pod, _AFTER_GRACE if is_killed else "stopped")
    return None


def _find_end(evidence: Evidence, ends: Sequence[_End], write: Write) -> int | None:
    """Return the index of the first end since a write was last known to exist, preferably of the pod that took it."""
    if write.seen_s is None and _is_during_outage(evidence, write):
        return None
    known_s = write.seen_s or write.request.sent_s
    possible = [index for index, each in enumerate(ends) if _may_have_held(evidence, each, write)]
    later = [index for index in possible if ends[index].at_s + SLACK_S >= known_s]
    # A worker whose node is cut off may still be handed a job.
    if not later and evidence.category is Category.LOSS and evidence.lost_nodes and known_s <= evidence.healed_s:
        later = possible
    own = (index for index in later if ends[index].pod.name == write.request.pod)
    return next(own, later[0] if later else None)


def _may_have_held(evidence: Evidence, end: _End, write: Write) -> bool:
    """Return whether a pod can have had the only copy of a write when it ended."""
    if write.seen_s is not None or end.pod.workload in evidence.workers:
        return True
    if end.at_s - write.done > MAX_BUFFERED_S and _is_overtaken(evidence, write):
        return False
    # Another replica than the one that acknowledged it has never had it.
    siblings = {each.name for each in evidence.pods if each.workload == end.pod.workload} - {end.pod.name}
    return write.request.pod not in siblings


def _is_during_outage(evidence: Evidence, write: Write) -> bool:
    return (
        evidence.outage.hinders_calls and evidence.fault_s <= write.done and write.request.sent_s <= evidence.healed_s
    )


def _describe_end(evidence: Evidence, end: _End, writes: Sequence[Write]) -> Cause:
    name, count = shorten(end.pod.workload), pluralize(len(writes), "key")
    moment = f"{end.pod.name} {end.how}"
    if evidence.category is not Category.LOSS:  # A loss is what begins its scenario.
        moment += f" {format_seconds(end.at_s - evidence.fault_s)} into the scenario"
    if seen := [each.seen_s for each in writes if each.seen_s is not None]:
        text = f"{name} loses data with its pod: {pluralize(len(seen), 'key')} had been found before {moment}"
        # The two have different names, so that accepting the loss of recent writes does not accept that of all.
        if storage.pod_pvc_names(end.pod.pod):
            rule = "unsynced-data-lost"
            advice = "It has a PVC. Check that the data is on that, and that a write is synced before its response."
        else:
            rule, advice = "data-lost-with-pod", "Keep the data on a PVC or in a database."
        if end.how == _AFTER_GRACE:
            advice += " If it saves its data when it stops, let that end within terminationGracePeriodSeconds."
        return Cause(rule, end.pod.workload, text, advice)
    last = f"the last of them {format_seconds(end.at_s - max(each.done for each in writes))} before"
    if end.pod.workload in evidence.workers:
        text = f"{name} loses the jobs that it has taken: {moment}, and nothing finished the work on {count}"
        advice = (
            "The queue did not hand these jobs out again. If the worker acknowledges a job when it takes it, do that "
            "once it is done. Otherwise, shorten the queue's visibility timeout, or raise --recovery-timeout."
        )
        return Cause("job-lost-with-worker", end.pod.workload, text, advice)
    text = f"{name} loses what it has accepted but not stored: {moment}, with {count} acknowledged, {last}"
    advice = (
        "Respond only once the write or job is stored where it outlives the pod, and not in a buffer or a thread."
    )
    return Cause("accepted-before-stored", end.pod.workload, text, advice)
