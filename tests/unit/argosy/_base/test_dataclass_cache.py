"""Test that cached methods of dataclasses behave like compiled ones, whatever the cache's file holds."""

import dataclasses
import sys
from pathlib import Path
from typing import Any

import pytest

from argosy._base import dataclass_cache


@pytest.fixture
def path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(sys, "dont_write_bytecode", False)
    return tmp_path / "methods.pyc"


def create(path: Path, field: str = "port", default: int = 80) -> Any:
    with dataclass_cache.cached_methods(str(path)):
        made = dataclasses.make_dataclass("Target", [(field, int, default)], frozen=True)
    assert "exec" not in vars(dataclasses)
    return made


def test_a_second_process_compiles_nothing_and_keeps_its_own_defaults(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = create(path)
    monkeypatch.setattr(dataclass_cache, "compile", lambda *_, **__: pytest.fail("compiled"), raising=False)
    second = create(path, default=443)
    assert (repr(first()), repr(second())) == ("Target(port=80)", "Target(port=443)")
    assert second(80) == second(80) != first(80)
    with pytest.raises(dataclasses.FrozenInstanceError):
        second().port = 1


@pytest.mark.parametrize("kept_bytes", [0, 4, 9, 14, 100, -1])
def test_a_damaged_file_is_replaced(path: Path, kept_bytes: int) -> None:
    create(path)
    whole = path.read_bytes()
    path.write_bytes(whole[:kept_bytes])
    assert create(path)().port == 80
    assert path.stat().st_size == len(whole)


def test_the_file_keeps_only_the_newest_entries(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(dataclass_cache, "MAX_ENTRIES", 2)
    for field in ("oldest", "middle", "newest"):
        create(path, field)
    assert [field in path.read_bytes() for field in (b"oldest", b"middle", b"newest")] == [False, True, True]


def test_nothing_is_written_where_python_writes_no_bytecode(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert create(path / "missing")().port == 80
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    assert create(path)().port == 80
    assert not path.exists()
