"""Container logs: the CRI format, tails, times, following and rotation."""

import asyncio
import os
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from argosy._kube.objects.times import parse_rfc3339
from argosy._sdk.pod_logs.lines import LOSS_NOTICE
from argosy.node_agent.runtime import rotated_logs
from argosy.node_agent.runtime.container_log import (
    InvalidLogOptions,
    LogOptions,
    may_be_running,
    parse_options,
    read_log,
    tail_offset,
)
from argosy.node_agent.runtime.interface import NOT_FOUND, TIMEOUT, UNAVAILABLE, ContainerStatus, RuntimeFailure
from tests.support.scene import real_time, scene
from tests.support.waiting import PATIENCE_S, wait_until
from tests.unit.log_lines import cri_log_line

NOW = parse_rfc3339("2026-11-23T12:00:10Z")


def read(path: Path, options: LogOptions = LogOptions()) -> str:  # noqa: B008
    async def dead() -> bool:
        return False

    async def body() -> bytes:
        return b"".join([chunk async for chunk in read_log(str(path), options, dead)])

    return asyncio.run(body()).decode("utf-8", "replace")


@pytest.fixture
def log(tmp_path: Path) -> Path:
    path = tmp_path / "0.log"
    path.write_text(
        cri_log_line(1, "one")
        + cri_log_line(2, "two", "stderr")
        + cri_log_line(3, "thr", tag="P")
        + cri_log_line(3, "ee", tag="P")
        + cri_log_line(3, "!", tag="F")
        + cri_log_line(4, "")
        + cri_log_line(5, "five")
    )
    return path


def test_lines_are_joined_and_streams_merged(log: Path) -> None:
    assert read(log) == "one\ntwo\nthree!\n\nfive\n"
    assert read(log, LogOptions(stream="stderr")) == "two\n"


def test_tail_counts_whole_lines(log: Path) -> None:
    whole = ["one\n", "two\n", "three!\n", "\n", "five\n"]
    for count in range(7):
        assert read(log, LogOptions(tail_lines=count)) == "".join(whole[max(0, 5 - count) :])


def test_tail_counts_a_last_line_without_a_newline(tmp_path: Path) -> None:
    records = ("F working", "P res", "P ult")
    (tmp_path / "0.log").write_text("".join(f"2026-11-23T12:00:01Z stdout {each}\n" for each in records))
    assert [read(tmp_path / "0.log", LogOptions(tail_lines=count)) for count in (1, 2)] == [
        "result",
        "working\nresult",
    ]


def test_timestamps_once_a_line_with_nine_digits(log: Path) -> None:
    text = read(log, LogOptions(timestamps=True))
    assert text.splitlines()[2] == "2026-11-23T12:00:03.500000000Z three!"
    assert len(text.splitlines()) == 5


def test_since_and_limit(log: Path) -> None:
    since = parse_rfc3339("2026-11-23T12:00:04Z")
    assert read(log, LogOptions(since_s=since)) == "\nfive\n"
    assert read(log, LogOptions(limit_bytes=6)) == "one\ntw"
    assert read(log, LogOptions(since_s=NOW + 100)) == ""


def test_options_come_from_the_query() -> None:
    assert parse_options({"sinceSeconds": ["5"], "tailLines": ["3"], "follow": ["true"]}, NOW) == LogOptions(
        follow=True, tail_lines=3, since_s=NOW - 5
    )
    for bad in (
        {"tailLines": ["-1"]},
        {"tailLines": ["x"]},
        {"follow": ["maybe"]},
        {"sinceTime": ["yesterday"]},
        {"limitBytes": ["0"]},
        {"sinceSeconds": ["5"], "sinceTime": ["2026-11-23T12:00:04Z"]},
        {"stream": ["stdin"]},
    ):
        with pytest.raises(InvalidLogOptions):
            parse_options(bad, NOW)


def test_malformed_and_unterminated_lines_are_shown(tmp_path: Path) -> None:
    path = tmp_path / "log"
    path.write_text("panic: x\n" + cri_log_line(1, "one") + "2026-11-23T12:00:02Z stdout F no break")
    assert read(path) == "panic: x\none\nno break\n"
    path.write_bytes(b"\xff\x00\n" * 3 + b"x" * 3_000_000)
    assert len(read(path)) > 3_000_000


def test_zeros_that_a_power_cut_left_are_skipped(tmp_path: Path) -> None:
    (path := tmp_path / "log").write_text(cri_log_line(1, "one") + "\0" * 500)
    assert read(path) == "one\n"


