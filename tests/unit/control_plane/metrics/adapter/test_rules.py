"""Tests for accepted and rejected metrics adapter configurations."""

from typing import Any

import pytest

from argosy._sdk.discovery import ApiResource
from argosy.control_plane.metrics.adapter.catalog import build_catalog
from argosy.control_plane.metrics.adapter.resources import ResourceMapper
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
        ({"resources": {"override": {}}}, "unknown field rules[0].resources.override"),
        ({"seriesFilter": []}, "unknown field rules[0].seriesFilter"),
        ({"name": "requests"}, "rules[0].name must be an object"),
        ({"name": {"matches": "^(?!go_).*"}}, "rules[0].name.matches: '^(?!go_).*' is not a valid"),
        ({"resources": {"template": "kube_<<.Group>>"}}, "rules[0].resources.template must use <<.Resource>>"),
        ({"metricsQuery": "sum(<<.Series>{})"}, "rules[0].metricsQuery has a << without its >>"),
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
    found = build_catalog(rules, dict.fromkeys(rules.custom, shapes), ResourceMapper()).custom
    assert {resource for resource, _ in found} == {"namespaces", "pods", "deployments.apps"}
    assert found["pods", "requests"].rule is rules.custom[1], "the last counts"
    assert found["namespaces", "requests"].rule is rules.custom[0]
    assert rules.ignored_settings_warning.startswith("resourceRules are ignored")


@pytest.mark.parametrize(
    ("template", "name"), [("${1}_rate", "http_rate"), ("$1_rate", ""), ("$what-$2$$", "http-$"), (r"a\b", r"a\b")]
)
def test_metric_name_is_expanded_as_in_go(template: str, name: str) -> None:
    (made,) = parse_rules({"rules": [rule(name={"matches": "^(?P<what>.*)_total$", "as": template})]}).custom
    assert made.metric_name("http_total") == name


def list_resources(resources: dict[str, Any], label: str) -> list[str]:
    rules = parse_rules({"rules": [rule(resources=resources)]})
    mapper = ResourceMapper([ApiResource("example.com", "v2", "mice", "Mouse", True, frozenset())])
    found = build_catalog(rules, {rules.custom[0]: [("requests", frozenset([label]))]}, mapper)
    return [resource for resource, _ in found.custom]


@pytest.mark.parametrize(
    ("given", "resource"),
    [
        ({"resource": "ingress"}, "ingresses.networking.k8s.io"),
        ({"resource": "Ingresses", "group": "networking"}, "ingresses.networking.k8s.io"),
        ({"resource": "deployment"}, "deployments.apps"),
        ({"resource": "mouse"}, "mice.example.com"),
    ],
)
def test_resource_names_are_completed_by_discovery(given: dict[str, str], resource: str) -> None:
    assert list_resources({"overrides": {"owner": given}}, "owner") == [resource]
    assert list_resources({"template": "<<.Resource>>"}, given["resource"]) == [resource]


def test_override_for_an_unserved_resource_is_an_error() -> None:
    with pytest.raises(RuleError, match=r"overrides\.owner: the cluster has no resource ingress\.extensions"):
        list_resources({"overrides": {"owner": {"resource": "ingress", "group": "extensions"}}}, "owner")
