"""Each long test runs in exactly one shard of `make soak`, and CI deselects it."""

import datetime
import os
import re
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.runner import shards, targets
from tests.runner.selection import Selection

SAMPLE = """
import pytest
def test_plain(): pass
@pytest.mark.root
def test_root(): pass
@pytest.mark.seeds
def test_seeds(): pass
@pytest.mark.soak
def test_soak(): pass
"""
Collect = Callable[..., str]


@pytest.fixture
def collect(tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch) -> Collect:
    """Return a function that lists the selected tests of a sample project."""
    file = tmp_path / "tests" / "page" / "test_selection_sample.py"
    file.parent.mkdir(parents=True)
    file.write_text(SAMPLE)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers =\n root\n seeds\n soak\n")

    def run(shard: str | None = None, uid: int = 0) -> str:
        flags = ["--collect-only", "-qs", "--disable-plugin-autoload", "--import-mode=importlib"]
        monkeypatch.setattr(os, "geteuid", lambda: uid)
        pytest.main([str(file), *flags], [Selection(shard, is_soaking=bool(shard))])
        return capsys.readouterr().out

    return run


def list_names(printed: str) -> list[str]:
    return re.findall(r"::test_(\w+)", printed)


def test_soak_tests_are_deselected(collect: Collect) -> None:
    printed = collect()
    assert list_names(printed) == ["plain", "root", "seeds"] and "1 deselected" in printed


def test_an_ordinary_user_is_told_what_was_left_out(collect: Collect) -> None:
    printed = collect(uid=1000)
    assert list_names(printed) == ["plain", "seeds"] and "need root: 1 of the tests in tests/page" in printed


def test_the_shards_of_a_group_run_each_long_test_once(collect: Collect) -> None:
    names = [*targets.find_soak_group("tests/page").shards, "e2e"]
    assert list_names("".join(map(collect, names))) == ["seeds", "soak"]


def test_the_simulator_shards_run_each_seed_once() -> None:
    built = shards.build_shards(shards.parse_seeds("7-207")).values()
    parts = [shards.parse_seeds(words[1].removeprefix("--seeds=")) for words in built if words[0] == "tests.sim"]
    assert [seed for part in parts for seed in part] == list(range(7, 208))


def test_the_seeds_change_each_day_and_reach_every_shard() -> None:
    first, second = (shards.choose_daily_seeds(datetime.date(2030, 1, day)) for day in (1, 2))
    assert not set(first) & set(second)
    today, tomorrow = shards.build_shards(first), shards.build_shards(second)
    assert list(today) == list(tomorrow)
    assert [name for name in today if today[name] == tomorrow[name] and not name.startswith("failed-")] == []


def test_each_seed_that_has_failed_gets_a_shard() -> None:
    built = shards.build_failed_seeds("# why\n17 sim  # why\r\n\n4 tests/unit/test_a.py::test_b\n")
    assert {name: words[:3] for name, words in built.items()} == {
        "failed-1": ["tests.sim", "--seeds=17-17", "--replays=1"],
        "failed-2": ["pytest", "tests/unit/test_a.py::test_b", "--soak-seeds=4-4"],
    }
    with pytest.raises(ValueError, match="not '17 smi'"):
        shards.build_failed_seeds("17 smi")


def test_a_failed_shard_fails_the_run_after_the_others_have_run(capfd: pytest.CaptureFixture[str]) -> None:
    assert shards.run_shards({"bad": ["no_such_module"], "good": ["__hello__"]}) == 1
    printed = capfd.readouterr().out
    assert "Hello world!" in printed and printed.endswith("Failed: bad\n")


def test_a_group_is_listed_and_an_unknown_shard_is_rejected(capsys: pytest.CaptureFixture[str]) -> None:
    assert shards.main(["sim", "--list", "--seeds=1-2"]) == 0
    assert capsys.readouterr().out == "sim-1\n"
    with pytest.raises(SystemExit, match="2"):
        shards.main(["sim-0"])


SLOW_CLEANUP = """
import time
try:
    print("ready", flush=True)
    time.sleep(20)
except KeyboardInterrupt:
    time.sleep(1)  # longer than subprocess waits for an interrupted child
    print("cleaned up")
"""


@pytest.mark.parametrize("send", [os.kill, os.killpg])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_an_interrupted_shard_finishes_its_cleanup(tmp_path: Path, send, number) -> None:
    (tmp_path / "slow_cleanup.py").write_text(SLOW_CLEANUP)
    # A script's background job inherits SIGINT as ignored, and these tests may run under nohup.
    code = (
        "import signal; signal.signal(signal.SIGINT, signal.SIG_IGN); signal.signal(signal.SIGHUP, signal.SIG_DFL);"
        "from tests.runner import shards; shards.run_shards({'slow': ['slow_cleanup'], 'next': ['__hello__']})"
    )
    with subprocess.Popen(
        [sys.executable, "-c", code],
        cwd=Path(shards.__file__).parents[2],
        env={**os.environ, "PYTHONPATH": str(tmp_path)},
        stdout=subprocess.PIPE,
        text=True,
        start_new_session=True,
    ) as runner:
        assert "ready\n" in runner.stdout
        send(runner.pid, number)
        assert runner.stdout.read() == "cleaned up\n"
    assert runner.returncode != 0
