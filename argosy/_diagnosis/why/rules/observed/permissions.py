"""Decides whether the requests that the API server has refused a pod are why its container fails.

A healthy program may try what it can do without, so a refusal is only a possible cause unless the program dwells on
it or ends with it.
"""

from collections.abc import Sequence
from typing import Final

from argosy._diagnosis.refusals import Refusals
from argosy._diagnosis.why.explanation import Finding
from argosy._diagnosis.why.rules import rbac
from argosy._diagnosis.why.rules.observed.failures import Run, find_mentions, is_in_stack_trace
from argosy._diagnosis.why.rules.phrases import Suspicion, add_suspicions, pluralize
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MAX_BACKOFF_S: Final = 60.0
"""The longest pause of client-go's reflector between two attempts."""


def _list_refusals(snapshot: Snapshot, pod: JsonObject, since_s: float) -> list[Refusals]:
    return [each for each in snapshot.facts_of(pod).refusals if each.last_s >= since_s]


def _explain(snapshot: Snapshot, pod: JsonObject, refused: Sequence[Refusals]) -> tuple[list[Finding], str]:
    """Return the findings about the missing permissions, and how often and when they were missed."""
    account = meta.namespace(pod), meta.spec(pod).get("serviceAccountName") or "default"
    times = pluralize(sum(each.count for each in refused), "time")
    seen = f"refused {times}, last {snapshot.format_since(max(each.last_s for each in refused))} ago"
    evidence = [f"the API server observed: {seen}"]
    with snapshot.optionally():
        return rbac.explain_lack(snapshot, pod, account, [each.permission for each in refused], evidence), seen


def _is_certain(refusals: Refusals, run: Run, now_s: float) -> bool:
    words = [refusals.permission.resource or refusals.permission.path, "403", "forbidden"]
    if find_mentions(words, [run.probe_output]):
        return True
    is_current = refusals.last_s >= run.current_s
    for log in run.logs:
        mentions = find_mentions(words, log)
        if mentions[1:] and refusals.count > 1 and refusals.last_s + MAX_BACKOFF_S >= run.current_s:
            return True
        if is_current and any((at == 0 and run.is_blocked) or is_in_stack_trace(log, at) for at in mentions):
            return True
    is_repeated = refusals.count > max(1, run.starts) and refusals.last_s + MAX_BACKOFF_S >= now_s
    return is_current and run.is_waiting and (run.is_blocked or is_repeated)


def find_cause(snapshot: Snapshot, pod: JsonObject, symptom: Finding, run: Run) -> list[Finding]:
    """Return `symptom`, after the missing permissions that cause it, or with those that may."""
    if not (refused := _list_refusals(snapshot, pod, run.since_s)):
        return [symptom]
    found, seen = _explain(snapshot, pod, refused)
    if any(_is_certain(each, run, snapshot.now) for each in refused):
        return [*found, symptom]
    return [add_suspicions(symptom, [Suspicion(f"{found[-1].cause} ({seen})", found[-1].advice, found[-1].command)])]


def describe_lasting(snapshot: Snapshot, pod: JsonObject, since_s: float) -> list[str]:
    """Describe what a ready pod has been refused since a Unix time."""
    if not (refused := _list_refusals(snapshot, pod, since_s)):
        return []
    found, seen = _explain(snapshot, pod, refused)
    return [f"{found[-1].cause} ({seen}); if it needs that, grant it"]
