"""Fixtures for tests that run commands in this process."""

from pathlib import Path

import pytest

from argosy.deploy.spec import layout


@pytest.fixture
def private_cluster_directories(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Keep what a command writes away from the machine's real clusters, and from tests that run at the same time."""
    for root in ("STATE_ROOT", "RUN_ROOT", "LOGS_ROOT"):
        monkeypatch.setattr(layout, root, str(tmp_path / root.lower()))
