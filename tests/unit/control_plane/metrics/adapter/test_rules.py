"""Tests for accepted and rejected metrics adapter configurations."""

from typing import Any

import pytest

from argosy.control_plane.metrics.adapter.catalog import build_catalog
from argosy.control_plane.metrics.adapter.rules import RuleError, parse_rules
from tests.unit.control_plane.metrics.adapter.test_custom_metrics import CONFIG, rule


@pytest.mark.parametrize(
    ("change", "failure"),
    [
        ({"seriesQuery": ""}, "rules[0].seriesQuery is required"),
        (
            {"metricsQuery": "<<range .GroupBySlice>>"},
            "rules[0].metricsQuery: <<range .GroupBySlice>> is not supported",
        ),
        ({"name": {"matches": "^(a)(b)$"}}, "rules[0].name.as is required"),
        (
            {"seriesFilters": [{"is": "a", "isNot": "b"}]},
            "rules[0].seriesFilters: each filter must have exactly one of `is` and `isNot`",
        ),
        ({"name": {"matches": "("}}, "rules[0].name.matches: '(' is not a valid regular expression"),
        ({"resources": {"overrides": {"pod": {}}}}, "rules[0].resources.overrides.pod.resource is required"),
    ],
)
def test_invalid_rules_are_rejected_naming_the_field(change: dict[str, Any], failure: str) -> None:
    with pytest.raises(RuleError) as found:
        parse_rules({"rules": [{**CONFIG["rules"][0], **change}]})
    assert str(found.value).startswith(failure)


def test_custom_rules_override_the_chart_default_rules() -> None:
    own = rule(
        name={"matches": "^requests$", "as": "requests"},
        resources={"template": "kube_<<.Group>>_<<.Resource>>", "overrides": {"microservice": {"resource": "pod"}}},
    )
    rules = parse_rules({"rules": [rule(), own], "resourceRules": {"cpu": {}}})
    shapes = [("requests", frozenset(["namespace", "pod", "microservice", "kube_apps_deployment"]))]
    found = build_catalog(rules, dict.fromkeys(rules.custom, shapes)).custom
    assert {resource for resource, _ in found} == {"namespaces", "pods", "deployments.apps"}
    assert found["pods", "requests"].rule is rules.custom[1], "the last counts"
    assert found["namespaces", "requests"].rule is rules.custom[0]
    assert rules.ignored_settings_warning.startswith("resourceRules are ignored")