@given(st.lists(st.tuples(st.integers(0, 90_000), st.booleans()), max_size=6), st.integers(0, 8))
def test_tail_offset_against_a_dumb_model(tmp_path_factory: Any, pieces: list[tuple[int, bool]], count: int) -> None:
    lines = [f"2026-11-23T12:00:01Z stdout {'P' if part else 'F'} {'y' * size}" for size, part in pieces]
    path = tmp_path_factory.mktemp("tail") / "log"
    path.write_text("".join(text + "\n" for text in lines))
    ends = [number for number, (_, part) in enumerate(pieces) if not part or number == len(pieces) - 1]
    wanted = len(lines) if count == 0 else ends[-count - 1] + 1 if len(ends) > count else 0
    fd = os.open(path, os.O_RDONLY)
    try:
        assert tail_offset(fd, count) == sum(len(text) + 1 for text in lines[:wanted])
    finally:
        os.close(fd)


@scene(real_time)
async def test_follow_through_rotation_until_the_container_ends(*, tmp_path: Path) -> None:
    path = tmp_path / "0.log"
    path.write_text(cri_log_line(1, "one"))
    alive = True

    async def running() -> bool:
        return alive

    got: list[bytes] = []

    async def follow() -> None:
        async for chunk in read_log(str(path), LogOptions(follow=True), running):
            got.append(chunk)

    task = asyncio.ensure_future(follow())
    await wait_until(lambda: b"".join(got) == b"one\n")
    with path.open("a") as file:
        file.write(cri_log_line(2, "two")[:20])
        file.flush()
        file.write(cri_log_line(2, "two")[20:])
    await wait_until(lambda: b"".join(got) == b"one\ntwo\n")
    with path.open("a") as file:
        file.write(cri_log_line(3, "last of the old"))
    path.rename(tmp_path / "0.log.20261123")
    path.write_text(cri_log_line(4, "first of the new"))
    await wait_until(lambda: b"".join(got) == b"one\ntwo\nlast of the old\nfirst of the new\n")
    with path.open("a") as file:
        file.write(cri_log_line(5, "end"))
    alive = False
    async with asyncio.timeout(PATIENCE_S):
        await task
    assert b"".join(got).endswith(b"end\n")


@pytest.mark.parametrize("dropped", [0, 1, 2])
@scene(real_time)
async def test_a_reader_that_lags_passes_through_every_rotated_file(*, tmp_path: Path, dropped: int) -> None:
    """This holds whether or not the files are compressed, and even if the file being read was deleted."""
    path = tmp_path / "0.log"
    path.write_text(cri_log_line(1, "one"))
    alive = True

    async def running() -> bool:
        return alive

    got: list[bytes] = []
    async for chunk in read_log(str(path), LogOptions(follow=True), running):
        got.append(chunk)
        if len(got) == 1:
            for number in range(1, 4):
                path.rename(tmp_path / f"0.log.{number}")
                path.write_text(cri_log_line(1 + number, f"after {number}"))
            rotated_logs.compress_rotated_logs(str(path))
            assert [file.name for file in sorted(tmp_path.glob("*.gz"))] == ["0.log.1.gz", "0.log.2.gz"]
            for number in range(1, 1 + dropped):
                (tmp_path / f"0.log.{number}.gz").unlink()
            alive = False
    assert b"".join(got) == b"one\n" + (LOSS_NOTICE if dropped == 2 else b"after 1\n") + b"after 2\nafter 3\n"


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ({"sinceTime": ["2026-11-23T12:00:00Z"], "timestamps": ["1"]}, ["read]", "2", "3", "4"]),
        ({"sinceTime": ["2026-11-23T12:00:03Z"], "timestamps": ["1"]}, ["3", "4"]),
        ({"timestamps": ["1"]}, ["4"]),
    ],
)
def test_only_a_reader_that_resumes_gets_rotated_files(tmp_path: Path, query: dict, expected: list[str]) -> None:
    for second, name in ((2, "0.log.2"), (3, "0.log.3"), (4, "0.log")):
        (tmp_path / name).write_text(cri_log_line(second, str(second)))
        os.utime(tmp_path / name, (NOW - 10 + second,) * 2)
    rotated_logs.compress_rotated_logs(str(tmp_path / "0.log"))
    text = read(tmp_path / "0.log", parse_options(query, NOW))
    assert [line.split()[-1] for line in text.splitlines()] == expected


@pytest.mark.parametrize(
    ("reason", "expected"), [(UNAVAILABLE, True), (TIMEOUT, True), ("", True), (NOT_FOUND, False)]
)
def test_a_failure_of_the_runtime_is_no_exit(reason: str, expected: bool) -> None:
    async def fail(_: str) -> ContainerStatus:
        raise RuntimeFailure("no status", reason)

    assert asyncio.run(may_be_running(fail, "id")) is expected
