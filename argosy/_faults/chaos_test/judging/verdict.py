"""Adds the judges' findings to a result, and gives each the ID by which it can be accepted. This is pure."""

from collections.abc import Collection, Iterator
from typing import Final

from argosy._faults.chaos_test import anomalies
from argosy._faults.chaos_test.history import find_deletions
from argosy._faults.chaos_test.result import Anomaly, ChaosTestResult
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.report.ids import digest, merge_ids, split_ids

AGES_S: Final = (5, 60)
"""A loss gets a further part of its ID for each of these ages that its oldest write had when the fault began."""


def add_judgement(result: ChaosTestResult, judgement: Judgement[Anomaly]) -> None:
    """Add what a judge has found. Its gaps become warnings, and what it covered becomes notes."""
    result.anomalies += judgement.findings
    result.doubts += judgement.doubts
    result.notes += judgement.covered
    for gap in judgement.gaps:
        result.warn(gap)


def accept_known(result: ChaosTestResult, accepted: Collection[str]) -> None:
    """Identify the anomalies, and move those that the user has accepted to `result.accepted`."""
    for anomaly in result.anomalies:
        # Accepting the writes that a power cut loses must not accept those that a partition loses, or older ones.
        symptoms = [*_list_blamed_kinds(result, anomaly), *_list_extents(result, anomaly)]
        anomaly.id = merge_ids(digest(f"{anomaly.kind} {each}") for each in symptoms)
    result.accepted = [each for each in result.anomalies if split_ids([each.id]) <= split_ids(accepted)]
    result.anomalies = [each for each in result.anomalies if each not in result.accepted]


def _list_blamed_kinds(result: ChaosTestResult, anomaly: Anomaly) -> set[str]:
    if anomaly.kind == "lost":
        return {each.kind for each in result.faults if each.lost} | ({"none"} if result.lost_without_fault else set())
    numbers = {*anomaly.faults, *anomalies.find_causes(result.faults, anomaly.operations)}
    return {each.kind for each in result.faults if each.number in numbers} or {"none"}


def _list_extents(result: ChaosTestResult, anomaly: Anomaly) -> Iterator[str]:
    """Yield how far back writes or deletions were undone. A larger loss has all the extents of a smaller one."""
    if anomaly.kind == "lost":
        oldest = {each.number: each.first_lost_s for each in result.faults}
        deleted = find_deletions(result.operations)
        kept = (
            each for each in result.operations if each.kind == "write" and each.done and each.value not in deleted
        )
        # In a short test, even the loss of everything is recent.
        if min(kept, key=lambda each: each.begun_s, default=None) in anomaly.operations:
            yield "since the first write"
    elif anomaly.kind == "resurrected":
        causes = anomalies.find_causes(result.faults, anomaly.operations)
        oldest = {number: min(each.begun_s for each in undone) for number, undone in causes.items()}
    else:
        return
    for fault in result.faults:
        if (oldest_s := oldest.get(fault.number)) is not None:
            yield from (f"{fault.kind} older than {age_s} s" for age_s in AGES_S if fault.begun_s - oldest_s > age_s)
