"""Test running background programs during a test."""

import os
import sys

import pytest

from argosy._base.descriptors import wait_readable
from argosy.testing import CommandFailed, Spawned


def test_children_of_a_spawned_program_are_killed_with_it(tmp_path) -> None:
    os.mkfifo(pipe := tmp_path / "held")
    with Spawned(["sh", "-c", f"echo begun; sleep 999 >{pipe} & wait"], {}) as spawned:
        held = pipe.open()
        assert spawned.summary().endswith("is still running; last lines of output:\n    begun")
    with held:
        assert wait_readable(held, timeout_s=30) and held.read() == ""
    assert "ran until it was stopped" in spawned.summary()
    assert spawned.own_exit() is None
    spawned.discard()


def test_summary_shows_exit_status_and_last_lines() -> None:
    program = "import os; [print(n) for n in range(9999)]; os.write(1, b'\\xff\\x1b[2Jend'); os.kill(os.getpid(), 9)"
    with Spawned([sys.executable, "-c", program], {}) as spawned:
        spawned.process.wait()
    head, *lines = spawned.summary().splitlines()
    assert "was killed by signal 9" in head
    assert spawned.own_exit()[1] == -9
    assert len(lines) == 15 and lines[-2:] == ["    9998", "    \ufffd\\x1b[2Jend"]
    assert spawned.output().startswith("0\n1\n")
    spawned.discard()


def test_a_program_that_is_not_there_is_named() -> None:
    with pytest.raises(CommandFailed, match="bin/manager: No such file"):
        Spawned(["bin/manager"], {})
