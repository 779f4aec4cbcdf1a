"""Test that the real parsers accept the manual's examples of `argosy check` and `argosy chaos test`."""

import os
import re
import shlex
import shutil
from pathlib import Path

import pytest
import typer
from typer.testing import CliRunner

from argosy._faults.chaos_test.options import ChaosTestOptions
from argosy.cli.faults import chaos_test
from tests.pages.checks import Example, list_examples
from tests.root import ROOT
from tests.unit.argosy.cli.faults.check_command import Command

CHECKS, CHAOS_TESTS = list_examples("check"), list_examples("chaos test")
READERS_FILE = re.compile(r"(?!shop/)[\w./-]+\.(yaml|tar|sh)")
"""Matches the files that a reader has written. Those of the example chart must really exist."""
READERS_PROGRAMS = ("bin/helm", "bin/k6", "bin/kubectl")


def name_example(example: Example) -> str:
    return f"{Path(example.page).stem}: {shlex.join(example.words)[:60]}"


def test_the_examples_are_found() -> None:
    assert len(CHECKS) > 20 and len(CHAOS_TESTS) > 3
    assert {"README.md", "docs/guides/testing/check.md"} <= {each.page for each in CHECKS if each.shown}


@pytest.mark.parametrize("example", CHECKS, ids=name_example)
def test_a_check_is_accepted(example: Example, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    command = Command(tmp_path, monkeypatch)
    shutil.copytree(ROOT / "deploy/examples/shop", "shop")
    for file in map(Path, (*filter(READERS_FILE.fullmatch, example.words), *READERS_PROGRAMS)):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch(0o755)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"), prepend=os.pathsep)
    if "-f" not in example.words and not any(word.startswith("helm/") for word in example.words):
        Path("argosy-check.yaml").write_text("install: shop")
    command.parse([word for word in example.words if word != "--init"])
    assert all(Path(word).exists() for word in example.words if word.startswith("shop/"))


@pytest.mark.parametrize("example", CHAOS_TESTS, ids=name_example)
def test_a_chaos_test_is_accepted(example: Example, monkeypatch: pytest.MonkeyPatch) -> None:
    def start(_cluster: str, options: ChaosTestOptions, _console: object) -> None:
        options.validate()
        raise ValueError("started")

    monkeypatch.setattr("argosy._faults.chaos_test.run.run_test", start)
    monkeypatch.setenv("ARGOSY_CLUSTER", "unused")
    app = typer.Typer(add_completion=False)
    chaos_test.register(app)
    assert CliRunner().invoke(app, example.words, catch_exceptions=False).stderr == "argosy: started\n"
