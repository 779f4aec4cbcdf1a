import pytest

from argosy.control_plane.autoscaler.event_driven.triggers import redis
from tests.unit.control_plane.autoscaler.event_driven.queues import SetQueues


@pytest.fixture(autouse=True)
def set_queues(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redis, "length", SetQueues.length)
