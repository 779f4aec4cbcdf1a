"""The fixtures for the tests that run Helm."""

import os
from pathlib import Path

import pytest

from tests.tools import helm


@pytest.fixture(params=helm.VERSIONS)
def each_helm(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Run a test in an empty directory with each version of Helm, which has none of the user's settings."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PATH", f"{helm.find_directory(request.param)}:{os.environ['PATH']}")
    for name in ("CONFIG", "CACHE", "DATA"):
        monkeypatch.setenv(f"HELM_{name}_HOME", str(tmp_path / f"helm-{name}"))
