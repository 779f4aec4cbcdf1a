"""docs/reference/cli.md is what the commands are, and `--help` tells each default once."""

from __future__ import annotations

import importlib.util

import pytest
from typer.testing import CliRunner

from argosy.cli.app import COMMANDS, app_of
from tests.root import ROOT


def test_the_page_is_current() -> None:
    spec = importlib.util.spec_from_file_location("commands", ROOT / "deploy" / "tools" / "commands.py")
    assert spec is not None and spec.loader is not None
    commands = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(commands)
    assert commands.PAGE.read_text(encoding="utf-8") == commands.page(), "`make docs` makes the page anew"


@pytest.mark.parametrize("name", COMMANDS)
def test_no_flag_has_two_defaults(name: str) -> None:
    shown = " ".join(CliRunner().invoke(app_of([name]), [name, "--help"]).output.split())
    assert not [text for text in shown.split(" --")[1:] if text.count("default: ") > 1]


def test_defaults_are_shown() -> None:
    shown = " ".join(CliRunner().invoke(app_of(["up"]), ["up", "--help"]).output.split())
    assert "Nodes. [default: 3]" in shown
    assert "[default: if there is one]" in shown
