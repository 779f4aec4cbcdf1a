import pytest

from argosy.node_agent.volumes import bounded_io


@pytest.fixture(autouse=True)
def own_questions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reset the record of hung file system calls, so that those of earlier tests do not count here."""
    monkeypatch.setattr(bounded_io, "_asked", {})
