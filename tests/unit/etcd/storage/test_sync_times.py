"""Tests for measuring WAL sync durations."""

from __future__ import annotations

from argosy.etcd.storage.sync_times import SyncTimes


def test_commit_duration_includes_queue_wait_and_fsync() -> None:
    class Clock:
        seconds = 0.0

        def now(self) -> float:
            return self.seconds

        monotonic = now

    clock = Clock()
    times = SyncTimes(clock)
    waiting = []
    submit = times.timed(lambda work, done: waiting.append((work, done)))
    told: list[BaseException | None] = []
    submit(lambda: setattr(clock, "seconds", clock.seconds + 0.25), told.append)
    clock.seconds += 1
    work, done = waiting.pop()
    work()
    done(None)
    assert told == [None]
    assert [total for _, _, total in times.syncs.rows()] == [0.25]
    assert [total for _, _, total in times.commits.rows()] == [1.25]
