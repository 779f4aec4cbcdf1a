"""Tests for lease expiry."""

from __future__ import annotations

from argosy.etcd.state.leases import LeaseClock, Leases


def test_lease_clock_tracks_expiry_and_remaining_ttl() -> None:
    leases = Leases()
    clock = LeaseClock(leases)
    for lease in (1, 2, 3):
        leases.grant(lease, 10)
        clock.touch(lease, 100.0)
    clock.touch(2, 105.0)
    leases.remove(3)
    assert clock.next_s(100.0) == 10 and clock.take_expired(109.9) == []
    assert clock.take_expired(110.0) == [1] and clock.take_expired(111.0) == []
    clock.retry(1, 112.0)
    assert clock.take_expired(112.0) == [1] and clock.left_s(2, 112.0) == 3
    for _ in range(1000):
        clock.touch(2, 200.0)
    assert len(clock._queue) < 100
    clock.promote(300.0)
    assert clock.left_s(1, 300.0) == 10 and clock.take_expired(310.0) == [1, 2]


def test_revoked_leases_do_not_accumulate_in_the_expiry_queue() -> None:
    leases = Leases()
    clock = LeaseClock(leases)
    leases.grant(1, 10)
    clock.touch(1, 100.0)
    for lease in range(2, 1000):
        leases.grant(lease, 86_400)
        clock.touch(lease, 100.0)
        leases.remove(lease)
    assert len(clock._queue) < 100 and len(clock._deadlines) < 100
    assert clock.take_expired(110.0) == [1]
