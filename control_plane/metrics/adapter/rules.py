"""Parses the adapter's rules, which define the metrics made from each series and the queries that compute them.

The format is prometheus-adapter's (`rules` and `externalRules`; see its docs/config.md), so existing files work.
Unsupported template expressions are rejected with an error that names them.

    rules:
    - seriesQuery: 'http_requests_total{namespace!="",pod!=""}'
      resources: {overrides: {namespace: {resource: namespace}, pod: {resource: pod}}}
      name: {matches: "^(.*)_total$", as: "${1}_per_second"}
      metricsQuery: 'sum(rate(<<.Series>>{<<.LabelMatchers>>}[1m])) by (<<.GroupBy>>)'
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from argosy.objects.types import JsonObject

MAX_RULES: Final = 1000
_PLACEHOLDER: Final = re.compile(r"<<\s*(.*?)\s*>>")
_FILLED: Final = (".Series", ".LabelMatchers", ".GroupBy")
_VALUE: Final = re.compile(r'\.LabelValuesByName\.(\w+)|index\s+\.LabelValuesByName\s+"([^"]*)"')
_GROUP_LABEL: Final = re.compile(r"index\s+\.GroupBySlice\s+(\d+)")
_GROUP: Final = re.compile(r"\$(?:\{(\w+)\}|(\d+))")


class RuleError(ValueError):
    """The configuration cannot be used; the message names the rule and the field."""


@dataclass(frozen=True, eq=False)
class Rule:
    """A prometheus-adapter rule, which says how to name and query a set of Prometheus series as Kubernetes
    metrics.
    """

    series_query: str
    """The Prometheus selector for the series that this rule applies to."""
    include_patterns: tuple[re.Pattern[str], ...]
    exclude_patterns: tuple[re.Pattern[str], ...]
    """The `isNot` patterns of `seriesFilters`. The rule skips a series whose name matches one of them."""
    labels_by_resource: Mapping[str, str]
    """The label that holds an object's name, by resource (`pods`, `services`, `deployments.apps`)."""
    label_template: str
    """The label template, with <<.Resource>> and <<.Group>>, for resources not in `labels_by_resource`. May be
    empty.
    """
    name_pattern: re.Pattern[str]
    name_replacement: str
    """The metric's name, as a regular expression replacement that may refer to the groups of `name_pattern`."""
    query_template: str
    namespaced: bool = True

    def accepts_series(self, series: str) -> bool:
        """Return whether a Prometheus series name passes the rule's `seriesFilters`."""
        return all(pattern.search(series) for pattern in self.include_patterns) and not any(
            pattern.search(series) for pattern in self.exclude_patterns
        )

    def metric_name(self, series: str) -> str:
        """Return the metric name for a series, or "" if the series name does not match."""
        found = self.name_pattern.search(series)
        return found.expand(self.name_replacement) if found else ""

    def label_for_resource(self, resource: str) -> str:
        """Return the Prometheus label whose values are the names of objects of the Kubernetes `resource`.

        For example, this is usually `pod` for `pods`. Return "" if the rule defines no such label.
        """
        if resource in self.labels_by_resource:
            return self.labels_by_resource[resource]
        if not self.label_template:
            return ""
        name, _, group = resource.partition(".")
        fill = {".Resource": _singular(name), ".Group": group.replace(".", "_").replace("-", "_")}
        return _PLACEHOLDER.sub(lambda hole: fill.get(hole[1], ""), self.label_template)

    def build_query(self, series: str, matchers: Sequence[tuple[str, str, str]], group_by: str) -> str:
        """Fill in the rule's query template. Each matcher is (label, operator, value)."""
        fill = {
            ".Series": series,
            ".LabelMatchers": ",".join(
                f"{label}{operator}{quote_promql(value)}" for label, operator, value in matchers
            ),
            ".GroupBy": group_by,
        }
        values = {label: quote_promql(value)[1:-1] for label, _, value in matchers}

        def filled(hole: re.Match[str]) -> str:
            if found := _VALUE.fullmatch(hole[1]):
                return values.get(found[1] or found[2], "")
            if found := _GROUP_LABEL.fullmatch(hole[1]):
                return group_by if found[1] == "0" else ""
            return fill[hole[1]]

        return _PLACEHOLDER.sub(filled, self.query_template)


