"""Puts what the history and the moment of failure suggest into one order, the likely cause first."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import Final

from argosy.ui.story import suspects
from argosy.ui.story.suspects import Past, Suspect
from argosy.ui.story.tracks import Track
from argosy.ui.story.waits import Wait
from argosy.why import Reason

MAX_OF_A_RULE: Final = 2
MAX_CAUSES: Final = 5
_SYMPTOMS: Final = (Reason.NO_CONTROLLER, Reason.CONDITION, Reason.NO_ENDPOINTS, Reason.SUSPENDED, Reason.IN_PROGRESS)
"""They say that something is not done, and hardly why."""


def of_failure(past: Past, waits: Sequence[Wait], unwell_before: Collection[Track]) -> list[Suspect]:
    """What can make objects unwell stands before these. Those unwell before the test began are hardly its trouble."""
    fresh = [wait for wait in waits if wait.track not in unwell_before]
    return _first(
        suspects.refusals(past, suspects.REPEATED),
        suspects.fights(past),
        suspects.churn(past),
        suspects.faults(past),
        _waiting(fresh, lambda reason: reason not in _SYMPTOMS),
        suspects.hot_loops(past),
        suspects.refusals(past),
        suspects.logged_errors(past),
        suspects.reverts(past),
        suspects.unfollowed(past),
    ) or _first(_waiting([*fresh, *waits][:1], lambda _: True))


def without_failure(past: Past) -> list[Suspect]:
    """Only what is wrong whatever was meant to happen."""
    return _first(
        suspects.refusals(past, suspects.REPEATED),
        suspects.fights(past),
        suspects.churn(past),
        suspects.hot_loops(past),
    )


def _first(*rules: Iterable[Suspect]) -> list[Suspect]:
    """One suspect an object: writers that fight also write in a loop."""
    found: dict[object, Suspect] = {}
    for rule in rules:
        for suspect in islice(rule, MAX_OF_A_RULE):
            found.setdefault(suspect.title if suspect.object is None else suspect.object, suspect)
    return list(found.values())[:MAX_CAUSES]


def _waiting(waits: Sequence[Wait], counts: Callable[[Reason], bool]) -> Iterator[Suspect]:
    for wait in waits:
        finding = wait.finding
        if counts(finding.reason):
            cause = finding.cause.removesuffix(" (see above)")
            if cause.startswith("it "):
                cause = f"{finding.subject}{cause.removeprefix('it')}"
            else:
                cause = cause[:1].upper() + cause[1:]
            tab = "logs" if finding.reason is Reason.CRASH else "yaml"
            yield Suspect(cause, "\n".join(finding.evidence), wait.culprit.id, tab=tab)
