"""Test setting conditions and their last transition times."""

from argosy._kube.objects import conditions


def test_conditions_keep_the_time_of_the_last_transition() -> None:
    first = conditions.new_condition("Ready", False, "t1", "Why", "because")
    same = conditions.with_condition([first], conditions.new_condition("Ready", "False", "t2", "Other"))
    assert same == [{"type": "Ready", "status": "False", "lastTransitionTime": "t1", "reason": "Other"}]
    flipped = conditions.with_condition(same, conditions.new_condition("Ready", True, "t3"))
    assert flipped[0]["lastTransitionTime"] == "t3"
    assert conditions.is_true({"status": {"conditions": flipped}}, "Ready")
    assert conditions.without_condition(flipped, "Ready") == []
    assert first["lastTransitionTime"] == "t1"


def test_an_unchanged_condition_equals_the_stored_one_with_its_nulls() -> None:
    stored = [conditions.new_condition("Ready", True, "earlier") | {"lastProbeTime": None}]
    assert conditions.with_condition(stored, conditions.new_condition("Ready", True, "now")) == stored
    untimed = [{"type": "Ready", "status": "True", "lastTransitionTime": None}]
    new = conditions.new_condition("Ready", True, "now")
    assert conditions.with_condition(untimed, new) == [new]