@dataclass(frozen=True)
class AdapterRules:
    """The parsed prometheus-adapter configuration: the rules for custom metrics and those for external metrics."""

    custom: tuple[Rule, ...] = ()
    external: tuple[Rule, ...] = ()
    ignored_settings_warning: str = ""
    """A message about settings that have no effect, or "" if there are none."""


def parse_rules(config: JsonObject) -> AdapterRules:
    """Parse the adapter's configuration. Raises RuleError if it is invalid."""
    unknown = sorted(config.keys() - {"rules", "externalRules", "resourceRules"})
    if unknown:
        raise RuleError(f"unknown field {unknown[0]}")
    unused = (
        ("resourceRules are ignored: CPU and memory metrics come from the kubelets")
        if config.get("resourceRules")
        else ""
    )
    return AdapterRules(_rules(config, "rules"), _rules(config, "externalRules"), unused)


def _rules(config: JsonObject, field: str) -> tuple[Rule, ...]:
    listed = config.get(field) or []
    if not isinstance(listed, list) or len(listed) > MAX_RULES:
        raise RuleError(f"{field} must be a list of at most {MAX_RULES} rules")
    return tuple(_rule(f"{field}[{index}]", item) for index, item in enumerate(listed))


def _rule(where: str, item: object) -> Rule:
    if not isinstance(item, dict):
        raise RuleError(f"{where} must be an object")
    for needed in ("seriesQuery", "metricsQuery"):
        if not isinstance(item.get(needed), str) or not item[needed]:
            raise RuleError(f"{where}.{needed} is required")
    for hole in _PLACEHOLDER.findall(item["metricsQuery"]):
        if hole not in _FILLED and not _VALUE.fullmatch(hole) and not _GROUP_LABEL.fullmatch(hole):
            raise RuleError(f"{where}.metricsQuery: <<{hole}>> is not supported, only {', '.join(_FILLED)} and index")
    name = item.get("name") or {}
    matches = _pattern(f"{where}.name.matches", name.get("matches") or ".*")
    if matches.groups > 1 and not name.get("as"):
        raise RuleError(f"{where}.name.as is required because name.matches has more than one group")
    becomes = name.get("as") or ("$1" if matches.groups == 1 else "$0")
    filters = item.get("seriesFilters") or []
    for each in filters:
        if bool(each.get("is")) == bool(each.get("isNot")):
            raise RuleError(f"{where}.seriesFilters: each filter must have exactly one of `is` and `isNot`")
    resources = item.get("resources") or {}
    labels = {}
    for label, target in (resources.get("overrides") or {}).items():
        resource = target.get("resource") if isinstance(target, dict) else None
        if not isinstance(resource, str) or not resource:
            raise RuleError(f"{where}.resources.overrides.{label}.resource is required")
        labels[_qualify(resource, str(target.get("group") or ""))] = str(label)
    return Rule(
        series_query=item["seriesQuery"],
        include_patterns=tuple(_pattern(f"{where}.seriesFilters", each["is"]) for each in filters if each.get("is")),
        exclude_patterns=tuple(
            _pattern(f"{where}.seriesFilters", each["isNot"]) for each in filters if each.get("isNot")
        ),
        labels_by_resource=labels,
        label_template=str(resources.get("template") or ""),
        name_pattern=matches,
        name_replacement=_GROUP.sub(lambda group: f"\\g<{group[1] or group[2]}>", becomes),
        query_template=item["metricsQuery"],
        namespaced=resources.get("namespaced") is not False,
    )


def _pattern(where: str, text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as error:
        raise RuleError(f"{where}: {text!r} is not a valid regular expression: {error}") from None


def _qualify(resource: str, group: str) -> str:
    """Normalise a resource to `PLURAL[.GROUP]`. Like prometheus-adapter, accept both `pod` and `pods`."""
    plural = resource if resource.endswith("s") and not resource.endswith("ss") else f"{_plural(resource)}"
    return f"{plural}.{group}" if group else plural


def _plural(word: str) -> str:
    if word.endswith(("s", "x", "ch", "sh")):
        return word + "es"
    return word[:-1] + "ies" if word.endswith("y") else word + "s"


def _singular(word: str) -> str:
    if word.endswith("ies"):
        return word[:-3] + "y"
    if word.endswith(("sses", "xes", "ches", "shes")):
        return word[:-2]
    return word.removesuffix("s")


def quote_promql(value: str) -> str:
    """Quote a value as a PromQL string literal."""
    return '"' + value.replace("\\", "\\\\").replace('"', '\\"').replace("\n", "\\n") + '"'
