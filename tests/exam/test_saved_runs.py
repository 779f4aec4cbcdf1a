"""Judge the exam's saved runs again. After a change on purpose, run `python -m tests.exam.saved_runs`."""

import random

import pytest

from argosy._base import yaml_io
from tests.exam import added_harms, rules, saved_runs
from tests.exam.cases import HERE, load_cases
from tests.exam.running import SAVED

MAX_BYTES = 10_000_000
SAMPLE = 150


def test_each_case_has_a_saved_run_and_all_are_small() -> None:
    assert saved_runs.list_names() == sorted(load_cases())
    assert sum(each.stat().st_size for each in SAVED.iterdir()) <= MAX_BYTES


def test_each_saved_run_gets_its_expected_verdict() -> None:
    found = {name: saved_runs.summarize(name) for name in saved_runs.list_names()}
    assert found == yaml_io.load(saved_runs.EXPECTED.read_bytes())


@pytest.mark.parametrize("name", added_harms.list_correct())
def test_an_added_harm_changes_the_result_or_is_claimed_by_an_allowance(name: str) -> None:
    for added in random.Random(name).sample(list(added_harms.list_additions(name)), SAMPLE):
        assert added_harms.find_effect(added), (added.attempt.run.planned, added.kind, added.pod.name, added.at_s)


def test_each_rule_is_reached_by_a_saved_run_or_is_listed_with_the_reason() -> None:
    reached = {rule for name in saved_runs.list_names() for rule in rules.list_reached(name)}
    reasons = yaml_io.load((HERE / "unreached.yaml").read_bytes())
    assert rules.list_rules() - reached == {rule for own in reasons.values() for rule in own}
