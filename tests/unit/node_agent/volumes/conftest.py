import pytest

from argosy._base.tasks import bounded_io


@pytest.fixture(autouse=True)
def own_questions(monkeypatch: pytest.MonkeyPatch) -> None:
    """Reset the pending I/O calls, so that those left hanging by another test do not count against this one."""
    monkeypatch.setattr(bounded_io, "_pending_calls", {})
