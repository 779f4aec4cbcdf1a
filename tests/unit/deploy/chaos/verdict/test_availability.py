"""Test how downtime and the time to recover are measured."""

from __future__ import annotations

from argosy.deploy.chaos.verdict.availability import find_outages, time_to_recover_s
from tests.unit.deploy.chaos.verdict.stores import read, write


def test_only_acknowledged_writes_end_an_outage() -> None:
    history = [write(1, 2, 2), write(2, 2, 2.5), write(3, 4), read([], 5, 5), write(4, 7, 7), write(5, 7, 7.5)]
    outages = find_outages(history, until_s=10, min_s=1)
    assert outages == [(2.5, 7), (7.5, 10)]
    assert time_to_recover_s(outages, healed_s=4, next_fault_s=7.6) == 3
    assert time_to_recover_s(outages, healed_s=7.2, next_fault_s=7.6) == 0
