"""Gives StatusChecks servers in memory."""

from __future__ import annotations

import pytest

from argosy.control_plane.controllers.chaos_mesh.status_check import StatusCheckController
from argosy.wire.http import MemoryHttpClient


@pytest.fixture(autouse=True)
def _memory_http(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(StatusCheckController, "http", MemoryHttpClient())
