"""Follows the work that no request shows: a pod that exchanged data with a dependency must do so again."""

from collections.abc import Sequence
from dataclasses import replace

from argosy._faults.engine.evidence import Evidence, Exchange, Failure
from argosy._faults.engine.judges.judgement import Judgement


def describe_exchanges(evidence: Evidence) -> Judgement[Failure]:
    """Say which workers went on with their work after the recovery."""
    if evidence.resumed is None:
        return Judgement()
    thinned = {each.workload for each in list_thinned(evidence.exchanges, evidence.resumed)}
    working = sorted({each.workload for each in evidence.resumed if each.workload in evidence.workers} - thinned)
    return Judgement(covered=[f"{', '.join(working)} worked afterwards"] if working else [])


def list_silent(evidence: Evidence, resumed: Sequence[Exchange]) -> list[Exchange]:
    """Return the exchanges that have not resumed, each with the present pods that are silent.

    Pods are counted and not named, because they may have been replaced, or another may have become the leader. One
    is enough for a server, whose clients may have moved their connections to it.
    """
    silent = []
    for before in evidence.exchanges:
        pods = {each.name for each in evidence.pods if each.workload == before.workload and not each.deleted_s}
        after = _find_same(before, resumed)
        wanted = len(before.pods) if before.workload in evidence.workers else 1
        if len(after.pods) < min(wanted, len(pods)):
            silent.append(Exchange(before.workload, before.dependency, tuple(sorted(pods - set(after.pods)))))
        elif pods and before.kept and not after.kept:  # Its short connections would hide a dead consumer.
            silent.append(replace(before, pods=tuple(sorted(pods))))
    return silent


def list_thinned(before: Sequence[Exchange], resumed: Sequence[Exchange]) -> list[Exchange]:
    """Return the exchanges that went on with fewer connections. A dead thread and a lazy pool both look like that."""
    return [each for each in before if 0 < _find_same(each, resumed).kept < each.kept]


def _find_same(before: Exchange, resumed: Sequence[Exchange]) -> Exchange:
    same = (each for each in resumed if (each.workload, each.dependency) == (before.workload, before.dependency))
    return next(same, Exchange(before.workload, before.dependency, ()))
