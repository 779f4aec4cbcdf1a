"""Test that a slow reader of a process's log gets every line in order, or a notice in place of those it cannot."""

import contextlib
import os
from pathlib import Path

import pytest

from argosy._base.files import log_rotation
from argosy._base.logs import reading
from argosy._base.logs.reading import POSSIBLE_LOSS_NOTICE, LogReader
from argosy.cli.diagnosis.logs import read_logs


def rename(path: Path) -> None:
    log_rotation.shift_rotated_logs(str(path), log_rotation.MAX_ROTATED_LOGS)
    path.rename(f"{path}.1")


def copy(path: Path) -> None:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(log_rotation, "MAX_LOG_BYTES", 0)
        log_rotation.rotate_if_too_large(str(path))


def append(path: Path, text: str) -> None:
    with path.open("a") as file:
        file.write(text)


def drain(reader: LogReader) -> list[str]:
    return b"".join(iter(reader.read, b"")).replace(POSSIBLE_LOSS_NOTICE, b"gap\n").decode().split()


@pytest.mark.parametrize("rotate", [rename, copy])
@pytest.mark.parametrize("first", ["", "first\n"])
@pytest.mark.parametrize("rotations", range(7))
def test_a_slow_reader_gets_all_that_is_kept_and_learns_of_the_rest(tmp_path: Path, rotate, first, rotations) -> None:
    path = tmp_path / "x.log"
    append(path, "earlier\n")
    rotate(path)
    append(path, first)
    with contextlib.closing(LogReader(str(path))) as reader:
        assert drain(reader) == first.split()
        append(path, "line-0\n")
        for number in range(1, rotations + 1):
            rotate(path)
            append(path, f"line-{number}\n")
        found = drain(reader)
        append(path, "last\n")
        assert drain(reader) == ["last"]
    numbers = [int(line.removeprefix("line-")) for line in found if line != "gap"]
    assert numbers == sorted(set(numbers)) and numbers[-4:] == list(range(rotations + 1))[-4:]
    if len(numbers) <= rotations:
        assert found[-5] == "gap"
    if rotations < log_rotation.MAX_ROTATED_LOGS:
        assert "gap" not in found


def test_a_log_that_was_emptied_without_a_copy_has_a_notice_and_no_old_lines(tmp_path: Path) -> None:
    path = tmp_path / "x.log"
    Path(f"{path}.1").write_text("earlier\n")
    os.utime(f"{path}.1", (1, 1))
    path.write_text("unfinished")
    with contextlib.closing(LogReader(str(path))) as reader:
        assert drain(reader) == ["unfinished"]
        path.write_text("a longer line than before\n")
        assert b"".join(iter(reader.read, b"")) == b"\n" + POSSIBLE_LOSS_NOTICE + path.read_bytes()


@pytest.mark.parametrize("text", [b"", b"\n", b"a\n\nbb\nccccccc\n", b"a\nb"])
@pytest.mark.parametrize("lines", range(6))
def test_the_tail_is_that_of_tail(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, text: bytes, lines: int) -> None:
    monkeypatch.setattr(reading, "CHUNK_BYTES", 3)
    (tmp_path / "x.log").write_bytes(text)
    found = b"".join(read_logs([tmp_path / "x.log"], lines, has_headers=False, follow=False))
    assert found.splitlines(True)[::-1] == text.splitlines(True)[::-1][:lines]


def test_argosy_logs_begins_with_the_rotated_files_and_follows_each_log(tmp_path: Path) -> None:
    one, two = tmp_path / "one.log", tmp_path / "two.log"
    for number in range(4):
        append(one, f"{number}\n")
        rename(one)
    append(one, "4\n")
    two.touch()
    with contextlib.closing(read_logs([one, two], -1, has_headers=True, follow=True)) as chunks:
        expected = b"==> %s <==\n%s1\n2\n3\n4\n\n==> %s <==\n" % (one, POSSIBLE_LOSS_NOTICE, two)
        assert b"".join(next(chunks) for _ in range(7)) == expected
        append(one, "5\n")
        assert next(chunks) == b"\n==> %s <==\n5\n" % one
