"""Ranks the likely causes of a test's failure, using both the recorded history and the state at the moment of
failure.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from argosy.ui.story import suspects
from argosy.ui.story.suspects import Past, Suspect
from argosy.ui.story.tracks import Track
from argosy.ui.story.waits import Wait
from argosy.why import Reason

MAX_OF_A_RULE: Final = 2
MAX_CAUSES: Final = 5
_SYMPTOMS: Final = {Reason.NO_CONTROLLER, Reason.CONDITION, Reason.NO_ENDPOINTS, Reason.SUSPENDED}
"""Reasons that show that something has not happened but say little about why."""
_CAUSES: Final = set(Reason) - _SYMPTOMS - {Reason.IN_PROGRESS}


def of_failure(past: Past, waits: Sequence[Wait], unwell_before: Collection[Track]) -> list[Suspect]:
    """Return the likely causes of a test's failure, most likely first.
    Objects that were unhealthy before the test began come last, because they may belong to another test. Problems
    that can make objects unhealthy come before the unhealthy objects themselves.
    """
    fresh = [wait for wait in waits if wait.track not in unwell_before]
    older = [wait for wait in waits if wait.track in unwell_before]
    found = _first(
        suspects.refusals(past, suspects.REPEATED),
        suspects.fights(past),
        suspects.churn(past),
        suspects.faults(past),
        _waiting(fresh, _CAUSES),
        suspects.hot_loops(past),
        suspects.refusals(past),
        suspects.logged_errors(past),
        suspects.reverts(past),
        suspects.unfollowed(past),
        _waiting(fresh, _SYMPTOMS),
        _waiting(older, _CAUSES, "It was already unhealthy before the test began."),
    )
    return found or _first(_waiting(waits, {Reason.IN_PROGRESS}))


def without_failure(past: Past) -> list[Suspect]:
    """Return the problems worth showing even if no test failed: rejected writes, fighting writers and loops."""
    refusals = suspects.refusals(past, suspects.REPEATED)
    return _first(refusals, suspects.fights(past), suspects.churn(past), suspects.hot_loops(past))


def _first(*rules: Iterable[Suspect]) -> list[Suspect]:
    """Return the top suspects, at most one per object, because writers that fight also write in a loop."""
    found: dict[object, Suspect] = {}
    for rule in rules:
        for suspect in islice(rule, MAX_OF_A_RULE):
            found.setdefault(suspect.title if suspect.object is None else suspect.object, suspect)
    return list(found.values())[:MAX_CAUSES]


def _waiting(waits: Sequence[Wait], reasons: Collection[Reason], *remarks: str) -> Iterator[Suspect]:
    for wait in waits:
        if wait.finding.reason in reasons:
            text = "\n".join([*remarks, *wait.finding.evidence])
            tab = "logs" if wait.finding.reason is Reason.CRASH else "yaml"
            yield Suspect(wait.title, text, wait.culprit.id, tab=tab)
