"""Ranks the likely causes of a test's failure, using both the recorded history and the state at the moment of
failure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from argosy.ui.story import suspects
from argosy.ui.story.suspects import HistoryWindow, LikelyCause
from argosy.ui.story.tracks import TrackedObject
from argosy.ui.story.unhealthy import UnhealthyObject
from argosy.why import FindingReason

MAX_CAUSES_PER_RULE: Final = 2
MAX_CAUSES: Final = 5
_SYMPTOMS: Final = {
    FindingReason.NO_CONTROLLER,
    FindingReason.CONDITION,
    FindingReason.NO_ENDPOINTS,
    FindingReason.SUSPENDED,
}
"""Reasons that show that something has not happened but say little about why."""
_CAUSES: Final = set(FindingReason) - _SYMPTOMS - {FindingReason.IN_PROGRESS}


def rank_failure_causes(
    window: HistoryWindow, waits: Sequence[UnhealthyObject], unhealthy_before: Collection[TrackedObject]
) -> list[LikelyCause]:
    """Return the likely causes of a test's failure, most likely first.
    Objects that were unhealthy before the test began come last, because they may belong to another test. Problems
    that can make objects unhealthy come before the unhealthy objects themselves.
    """
    fresh = [wait for wait in waits if wait.track not in unhealthy_before]
    older = [wait for wait in waits if wait.track in unhealthy_before]
    found = _top_causes(
        suspects.find_rejected_writes(window, suspects.MIN_REPEATS),
        suspects.find_fighting_writers(window),
        suspects.find_object_churn(window),
        suspects.find_recent_faults(window),
        _causes_from_unhealthy(fresh, _CAUSES),
        suspects.find_hot_loops(window),
        suspects.find_rejected_writes(window),
        suspects.find_logged_errors(window),
        suspects.find_reverted_edits(window),
        suspects.find_ignored_spec_changes(window),
        _causes_from_unhealthy(fresh, _SYMPTOMS),
        _causes_from_unhealthy(older, _CAUSES, "It was already unhealthy before the test began."),
    )
    return found or _top_causes(_causes_from_unhealthy(waits, {FindingReason.IN_PROGRESS}))


def find_anomalies(window: HistoryWindow) -> list[LikelyCause]:
    """Return the problems worth showing even if no test failed: rejected writes, fighting writers and loops."""
    refusals = suspects.find_rejected_writes(window, suspects.MIN_REPEATS)
    return _top_causes(
        refusals,
        suspects.find_fighting_writers(window),
        suspects.find_object_churn(window),
        suspects.find_hot_loops(window),
    )


def _top_causes(*rules: Iterable[LikelyCause]) -> list[LikelyCause]:
    """Return the top suspects, at most one per object, because writers that fight also write in a loop."""
    found: dict[object, LikelyCause] = {}
    for rule in rules:
        for suspect in islice(rule, MAX_CAUSES_PER_RULE):
            found.setdefault(suspect.title if suspect.object is None else suspect.object, suspect)
    return list(found.values())[:MAX_CAUSES]


def _causes_from_unhealthy(
    waits: Sequence[UnhealthyObject], reasons: Collection[FindingReason], *remarks: str
) -> Iterator[LikelyCause]:
    for wait in waits:
        if wait.finding.reason in reasons:
            text = "\n".join([*remarks, *wait.finding.evidence])
            tab = "logs" if wait.finding.reason is FindingReason.CRASH else "yaml"
            yield LikelyCause(wait.title, text, wait.culprit.id, tab=tab)
