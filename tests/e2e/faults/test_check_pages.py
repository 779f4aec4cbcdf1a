"""Run the manual's examples of `argosy check` on the example chart, and compare what they print with the pages."""

import os
import re
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from argosy.testing import run
from tests.pages.blocks import ELLIPSIS
from tests.pages.checks import list_shown_checks
from tests.pages.outputs import first_missing_line
from tests.tools import helm

pytestmark = [pytest.mark.soak, pytest.mark.timeout(1200)]
VARYING = re.compile(r"\w+-\w{6,10}-\w{5}\b|check-\w{8}|\d+(?:\.\d+)?(?: keys?)?")
"""The names of pods and reports, and all numbers."""


def run_failing_check(directory: Path, *words: str) -> str:
    argosy = ["env", "-C", str(directory), sys.executable, "-m", "argosy.cli"]
    run([*argosy, "examples", ".", "shop"])
    path = {"PATH": f"{helm.find_directory('helm')}:{os.environ['PATH']}"}
    done = run([*argosy, "check", *words, "--no-uplink", "--jobs=1"], environment=path, check=False, timeout_s=1150)
    print(done.stderr, done.stdout)
    assert done.returncode == 1
    return done.stdout


def assert_printed(shown: Sequence[str], printed: str) -> None:
    assert first_missing_line([VARYING.sub(ELLIPSIS, line) for line in shown], printed) is None


def test_the_first_check_names_both_mistakes_and_tries_their_fixes(tmp_path: Path) -> None:
    """One run stands for the README's example and for the guide's, whose other scenarios would take much longer."""
    readme, guide = list_shown_checks("README.md")[0], list_shown_checks("docs/guides/testing/check.md")[0]
    assert readme.words == [*guide.words, "--only", "rollout", "--no-uplink"]
    printed = run_failing_check(tmp_path, *guide.words, "--only=rollout,dependency-refuses")
    assert_printed(readme.shown, printed)
    of_other_scenarios = ("Also in:", "Accept:")
    assert_printed([line for line in guide.shown if not line.strip().startswith(of_other_scenarios)], printed)


def test_the_examples_worker_loses_its_jobs(tmp_path: Path) -> None:
    example = list_shown_checks("docs/guides/testing/check-traffic.md")[0]
    assert_printed(example.shown, run_failing_check(tmp_path, *example.words))
