import pytest

from argosy.control_plane.autoscaler.event_driven.triggers import redis
from tests.unit.control_plane.autoscaler.event_driven.queues import FakeQueues


@pytest.fixture(autouse=True)
def set_queues(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(redis, "fetch_key_length", FakeQueues.length)
