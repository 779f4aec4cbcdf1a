"""Explains work that was done twice, by the calls that were seen to be repeated."""

from collections.abc import Iterator, Sequence
from typing import Final

from argosy._diagnosis.traffic.scene import group, shorten
from argosy._faults.engine.evidence import Cause, Evidence, Failure, Repeat

REPEATED_WORK: Final = "repeated-work"


def advise_on_idempotency(dependency: str) -> str:
    """Say how to make a repeated call harmless."""
    return f"Send an Idempotency-Key that stays the same for each job, and let {dependency} do its work only once."


def explain_repeats(evidence: Evidence, failure: Failure) -> Iterator[Cause]:
    """Yield who has repeated the calls of a failure, or else who has done the work for its keys."""
    keys = {each.key for each in evidence.doubled}
    if failure.workload:
        repeats = [each for each in evidence.repeats if each.workload == failure.workload and not each.is_idempotent]
    else:
        repeats = [each for each in evidence.repeats if each.key in keys]
    for workload, same in group(repeats, lambda each: each.workload).items():
        yield _describe_calls(workload, same)
    if not repeats:
        yield from _describe_unseen(evidence)


def _describe_calls(workload: str, repeats: Sequence[Repeat]) -> Cause:
    name, dependency = shorten(workload), repeats[0].dependency
    advice = advise_on_idempotency(dependency)
    if all(each.is_idempotent for each in repeats):
        text = f"{name} repeats calls with an idempotency key, but {dependency} does their work again"
        advice = f"Let {dependency} store each idempotency key in the same transaction as its work."
    elif not any(each.was_answered for each in repeats):
        text = f"{name} calls {dependency} again when it gets no reply, although the work may have been done"
    elif any(each.is_other_pod for each in repeats):
        text = f"several pods of {name} do the same work: one calls {dependency} for a key that another has sent"
        advice = f"Let a pod claim a job before it begins, as with a lock or a lease. {advice}"
    else:
        text = f"{name} calls {dependency} again for a key, although the first call has succeeded"
    return Cause(REPEATED_WORK, workload, text, advice)


def _describe_unseen(evidence: Evidence) -> Iterator[Cause]:
    """Name the only workload that can have repeated the work, because calls in other protocols cannot be read."""
    servers = {workload for each in evidence.doubled for workload in evidence.serving.get(each.request.name, ())}
    if evidence.workers:
        return
    if len(servers) == 1 and servers.issuperset(user for each in evidence.dependencies for user in each.users):
        workload = servers.pop()
        text = f"{shorten(workload)} does the work for one request again, as a retry does if only the reply was lost"
        advice = "Make the write idempotent, as with a unique key for each request, or do not retry it."
        yield Cause(REPEATED_WORK, workload, text, advice)
