"""Ranks the likely causes of a test's failure, using both the recorded history and the state at the moment of
failure.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import islice
from typing import Final, NamedTuple

from argosy._base import component_pods
from argosy._diagnosis.ui.story import programs, requests, suspects
from argosy._diagnosis.ui.story.leftovers import Families, Leftovers
from argosy._diagnosis.ui.story.suspects import HistoryWindow, LikelyCause
from argosy._diagnosis.ui.story.tracks import TrackedObject
from argosy._diagnosis.ui.story.unhealthy import UnhealthyObject
from argosy._diagnosis.why import FindingReason, Snapshot

MAX_CAUSES_PER_RULE: Final = 2
MAX_CAUSES: Final = 5
MIN_DROPPED_WRITES: Final = 2
"""A client that writes a dropped field again probably depends on reading it back."""
_SYMPTOMS: Final = {
    FindingReason.NO_CONTROLLER,
    FindingReason.CONDITION,
    FindingReason.NO_ENDPOINTS,
    FindingReason.SUSPENDED,
}
"""Reasons that show that something has not happened but say little about why."""
_CAUSES: Final = set(FindingReason) - _SYMPTOMS - {FindingReason.IN_PROGRESS}


class Scene(NamedTuple):
    """What is known about the moment at which a test failed."""

    window: HistoryWindow
    snapshot: Snapshot
    begun_s: float
    unhealthy: Sequence[UnhealthyObject]
    unhealthy_before: Collection[TrackedObject]
    """The objects that were unhealthy when the test began."""
    referenced: Collection[TrackedObject]
    """The objects that any of the test's steps was about."""
    awaited: Collection[TrackedObject]
    """The objects that its failed step was about."""


def rank_failure_causes(scene: Scene) -> list[LikelyCause]:
    """Return the likely causes of a test's failure, most likely first, followed by the problems of earlier tests."""
    family = Families(scene.window).list_relatives(scene.awaited)
    unhealthy = sorted(scene.unhealthy, key=lambda each: each.track not in family)
    awaited = [each for each in unhealthy if each.track in family]
    culprits = {each.culprit for each in awaited}
    bystanders = _list_bystanders(unhealthy, awaited)
    leftovers = Leftovers(
        scene.window, scene.begun_s, {*scene.referenced, *culprits}, {*scene.unhealthy_before, *bystanders}
    )
    own, window = [each for each in unhealthy if each.track not in leftovers], leftovers.select(leftover=False)
    first = _rank_awaited(window, awaited, family | culprits)
    found = _rank(window, scene.snapshot, own, first)
    found = found or _top_causes(_causes_from_unhealthy(own, {FindingReason.IN_PROGRESS}))
    older = [each for each in unhealthy if each.track in leftovers]
    remark = "This probably belongs to an earlier test."
    for each in _rank(leftovers.select(leftover=True), scene.snapshot, older):
        found.append(replace(each, text=f"{remark}\n{each.text}".strip(), leftover=True))
    return found[:MAX_CAUSES]


def _list_bystanders(unhealthy: Sequence[UnhealthyObject], awaited: Sequence[UnhealthyObject]) -> set[TrackedObject]:
    """Return the unhealthy objects that are not needed to explain the `awaited` ones.

    If a custom resource is awaited and shows no cause of its own, any workload may be its operator.
    """
    has_cause = any(each.finding.reason in _CAUSES for each in awaited)
    if not awaited or (not has_cause and any(each.track.is_custom for each in awaited)):
        return set()
    return {each.track for each in unhealthy if each.track.namespace not in ("", component_pods.NAMESPACE)}


