"""Test how the user's commands and functions are checked and run."""

import asyncio
import os
from pathlib import Path

import pytest

from argosy._base.tasks import background
from argosy._faults.engine.changes.commands import parse_command, parse_step
from argosy.deploy.faults.fault import FaultError


def run(source: object) -> str:
    return asyncio.run(parse_step(source).run({**os.environ, "WORD": "oops"}))


def test_a_command_gets_its_words_without_a_shell(tmp_path: Path) -> None:
    assert run(f"touch '{tmp_path}/a b' {tmp_path}/$WORD") is None
    assert sorted(each.name for each in tmp_path.iterdir()) == ["$WORD", "a b"]


def test_a_failure_is_described_with_its_last_line() -> None:
    async def fail() -> None:
        raise ValueError("no chart")

    assert run(["sh", "-c", "echo one; echo $WORD >&2; exit 4"]) == "it exited with code 4: oops"
    assert (run(fail), run(list)) == ("it raised ValueError: no chart", None)


def test_a_steps_text_omits_values() -> None:
    assert parse_step("env upgrade db --set password=secret").text == "`env upgrade db --set …`"


@pytest.mark.parametrize(
    ("source", "message"),
    [(" ", "empty"), ("true && true", "without a shell"), ("no-such-program", "no such"), ("true '", "quotation")],
)
def test_a_wrong_command_is_rejected(source: str, message: str) -> None:
    with pytest.raises(FaultError, match=message):
        parse_step(source)


@pytest.mark.parametrize(
    "line", ["true\ntrue", "true\r\ntrue\r\n", "true a\rtrue", "true a; true", "true a&&true", "true >log", "true a|"]
)
def test_a_second_command_never_becomes_arguments(line: str) -> None:
    with pytest.raises(FaultError, match=r"--traffic: .*without a shell"):
        parse_command(line, "--traffic")


@pytest.mark.parametrize(
    ("line", "arguments"),
    [
        ("\ntrue a\r\n\n", ["a"]),
        ("true \\\n  a \\\r\n  b", ["a", "b"]),
        ("true 'a\\\nb' \"c\nd\\\ne\"", ["a\\\nb", "c\nde"]),
        ("true '&&' \\; http://a/?b=1&c=2", ["&&", ";", "http://a/?b=1&c=2"]),
    ],
)
def test_one_command_is_split_as_a_shell_would(line: str, arguments: list[str]) -> None:
    assert parse_command(line, "--step").words == ("true", *arguments)


def test_a_cancelled_command_is_ended(tmp_path: Path) -> None:
    file = tmp_path / "pid"

    async def main() -> None:
        task = asyncio.ensure_future(parse_step(["sh", "-c", f"echo $$ > {file}; exec sleep 600"]).run(os.environ))
        while not (file.exists() and file.read_text()):
            await asyncio.sleep(0.01)
        await background.cancel_and_wait(task)

    asyncio.run(main())
    with pytest.raises(ProcessLookupError):
        os.kill(int(file.read_text()), 0)
