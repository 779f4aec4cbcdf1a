"""Redis for tests in virtual time: lengths that a test sets."""

from __future__ import annotations

from collections.abc import Callable

from argosy.control_plane.autoscaler.event_driven.triggers.redis import RedisTrigger


class SetQueues:
    """The one made last answers for every Redis (conftest.py)."""

    current: SetQueues

    def __init__(self) -> None:
        self.jobs: int | None = 0
        """None: it cannot be asked."""
        self.others: dict[str, int | None] = {}
        """The same for lists of these names."""
        self.password = ""
        self.meanwhile: Callable[[], object] | None = None
        """Done once, while the queue is asked."""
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
