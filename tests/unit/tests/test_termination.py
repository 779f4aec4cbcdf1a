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
