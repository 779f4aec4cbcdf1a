"""A fake Redis for virtual-time tests, with queue lengths that the test sets."""

from __future__ import annotations

from collections.abc import Callable

from argosy.control_plane.autoscaler.event_driven.triggers.redis import RedisTrigger


class SetQueues:
    """Fake Redis queue lengths. conftest.py routes every Redis query to the newest instance."""

    current: SetQueues

    def __init__(self) -> None:
        self.jobs: int | None = 0
        """The default queue length, or None if Redis is unreachable."""
        self.others: dict[str, int | None] = {}
        """Overrides of `jobs`, by list name."""
        self.password = ""
        self.meanwhile: Callable[[], object] | None = None
        """A callback that runs once, during the next query."""
        SetQueues.current = self

    @classmethod
    async def length(cls, trigger: RedisTrigger, host: str, port: int) -> int:
        queues = cls.current
        assert (host, port) == ("10.244.0.7", 6379)
        queues.password = trigger.password
        if queues.meanwhile is not None:
            queues.meanwhile()
            queues.meanwhile = None
        found = queues.others.get(trigger.list_name, queues.jobs)
        if found is None:
            raise OSError("connection refused")
        return found
