import pytest

from argosy.node_agent.volumes import bounded_io


@pytest.fixture(autouse=True)
def own_questions(monkeypatch: pytest.MonkeyPatch) -> None:
    """What still hung when another test's loop ended would count against this one's."""
    monkeypatch.setattr(bounded_io, "_pending_calls", {})
