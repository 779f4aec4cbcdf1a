"""Runs each test in an empty directory, so that messages have short file names."""

from pathlib import Path

import pytest


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
