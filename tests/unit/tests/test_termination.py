"""Test that the tools that start clusters and servers clean up when they get SIGTERM, as on a CI job's timeout."""

import subprocess
import sys

import pytest

from tests.root import ROOT

PROGRAM = """
import signal, sys
import tests.{tool}.__main__ as tool

def work(*_):
    try:
        signal.raise_signal(signal.SIGTERM)
    finally:
        print("cleaned up")

tool.{step} = work
sys.exit(tool.main())
"""


@pytest.mark.parametrize(
    ("tool", "step", "arguments"),
    [
        ("bench", "Bench", []),
        ("history", "run_seed", ["1"]),
        ("peers.writes", "run", ["kube-apiserver"]),
        ("spike", "parse_options", []),
    ],
)
def test_sigterm_runs_cleanup_and_fails(tool, step, arguments, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))  # tests.history keeps the directory of an interrupted seed.
    command = [sys.executable, "-c", PROGRAM.format(tool=tool, step=step), *arguments]
    result = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert "cleaned up" in result.stdout, result.stderr
    assert result.returncode != 0


TOOL = """
import signal
from tests.runner.termination import interrupt_on_termination

signal.signal(signal.SIGHUP, signal.{hangup})
with interrupt_on_termination():
    try:
        signal.raise_signal(signal.{name})
        print("finished", flush=True)
    finally:
        signal.raise_signal(signal.{name})
        print("cleaned up", flush=True)
"""


def signal_tool_twice(name: str, hangup: str = "SIG_DFL") -> tuple[bool, str]:
    """Signal a tool during its work and its cleanup, and return whether it succeeded and what it printed."""
    command = [sys.executable, "-c", TOOL.format(name=name, hangup=hangup)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    return done.returncode == 0, done.stdout


@pytest.mark.parametrize("name", ["SIGTERM", "SIGHUP"])
def test_a_terminated_tool_cleans_up_and_fails(name: str) -> None:
    assert signal_tool_twice(name) == (False, "cleaned up\n")


def test_a_tool_under_nohup_survives_a_hangup() -> None:
    assert signal_tool_twice("SIGHUP", hangup="SIG_IGN") == (True, "finished\ncleaned up\n")
