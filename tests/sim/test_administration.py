"""Tests that every etcd member keeps all data, in whichever order an administrator changes the cluster."""

import pytest

from tests.sim.administration import planted_bugs, steps
from tests.sim.administration.runner import StepFailed
from tests.sim.administration.simulated import STEPS, run_seed

SEEDS = (0, 2, 3, 7)
"""These together have every kind of step. `make soak` runs many more."""


@pytest.mark.parametrize("seed", SEEDS)
def test_every_member_matches_the_model_after_each_step(seed: int) -> None:
    run_seed(seed)


def test_the_seeds_have_every_kind_of_step() -> None:
    taken = [step for seed in SEEDS for step in steps.generate_plan(seed, STEPS).steps]
    assert set(map(type, taken)) == {steps.Write, *steps.WEIGHTS}
    assert {step.by_earlier_release for step in taken if isinstance(step, steps.Restore)} == {False, True}


def find_failure(bug: str, text: str) -> tuple[int, str]:
    """Return the first seed whose failure contains `text`, with that failure."""
    for seed in range(20):
        try:
            run_seed(seed, bug)
        except StepFailed as failure:
            if text in str(failure):
                return seed, str(failure)
    pytest.fail(f"no seed detects {bug}")


@pytest.mark.parametrize(
    ("bug", "text"),
    [
        ("join-without-restored-data", "the learner is not promoted"),
        ("unchecked-join-without-restored-data", "returns other keys"),
        ("restore-without-leases", "returns other leases"),
        ("restore-without-history", "compacted at"),
        ("late-digest", "has a CORRUPT alarm"),
        ("brief-alarm", "has a CORRUPT alarm"),
    ],
)
def test_planted_bug_is_detected(bug: str, text: str, monkeypatch: pytest.MonkeyPatch) -> None:
    planted_bugs.ALL[bug](monkeypatch)
    find_failure(bug, text)


def test_a_failure_lists_its_steps_and_can_be_replayed(monkeypatch: pytest.MonkeyPatch) -> None:
    bug = "restore-without-leases"
    planted_bugs.ALL[bug](monkeypatch)
    seed, failure = find_failure(bug, "leases")
    assert f"1 {steps.generate_plan(seed, STEPS).steps[0]}\n" in failure
    assert failure.endswith(f"python -m tests.sim.administration {seed} --plant {bug}")
    assert find_failure(bug, "leases") == (seed, failure)
