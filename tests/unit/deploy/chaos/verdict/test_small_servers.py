"""Test the tester on virtual time: `argosy chaos test` finds each small server's mistake, and passes correct ones."""

from __future__ import annotations

import functools
from random import Random

import pytest

from tests.small_servers.catalog import MISTAKES, SERVERS
from tests.small_servers.expectations import check_verdict
from tests.small_servers.simulated import run_test
from tests.soak import choose_seeds

REPAIRED_BY_A_RESTART = ("RepairsOnlyAtStart", "StuckAfterPause", "MismatchedResponses", "ReplaysTwice")


@pytest.mark.seeds
@pytest.mark.parametrize("name", SERVERS)
@pytest.mark.parametrize("seed", choose_seeds(20, otherwise=1))
def test_the_verdict_is_right(name: str, seed: int) -> None:
    check_verdict(SERVERS[name], seed, functools.partial(run_test, SERVERS[name]))


@pytest.mark.seeds
@pytest.mark.parametrize("name", [*REPAIRED_BY_A_RESTART, "any"])
@pytest.mark.parametrize("seed", choose_seeds(20, otherwise=1))
def test_adding_faults_never_turns_a_failure_into_a_pass(name: str, seed: int) -> None:
    random = Random(seed)
    server = SERVERS.get(name) or random.choice([each for each in MISTAKES if not each.changes])
    # The plan has two rounds of five faults for each target, so every kind can follow every other.
    count = 10 if server.backend else 5
    run = functools.partial(run_test, server, seed, schedule=2, duration_s=600, recovery_timeout_s=30, rate=10)
    failing = next((each for each in range(1, count + 1) if run(only=[each]).verdict == "failed"), None)
    assert failing or name == "any"
    for added in [[count + 2], random.sample(range(count + 1, 2 * count + 1), 2)] if failing else ():
        result = run(only=[failing, *added])
        assert result.verdict == "failed", str(result)
