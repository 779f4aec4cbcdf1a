"""Builds the catalogue of available metrics from the adapter's rules and the series that Prometheus lists."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.metrics.adapter.rules import Rule, Rules
from argosy.kinds import KINDS
from argosy.wire.prometheus import Shape

RESOURCES: Final = tuple(
    f"{kind.plural}.{kind.group}" if kind.group else kind.plural for kind in KINDS.all if "list" in kind.verbs
)
"""The resources for which a rule's template produces a label. If two get the same label, the first one wins.
That happens with `events`, which is in two API groups.
"""


@dataclass(frozen=True)
class Source:
    """The rule and the series name from which one metric is computed."""

    rule: Rule
    series: str


@dataclass(frozen=True)
class Catalog:
    custom: Mapping[tuple[str, str], Source] = field(default_factory=dict)
    """The sources of custom metrics, by (resource, metric)."""
    external: Mapping[str, Source] = field(default_factory=dict)
    """The sources of external metrics, by metric name."""


def build(rules: Rules, listed: Mapping[Rule, Iterable[Shape]]) -> Catalog:
    """Build the catalogue from the series that `listed` holds for each rule.

    If two rules produce the same metric, the last wins, so a user's rules override the default rules before them.
    """
    custom: dict[tuple[str, str], Source] = {}
    external: dict[str, Source] = {}
    for rule in rules.custom:
        by_label = {label: resource for resource in reversed(RESOURCES) if (label := rule.label(resource))}
        by_label |= {label: resource for resource, label in rule.labels.items()}
        for series, labels in listed.get(rule, ()):
            if not series or not rule.takes(series) or not (metric := rule.metric(series)):
                continue
            for label in labels:
                if label in by_label:
                    custom[by_label[label], metric] = Source(rule, series)
    for rule in rules.external:
        for series, _ in listed.get(rule, ()):
            if series and rule.takes(series) and (metric := rule.metric(series)):
                external[metric] = Source(rule, series)
    return Catalog(custom, external)
