"""Test setting conditions and their last transition times."""

from argosy.objects import conditions


def test_conditions_keep_the_time_of_the_last_transition() -> None:
    first = conditions.new_condition("Ready", False, "t1", "Why", "because")
    same = conditions.with_condition([first], conditions.new_condition("Ready", "False", "t2", "Other"))
    assert same == [{"type": "Ready", "status": "False", "lastTransitionTime": "t1", "reason": "Other"}]
    flipped = conditions.with_condition(same, conditions.new_condition("Ready", True, "t3"))
    assert flipped[0]["lastTransitionTime"] == "t3"
    assert conditions.is_true({"status": {"conditions": flipped}}, "Ready")
    assert conditions.without_condition(flipped, "Ready") == []
    assert first["lastTransitionTime"] == "t1"
