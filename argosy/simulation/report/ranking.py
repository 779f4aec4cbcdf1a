"""Ranks the variants of a comparison, and names no winner where their ranges overlap."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from argosy.simulation.report.totals import Spread, Totals, spread_with_variations
from argosy.simulation.result import Variant
from argosy.simulation.units import format_amount, format_count, format_percent, format_range


@dataclass(frozen=True)
class Standing:
    """One variant's medians over its seeds, and its ranges over the seeds and the assumed inputs."""

    variant: Variant
    lost: Spread
    backlog: Spread
    final_backlog: float
    cost: float
    has_load: bool

    @property
    def name(self) -> str:
        return self.variant.name


def rank_variants(variants: Sequence[Variant], totals: Sequence[Sequence[Totals]]) -> list[Standing]:
    """Sort the variants by their loss, then by their mean backlog, and then by their cost."""
    standings = [
        Standing(
            variant,
            spread_with_variations(variant, runs, "lost_fraction"),
            Spread(*(round(each) for each in spread_with_variations(variant, runs, "mean_queue_length"))),
            Spread.of(runs, "final_queue_length").median,
            round(Spread.of(runs, "cost").median, 3),
            runs[0].requests > 0,
        )
        for variant, runs in zip(variants, totals, strict=True)
    ]
    # A difference that is too small to be shown should not change the order.
    return sorted(standings, key=lambda each: (float(f"{each.lost.median:.4g}"), each.backlog.median, each.cost))


def describe_ranking(ranked: Sequence[Standing]) -> list[str]:
    """Return the sentences that compare the variants."""
    names = [each.name for each in ranked]
    losses = [format_percent(each.lost.median) if each.lost.median else "none" for each in ranked]
    costs = [format_amount(each.cost) for each in ranked]
    outcomes = list(map("{} lost {} and cost {}".format, names, losses, costs))
    backlogs = _describe_backlogs(ranked)
    if len(set(losses)) == 1:
        each_cost = "; ".join(map("{} cost {}".format, names, costs))
        has_load = any(each.has_load for each in ranked)
        sentences = [
            *backlogs,
            f"Every variant lost {losses[0]} of the requests." if has_load else "No load was simulated.",
            f"Each cost {costs[0]}." if len(set(costs)) == 1 else f"{each_cost}.",
        ]
        if any(_is_wide(each.lost, format_percent) for each in ranked):
            ranges = _list_ranges({each.name: each.lost for each in ranked}, format_percent)
            sentences.append(f"The ranges of the loss are {ranges}.")
        return sentences
    if tie := _describe_tie({each.name: each.lost for each in ranked}, "loses the fewest requests", format_percent):
        return [*tie, f"With the inputs as they are, {'; '.join(outcomes)}.", *backlogs]
    best = f"the fewest requests ({losses[0]})" if ranked[0].lost.median else "no requests"
    return [f"{names[0]} lost {best} and cost {costs[0]}.", f"In comparison, {'; '.join(outcomes[1:])}.", *backlogs]


def _describe_backlogs(ranked: Sequence[Standing]) -> list[str]:
    if not any(each.backlog.median for each in ranked):
        return []
    ranked = sorted(ranked, key=lambda each: each.backlog.median)
    sentences = _describe_tie({each.name: each.backlog for each in ranked}, "has the smallest backlog", format_count)
    if not sentences and ranked[0].backlog.median < ranked[1].backlog.median:
        sentences = [f"{ranked[0].name} had the smallest backlog."]
    lengths = "; ".join(
        f"{format_count(each.backlog.median)} on average and {format_count(each.final_backlog)} at the end "
        f"for {each.name}"
        for each in ranked
    )
    return [*sentences, f"The messages in the queue were {lengths}."]


def _describe_tie(spreads: dict[str, Spread], what: str, format_value: Callable[[float], str]) -> list[str]:
    """Say which ranges overlap that of the first variant, if any do. Values that are simply equal need no doubt."""
    best = next(iter(spreads.values()))
    rivals = {name: each for name, each in spreads.items() if each.lowest <= best.highest}
    if len(rivals) == 1 or not any(_is_wide(each, format_value) for each in rivals.values()):
        return []
    return [
        f"The simulation cannot tell whether {' or '.join(rivals)} {what}.",
        f"Their ranges overlap: {_list_ranges(rivals, format_value)}.",
    ]


def _is_wide(spread: Spread, format_value: Callable[[float], str]) -> bool:
    return format_value(spread.lowest) != format_value(spread.highest)


def _list_ranges(spreads: dict[str, Spread], format_value: Callable[[float], str]) -> str:
    return "; ".join(
        f"{format_range(each.lowest, each.highest, format_value)} for {name}" for name, each in spreads.items()
    )
