"""CEL rules on objects: messages, transition rules, costs."""

from __future__ import annotations

import pytest

from argosy.cel import budget
from argosy.cel.budget import EXHAUSTED
from tests.unit.control_plane.apiserver.rule_cases import judged, ruled

OBJECT = {"type": "object"}
TEXT = {"type": "string"}
NUMBER = {"type": "integer"}


def test_a_rule_that_fails_says_what_and_where():
    schema = ruled(
        OBJECT,
        {"rule": "self.low < self.high", "message": "low must be low", "fieldPath": ".low"},
        {
            "rule": "self.high < 10",
            "messageExpression": "'%d is too high'.format([self.high])",
            "reason": "FieldValueForbidden",
        },
        {"rule": "self.high < 11", "messageExpression": "self.text", "message": "the other text"},
        low=NUMBER,
        high=NUMBER,
        text=TEXT,
    )
    root = {"type": "object", "properties": {"spec": schema}}
    assert judged(root, {"spec": {"low": 12, "high": 11}}) == [
        "spec.low: Invalid value: low must be low",
        "spec: Forbidden: 11 is too high",
        "spec: Invalid value: the other text",
    ]
    items = {
        "type": "object",
        "properties": {"list": {"type": "array", "items": ruled({"type": "integer"}, "self > 0")}},
    }
    assert judged(items, {"list": [1, 0]}) == ["list[1]: Invalid value: 0: failed rule: self > 0"]
    entries = {
        "type": "object",
        "properties": {"map": {"type": "object", "additionalProperties": ruled({"type": "integer"}, "self > 0")}},
    }
    assert judged(entries, {"map": {"a": 0}}) == ["map[a]: Invalid value: 0: failed rule: self > 0"]


def test_transition_rules_compare_what_can_be_compared():
    item = {"type": "object", "properties": {"name": TEXT, "size": ruled(NUMBER, "self >= oldSelf")}}
    listed = {
        "type": "array",
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
        "items": item,
    }
    schema = {"type": "object", "properties": {"list": listed}}
    old = {"list": [{"name": "a", "size": 3}, {"name": "b", "size": 5}]}
    assert judged(
        schema, {"list": [{"name": "b", "size": 5}, {"name": "a", "size": 2}, {"name": "c", "size": 0}]}, old
    ) == ["list[1].size: Invalid value: 2: failed rule: self >= oldSelf"]
    assert judged(schema, {"list": [{"name": "a", "size": 2}]}) == []


def test_an_optional_old_value():
    schema = ruled(
        OBJECT,
        {"rule": "oldSelf.hasValue() ? oldSelf.value().x == self.x : self.x == 1", "optionalOldSelf": True},
        x=NUMBER,
    )
    assert judged(schema, {"x": 1}) == [] and judged(schema, {"x": 2}, {"x": 2}) == []
    assert len(judged(schema, {"x": 2})) == 1 and len(judged(schema, {"x": 3}, {"x": 2})) == 1


def test_what_did_not_change_may_stay_wrong():
    schema = {"type": "object", "properties": {"a": ruled(NUMBER, "self > 5"), "b": NUMBER}}
    assert judged(schema, {"a": 1, "b": 2}, {"a": 1, "b": 1}) == []
    assert judged(schema, {"a": 2, "b": 2}, {"a": 1, "b": 1}) == ["a: Invalid value: 2: failed rule: self > 5"]


def test_what_rules_may_cost_is_bounded():
    items = ruled({"type": "object", "additionalProperties": NUMBER}, *["self.size() >= 0"] * 10)
    schema = {"type": "object", "properties": {"list": {"type": "array", "items": items}}}
    many = {"list": [{"a": 1}] * (budget.BUDGET // (10 * budget.EVALUATION))}
    found = judged(schema, many)
    assert len(found) == 1 and found[0].endswith(EXHAUSTED)


def test_a_new_rule_spares_the_items_of_a_plain_list_until_the_list_changes():
    item = {**OBJECT, "properties": {"a": ruled(NUMBER, "self < 5")}}
    root = {**OBJECT, "properties": {"list": {"type": "array", "items": item}, "b": NUMBER}}
    old = {"list": [{"a": 9}]}
    assert judged(root, {**old, "b": 1}, old) == []
    assert judged(root, {"list": [{"a": 9}, {"a": 1}]}, old) == ["list[0].a: Invalid value: 9: failed rule: self < 5"]


@pytest.mark.parametrize(
    "rule",
    [
        "['a', 'b'].join() == 'ab'",
        "cidr('10.0.0.0/8').containsCIDR('10.1.0.0/16') && !cidr('10.0.0.0/16').containsCIDR('10.0.0.0/8')",
        "quantity('1Gi') == quantity('1024Mi')",
    ],
)
def test_lists_are_joined_and_ranges_and_quantities_compared_by_their_meaning(rule):
    assert judged(ruled(OBJECT, rule), {}) == []
