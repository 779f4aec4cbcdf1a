"""Runs `argosy check` up to where the check would start, in a directory with an empty chart and two files."""

import shlex
from collections.abc import Sequence
from pathlib import Path

import pytest
import typer
from typer.testing import CliRunner

from argosy._faults.check.options import CheckOptions
from argosy.cli.faults import check


class Command:
    def __init__(self, directory: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.chdir(directory)
        monkeypatch.setenv("ARGOSY_CLUSTER", "unused")
        Path("chart").mkdir()
        for name in ("db.yaml", "ci.yaml"):
            Path(name).touch()
        self._app = typer.Typer(add_completion=False)
        check.register(self._app)
        monkeypatch.setattr("argosy._faults.check.run.run_check", self._start)

    def _start(self, cluster: str, options: CheckOptions, _console: object) -> None:
        self.cluster, self.options, self.directory = cluster, options.normalize(), Path.cwd()
        raise ValueError("started")

    def run(self, line: str | Sequence[str] = "", **variables: str) -> str:
        words = shlex.split(line) if isinstance(line, str) else line
        result = CliRunner().invoke(self._app, words, env=variables, catch_exceptions=False)
        assert result.exit_code == (2 if result.stderr else 0)
        return result.stderr or result.stdout

    def parse(self, line: str | Sequence[str] = "", **variables: str) -> CheckOptions:
        assert self.run(line, **variables) == "argosy: started\n"
        return self.options
