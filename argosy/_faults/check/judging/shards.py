"""Joins the logbooks of shards into that of the whole check, and doubts a set that is not whole. This is pure."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import fields, replace
from typing import Final

from argosy._diagnosis.traffic.scene import group
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.conclusion import conclude, list_images
from argosy._faults.check.logbook import Decision, Logbook, Share
from argosy._faults.check.planning import plan_change

type Named = tuple[str, Logbook]
"""A logbook with the name of its file."""

_NUMBERED: Final = ("versions", "runs", "relapses", "decisions", "comparisons", "trials")
"""The logbook's lists whose entries have numbers or refer to some. All others are joined as they are."""


def join_shards(given: Sequence[Named], policy: Policy) -> Logbook:
    """Return one logbook for all. It has no scenarios unless they are shards of the same check."""
    first = given[0][1]
    begun_s = min(each.started_s for _, each in given)
    whole = Logbook(first.target, begun_s, max(each.elapsed_s for _, each in given), first.replay, first.patches)
    whole.is_joined = True
    if differences := list(dict.fromkeys(_list_differences(given))):
        # Nothing says which of them has checked what the user means, so no outcome counts.
        whole.doubts = differences
        whole.notes = [f"by itself, {name} is {conclude(each, policy).result.verdict}" for name, each in given]
        return whole
    shards = sorted(((each.share, each) for _, each in given if each.share), key=lambda pair: pair[0].number)
    for share, each in shards:
        _add(whole, each)
        if not (each.is_finished or each.is_interrupted or each.doubts or each.defects):
            whole.doubts.append(f"{share} has not finished")
    order = [*plan_change(), *(one for share, _ in shards for one in share.whole)]
    whole.plan.sort(key=lambda each: order.index(each) if each in order else len(order))
    missing = list(_list_miscounts([share for share, _ in shards]))
    whole.doubts += missing
    whole.origin, whole.is_finished = first.origin, not missing and all(each.is_finished for _, each in shards)
    # `--failed` then finds what a shard that is missing would have run.
    whole.plan += [each for each in shards[0][0].whole if each not in whole.plan]
    return whole


def _list_differences(given: Sequence[Named]) -> Iterator[str]:
    """Yield why some files do not belong together."""
    seen: dict[str, tuple[str, object]] = {}
    for name, logbook in given:
        if logbook.share is None:
            yield f"{name} is no shard, so judge it by itself"
            continue
        for what, value in _describe(logbook, logbook.share).items():
            other, expected = seen.setdefault(what, (name, value))
            if value != expected:
                yield f"{name} and {other} are not shards of the same check, because they differ in {what}"


def _describe(logbook: Logbook, share: Share) -> dict[str, object]:
    """Return what all shards must have in common, as far as this one has come."""
    known: dict[str, object] = {"the number of shards": share.count, **share.inputs}
    if logbook.released is not None:
        known["the released version"] = logbook.released
    if share.whole:
        known["the scenarios that they planned"] = share.whole
        # A registry may have got another build under the same name in between. Not each shard meets a Job's pod.
        for name, builds in group(list_images(logbook.checked[0]), lambda each: each.partition("@")[0]).items():
            known[f"the build of {name}"] = builds
    return known


def _list_miscounts(shares: Sequence[Share]) -> Iterator[str]:
    count, given = shares[0].count, Counter(each.number for each in shares)
    for number in range(1, count + 1):
        if not given[number]:
            yield f"shard {number}/{count} is missing; pass the saved runs of all {count} shards"
        elif given[number] > 1:
            yield f"shard {number}/{count} is given {given[number]} times; pass one saved run for each shard"


def _add(whole: Logbook, shard: Logbook) -> None:
    """Add a shard's entries, with the numbers that its runs and versions have in the whole."""
    offset, names = len(whole.runs), [each.name for each in whole.versions]
    whole.versions += [each for each in shard.versions if each.name not in names]
    names = [each.name for each in whole.versions]

    def shift(numbers: Sequence[int]) -> list[int]:
        return [offset + each for each in numbers]

    def move(decision: Decision) -> Decision:
        return replace(decision, runs=shift(decision.runs), set_aside=shift(decision.set_aside))

    for run in shard.runs:
        whole.add_run(replace(run, version=names.index(shard.versions[run.version].name), earlier=shift(run.earlier)))
    whole.relapses += [replace(each, run=offset + each.run) for each in shard.relapses]
    whole.decisions += map(move, shard.decisions)
    whole.comparisons += map(move, shard.comparisons)
    whole.trials += [each if each.run is None else replace(each, run=offset + each.run) for each in shard.trials]
    for name in (
        each.name for each in fields(Logbook) if each.default_factory is list and each.name not in _NUMBERED
    ):
        joined = getattr(whole, name)
        for entry in getattr(shard, name):
            if entry not in joined:
                joined.append(entry)
    whole.is_interrupted |= shard.is_interrupted
    whole.evidence = whole.evidence or shard.evidence
    if shard.released is not None:
        whole.released = shard.released
