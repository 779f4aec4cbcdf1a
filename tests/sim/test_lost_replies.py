"""Tests that every request takes effect at most once while etcd's replies are lost and other clients compete."""

import pytest

from tests.sim.lost_replies import planted_bugs
from tests.sim.lost_replies.operations import MIXES
from tests.sim.lost_replies.scenario import run_seed


@pytest.mark.parametrize("seed", range(2 * len(MIXES)))
def test_requests_take_effect_at_most_once(seed: int) -> None:
    outcome = run_seed(seed)
    assert outcome.violations == ()
    assert outcome.succeeded > outcome.unknown


def test_the_same_seed_gives_the_same_run() -> None:
    assert run_seed(1) == run_seed(1)


@pytest.mark.parametrize(
    ("bug", "mix", "violation"),
    [
        ("current-value-only", 0, "applied too often: append"),
        ("current-value-only", 3, "applied too often: a deletion"),
        ("current-value-only", 5, "applied too often: generate"),
        ("no-tags", 1, "acknowledged and lost: increment"),
        ("no-fence", 3, "applied too often: create"),
    ],
)
def test_planted_bug_is_detected(bug: str, mix: int, violation: str, monkeypatch: pytest.MonkeyPatch) -> None:
    planted_bugs.ALL[bug](monkeypatch)
    seeds = range(mix, 30 * len(MIXES), len(MIXES))
    assert any(violation in found for seed in seeds for found in run_seed(seed).violations)
