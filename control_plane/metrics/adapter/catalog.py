"""Builds the catalogue of available metrics from the adapter's rules and the series that Prometheus lists."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Final

from argosy.control_plane.metrics.adapter.rules import AdapterRules, Rule
from argosy.kinds import KINDS
from argosy.wire.prometheus import SeriesSignature

LISTABLE_RESOURCES: Final = tuple(
    f"{kind.plural}.{kind.group}" if kind.group else kind.plural for kind in KINDS.all if "list" in kind.verbs
)
"""The resources for which a rule's template produces a label. If two get the same label, the first one wins.
That happens with `events`, which is in two API groups.
"""


@dataclass(frozen=True)
class MetricSource:
    """The rule and the series name from which one metric is computed."""

    rule: Rule
    series: str


@dataclass(frozen=True)
class MetricCatalog:
    """The custom and external metrics that are available, each with its source in Prometheus."""

    custom: Mapping[tuple[str, str], MetricSource] = field(default_factory=dict)
    """The sources of custom metrics, by (resource, metric)."""
    external: Mapping[str, MetricSource] = field(default_factory=dict)
    """The sources of external metrics, by metric name."""


def build_catalog(rules: AdapterRules, series_by_rule: Mapping[Rule, Iterable[SeriesSignature]]) -> MetricCatalog:
    """Build the catalogue from the series that `series_by_rule` holds for each rule.

    If two rules produce the same metric, the last wins, so a user's rules override the default rules before them.
    """
    custom: dict[tuple[str, str], MetricSource] = {}
    external: dict[str, MetricSource] = {}
    for rule in rules.custom:
        by_label = {
            label: resource
            for resource in reversed(LISTABLE_RESOURCES)
            if (label := rule.label_for_resource(resource))
        }
        by_label |= {label: resource for resource, label in rule.labels_by_resource.items()}
        for series, labels in series_by_rule.get(rule, ()):
            if not series or not rule.accepts_series(series) or not (metric := rule.metric_name(series)):
                continue
            for label in labels:
                if label in by_label:
                    custom[by_label[label], metric] = MetricSource(rule, series)
    for rule in rules.external:
        for series, _ in series_by_rule.get(rule, ()):
            if series and rule.accepts_series(series) and (metric := rule.metric_name(series)):
                external[metric] = MetricSource(rule, series)
    return MetricCatalog(custom, external)
