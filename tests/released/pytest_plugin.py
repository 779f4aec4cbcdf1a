"""Describes the pytest plugin's options, settings, markers and fixtures, as pytest lists them in an empty project."""

import os
import re
import subprocess
import sys
import tempfile

from argosy.testing.options import OPTION_ALIASES
from tests.released.snapshot import Interface
from tests.root import ROOT

_PROGRAM = """
import pytest
for flag in ("--help", "--markers", "--fixtures"):
    assert pytest.main([flag, "--disable-plugin-autoload", "--assert=plain", "--color=no", "-pargosy.testing"]) == 0
"""
_BUILT_IN_MARKERS = {"filterwarnings", "parametrize", "skip", "skipif", "tryfirst", "trylast", "usefixtures", "xfail"}


def describe() -> Interface:
    with tempfile.TemporaryDirectory() as directory:
        environment = {**os.environ, "PYTHONPATH": str(ROOT), "PYTEST_ADDOPTS": ""}
        text = subprocess.check_output([sys.executable, "-c", _PROGRAM], cwd=directory, env=environment, text=True)
    options = list(OPTION_ALIASES)
    for flag, choices in re.findall(r"(?m)(?:^  |, )(--argosy[\w-]*)(?:[= ]\{(.*?)\})?", text):
        options += [flag, *(f"{flag}={choice}" for choice in choices.split(",") if choice)]
    return {
        "pytest options": options,
        "pytest settings": re.findall(r"(?m)^  (argosy_\w+) \(", text),
        "pytest markers": sorted(set(re.findall(r"(?m)^@pytest\.mark\.(\w+)", text)) - _BUILT_IN_MARKERS),
        "pytest fixtures": sorted(re.findall(r"(?m)^(\w+).* -- .*argosy/testing/", text)),
    }
