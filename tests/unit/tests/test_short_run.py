"""`make test` finds no program or Python package that only `make test-slow` installs, even where it is installed."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.root import ROOT
from tests.runner.short_run import programs, python_packages

pytest_plugins = ["pytester"]

CALLS = """
import os, subprocess, sys
from tests.runner.short_run.programs import hide_programs

def refuse(flags):
    raise PermissionError

if sys.argv[1] == "path":
    os.unshare = refuse
with hide_programs({"heavy"}):
    print(*(subprocess.run(call, shell=True, capture_output=True).returncode == 0 for call in sys.argv[2:]))
"""
SKIPPING = """
import shutil, pytest
from tests.support.programs import require_program

@pytest.mark.skipif(not shutil.which("etcdctl"), reason="absent")
def test_marked(): pass
def test_required(): require_program("prometheus")
def test_imported(): pytest.importorskip("no_such_package")
def test_other_program(): require_program("no-such-program")
def test_only_looking(): assert shutil.which("etcdctl") is None
"""


def test_the_hidden_programs_are_those_that_clusters_do_not_need() -> None:
    assert {"etcdctl", "chromium", "chromium-headless-shell"} <= programs.SLOW_PROGRAMS
    assert not {"runc", "docker-registry", "nginx"} & programs.SLOW_PROGRAMS


@pytest.mark.parametrize(
    ("way", "expected"),
    [("path", "True False True"), pytest.param("mount", "True False False", marks=pytest.mark.root)],
)
def test_a_hidden_program_cannot_be_run_by_a_child(tmp_path: Path, way: str, expected: str) -> None:
    for name in ("light", "heavy"):
        (tmp_path / name).write_text("#!/bin/sh\n")
        (tmp_path / name).chmod(0o755)
    command = [sys.executable, "-c", CALLS, way, "light", "heavy", tmp_path / "heavy"]
    environment = os.environ | {"PATH": f"{tmp_path}:{os.environ['PATH']}"}
    assert subprocess.check_output(command, cwd=ROOT, env=environment, text=True).strip() == expected
    assert os.access(tmp_path / "heavy", os.X_OK)


def test_the_packages_are_those_of_the_test_extra_and_what_they_need() -> None:
    names = {each.name for each in python_packages.find_distributions(python_packages.SHORT_RUN_REQUIREMENTS)}
    assert {"argosy", "hypothesis", "mypy", "pysyncobj", "pluggy"} <= names
    assert not {"moto", "botocore", "kopf", "py-rattler"} & names


def test_an_environment_and_its_scripts_lack_the_other_packages() -> None:
    code = "from importlib.util import find_spec; print(bool(find_spec('pluggy')), bool(find_spec('hypothesis')))"
    with python_packages.create_environment(["pytest"]) as python:
        assert subprocess.check_output([python, "-c", code], text=True) == "True False\n"
        assert str(python.parent) in python.with_name("pytest").read_text()
        assert not python.with_name("hypothesis").exists()
    assert not python.parent.exists()


def test_a_short_test_may_not_skip_for_a_program_of_the_slow_run(pytester: pytest.Pytester) -> None:
    pytester.makeconftest(
        "from tests.runner.short_run.skips import SkipGuard\n"
        "def pytest_configure(config): config.pluginmanager.register(SkipGuard())"
    )
    pytester.makepyfile(SKIPPING)
    result = pytester.runpytest_inprocess("--disable-plugin-autoload")
    result.assert_outcomes(passed=1, skipped=1, failed=2, errors=1)
    result.stdout.fnmatch_lines(["*skips without etcdctl,*", "*skips without prometheus,*"])
