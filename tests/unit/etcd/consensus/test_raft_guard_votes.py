"""Tests for which votes count, because pysyncobj would accept any."""

from __future__ import annotations

from argosy.etcd.consensus.messages import ResponseVote
from tests.unit.etcd.guarded_side import STRANGER, TERM, GuardHarness


def test_vote_from_a_non_voter_is_ignored() -> None:
    candidate = GuardHarness(leads=False)
    candidate.receive(ResponseVote(TERM), STRANGER)
    assert candidate.taken == []
    candidate.receive(ResponseVote(TERM))
    assert len(candidate.taken) == 1
