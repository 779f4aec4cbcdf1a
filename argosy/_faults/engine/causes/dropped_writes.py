"""Explains the acknowledged writes and jobs that running pods lost while a dependency was at fault."""

import math
from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import format_seconds, group, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.causes.outages import describe_fault, name_dependency
from argosy._faults.engine.evidence import Category, Cause, Evidence, Write

WAITED_S: Final = 1.0
"""A request that took this long may have waited for a dead connection."""


def explain_stopped_consumer(evidence: Evidence, lost: Sequence[Write]) -> Iterator[tuple[Cause, Sequence[Write]]]:
    """Blame the workers if nothing has been finished since some moment of an outage, although that is over."""
    workers, undone = _list_workers(evidence), [each for each in lost if each.seen_s is None]
    later = [each for each in evidence.writes if each.done > evidence.healed_s + evidence.request_timeout_s]
    if evidence.category is not Category.OUTAGE or not (workers and later and undone):
        return
    if any(each.seen_s is not None for each in later):
        return
    text = (
        f"{', '.join(map(shorten, workers))} finishes no job any more: {describe_fault(evidence)}, and none of the "
        f"{pluralize(len(later), 'key')} from well after that was found"
    )
    advice = f"Let the loop that takes jobs outlive errors, and reconnect to {name_dependency(evidence)} or exit."
    if evidence.outage.forgets_connections or evidence.outage.keeps_waiting:
        advice += " Close a connection on which the wait for jobs gets no reply."
    yield Cause("consumer-stopped", workers[0], text, advice), undone


def explain_outage(evidence: Evidence, lost: Sequence[Write]) -> Iterator[tuple[Cause, Sequence[Write]]]:
    """Explain the writes that were never found, and that were acknowledged at about the time of an outage."""
    if evidence.category is not Category.OUTAGE:
        return
    workers, outage = _list_workers(evidence), evidence.outage
    # A job may wait in its queue for any time, and so may a broken connection in its pool.
    since_s = -math.inf if workers else evidence.fault_s - evidence.request_timeout_s
    has_late_effects = outage.forgets_connections or outage.replaces_pods
    until_s = math.inf if has_late_effects else evidence.healed_s + evidence.request_timeout_s
    near = [each for each in lost if each.seen_s is None and since_s <= each.done and each.request.sent_s <= until_s]
    if not any(_is_close(evidence, each) for each in near):
        return

    def is_handed_over(write: Write) -> bool:
        return bool(workers) and outage.forgets_connections and write.request.latency_s < WAITED_S

    for is_handed, writes in group(near, is_handed_over).items():
        describe = _describe_dead_connection if is_handed else _describe_dropped
        yield describe(evidence, writes), writes


def _is_close(evidence: Evidence, write: Write) -> bool:
    margin_s = evidence.request_timeout_s
    return evidence.fault_s - margin_s <= write.done and write.request.sent_s <= evidence.healed_s + margin_s


def _list_workers(evidence: Evidence) -> list[str]:
    return [each for each in evidence.workers if evidence.dependency and each in evidence.dependency.users]


def _describe_first(evidence: Evidence, writes: Sequence[Write]) -> str:
    first = min(writes, key=lambda each: each.done)
    offset_s = first.done - evidence.fault_s
    return (
        f"{describe_fault(evidence)}, and {first.request.pod or 'a pod'} acknowledged the first of "
        f"{pluralize(len(writes), 'lost key')} {format_seconds(abs(offset_s))} "
        f"{'after' if offset_s > 0 else 'before'} that began"
    )


def _describe_dead_connection(evidence: Evidence, writes: Sequence[Write]) -> Cause:
    worker, dependency = _list_workers(evidence)[0], name_dependency(evidence)
    text = (
        f"jobs are lost when the connections of {shorten(worker)} to {dependency} die without being closed: "
        f"{_describe_first(evidence, writes)}"
    )
    advice = (
        f"{dependency} may have sent them to a dead connection, which no retry or late acknowledgement of the worker "
        "can notice. Use a queue that keeps a job until it is acknowledged, such as RabbitMQ or a Redis stream, and "
        "no blocking pop such as BRPOP. If yours hands jobs out again later, raise --recovery-timeout."
    )
    return Cause("job-lost-on-dead-connection", worker, text, advice)


def _describe_dropped(evidence: Evidence, writes: Sequence[Write]) -> Cause:
    workers, dependency = _list_workers(evidence), name_dependency(evidence)
    first = min(writes, key=lambda each: each.done).request
    front = next((pod.workload for pod in evidence.pods if pod.name == first.pod), "")
    text = f"acknowledged work is lost: {_describe_first(evidence, writes)}"
    failed = [each for each in evidence.list_sent() if each.name == first.name and each.has_failed]
    is_user = evidence.dependency is None or not front or front in evidence.dependency.users
    if workers and (not is_user or len(failed) > len(writes)):
        # The server does not call the dependency, or was seen to report its errors.
        advice = (
            f"Check what {shorten(workers[0])} does with a job whose call to {dependency} fails: it must keep it "
            "for longer than the outage lasts, and must not take an error for success."
        )
        if is_user and evidence.outage.replaces_pods:
            advice = (
                f"{dependency} may have sent these jobs to a worker that it could no longer reach, or not have saved "
                "them. Use a queue that stores a job until it is acknowledged, and no blocking pop such as BRPOP. If "
                f"yours does, check that {shorten(workers[0])} keeps a job that has failed."
            )
        return Cause("dropped-on-error", workers[0], text, advice)
    advice = f"Check that the server acknowledges a request only once {dependency} has confirmed that it is stored."
    if workers:
        advice += f" If it does, check that {shorten(workers[0])} keeps a job that has failed."
    if workers and evidence.outage.forgets_connections:  # The request has waited, so either side may have lost it.
        advice += f" If both are so, {dependency} may have sent the job to a dead connection, as with BRPOP; "
        advice += "use a queue that keeps a job until it is acknowledged."
    return Cause("dropped-on-error", front, text, advice)
