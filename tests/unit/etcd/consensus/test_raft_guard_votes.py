"""Tests for which votes count, because pysyncobj would accept any."""

from __future__ import annotations

from argosy.etcd.consensus.messages import ResponseVote
from tests.unit.etcd.guarded_side import STRANGER, TERM, Side


def test_vote_from_a_non_voter_is_ignored() -> None:
    candidate = Side(leads=False)
    candidate.hear(ResponseVote(TERM), STRANGER)
    assert candidate.taken == []
    candidate.hear(ResponseVote(TERM))
    assert len(candidate.taken) == 1