def _rank_awaited(
    window: HistoryWindow, awaited: Sequence[UnhealthyObject], related: Collection[TrackedObject]
) -> list[LikelyCause]:
    """Return the causes that concern what the failed step waited for, if that has a problem of its own."""
    if not (problems := list(_causes_from_unhealthy(awaited, _CAUSES))):
        return []
    ids = {each.id for each in related}
    active = replace(window, faults=[each for each in window.faults if (each["until"] or window.t) >= window.t])
    return _top_causes(
        *((each for each in rule if each.object in ids) for rule in _apply_history_rules(window)),
        (each for each in problems if not each.symptom),
        # These may explain a symptom such as a crash, whereas a fault that has been healed hardly does.
        programs.find_exits(window, failed=True),
        suspects.find_recent_faults(active),
        problems,
    )


def _apply_history_rules(window: HistoryWindow) -> list[Iterator[LikelyCause]]:
    """Return the problems that are often the reason why objects are unhealthy, by rule."""
    return [
        programs.find_exits(window, failed=True),
        requests.find_rejected_requests(window, suspects.MIN_REPEATS),
        requests.find_dropped_fields(window, MIN_DROPPED_WRITES),
        suspects.find_fighting_writers(window),
        suspects.find_object_churn(window),
        suspects.find_recent_faults(window),
    ]


def _rank(
    window: HistoryWindow, snapshot: Snapshot, unhealthy: Sequence[UnhealthyObject], first: Sequence[LikelyCause] = ()
) -> list[LikelyCause]:
    """Return the most likely causes of a test's failure, beginning with those in `first`."""
    return _top_causes(
        *([each] for each in first),
        *_apply_history_rules(window),
        _causes_from_unhealthy([each for each in unhealthy if not _is_among(each, first)], _CAUSES),
        suspects.find_hot_loops(window),
        requests.find_rejected_requests(window),
        requests.find_dropped_fields(window),
        programs.find_container_restarts(window, snapshot),
        programs.find_logged_errors(window),
        programs.find_exits(window, failed=False),
        suspects.find_reverted_edits(window),
        suspects.find_ignored_spec_changes(window),
        _causes_from_unhealthy(unhealthy, _SYMPTOMS),
        requests.find_other_warnings(window),
    )


def find_anomalies(window: HistoryWindow) -> list[LikelyCause]:
    """Return the problems in a recording that the web UI shows even if no test failed.

    These are repeatedly rejected requests, fields that the API server dropped, writers that revert each other's
    changes, and objects that are recreated or updated in a loop.
    """
    return _top_causes(
        requests.find_rejected_requests(window, suspects.MIN_REPEATS),
        requests.find_dropped_fields(window),
        suspects.find_fighting_writers(window),
        suspects.find_object_churn(window),
        suspects.find_hot_loops(window),
    )


def _top_causes(*rules: Iterable[LikelyCause]) -> list[LikelyCause]:
    """Return the first few likely causes from each of the ranked lists in `rules`, keeping at most one per object.

    One problem often matches several rules: writers that fight over a field also write in a loop.
    """
    found: dict[object, LikelyCause] = {}
    for rule in rules:
        for suspect in islice(rule, MAX_CAUSES_PER_RULE):
            found.setdefault(suspect.title if suspect.object is None else suspect.object, suspect)
    return list(found.values())[:MAX_CAUSES]


def _causes_from_unhealthy(
    waits: Sequence[UnhealthyObject], reasons: Collection[FindingReason]
) -> Iterator[LikelyCause]:
    for wait in sorted(waits, key=lambda each: each.is_symptom):
        if wait.finding.reason in reasons:
            tab = "logs" if wait.finding.reason is FindingReason.CRASH else "yaml"
            label = wait.finding.label if wait.is_symptom else ""
            cause = LikelyCause(wait.title, wait.evidence, wait.culprit.id, (), tab, symptom=bool(label), label=label)
            if wait.delay_s:
                # The page opens at the failure, when the culprit may not have existed.
                text = f"{cause.text}\nThis showed {wait.delay_s:.1f} s after the test had failed.".strip()
                cause = replace(cause, text=text, object=wait.track.id, tab="yaml")
            yield cause


def _is_among(wait: UnhealthyObject, causes: Sequence[LikelyCause]) -> bool:
    return any(each.title == wait.title and each.object in (wait.culprit.id, wait.track.id) for each in causes)
