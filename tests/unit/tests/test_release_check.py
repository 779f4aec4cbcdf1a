"""`make release-check` samples every soak group, and repeats only what failed or did not finish."""

import re
from pathlib import Path

import pytest

from tests.root import ROOT
from tests.runner import release_check, shards, targets
from tests.runner.release_check import Progress, Step

STEP = """
import os, pathlib, signal, sys
name = sys.argv[1]
here = pathlib.Path(__file__).parent
with open(here / "ran", "a") as log:
    log.write(name + " ")
if (here / f"{name}.stops").exists():
    os.kill(os.getppid(), signal.SIGTERM)
    signal.pause()
sys.exit((here / f"{name}.fails").exists())
"""
SEEDED_TESTS = """
import pathlib, pytest
from tests.support.soak import choose_seeds

@pytest.mark.seeds
@pytest.mark.parametrize("seed", choose_seeds(20, otherwise=1))
def test_it(seed):
    with open("ran", "a") as log:
        log.write(f"{seed} ")
    assert not pathlib.Path(f"{seed}.fails").exists()
"""


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch):
    """Return a function that runs steps at a commit, and returns the exit code and what ran."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("PYTHONPATH", str(ROOT))

    def run(commit: str, **steps: Step) -> tuple[int, list[str]]:
        monkeypatch.setattr(release_check, "describe_commit", lambda: commit)
        (tmp_path / "ran").write_text("")
        code = release_check.run_check(Progress.load(tmp_path, "1.0", is_fresh=False), lambda seeds: steps, tmp_path)
        return code, (tmp_path / "ran").read_text().split()

    return run


def test_a_run_resumes_after_an_interruption_and_a_fix(run, tmp_path: Path, capsys) -> None:
    (tmp_path / "step.py").write_text(STEP)
    steps = {name: Step(["step", name], "all") for name in "abcd"}
    for name in ("b.fails", "c.stops"):
        (tmp_path / name).touch()
    assert run("first", **steps) == (1, ["a", "b", "c"])
    for name in ("b.fails", "c.stops"):
        (tmp_path / name).unlink()
    assert run("second", **steps) == (0, ["b", "c", "d"])
    printed = capsys.readouterr().out
    assert re.findall(r"(passed|FAILED|not run) +([a-d])\b(?: +at (\w+))?", printed) == [
        *(("passed", "a", "first"), ("FAILED", "b", "first"), ("not run", "c", ""), ("not run", "d", "")),
        *(("passed", "a", "first"), *(("passed", name, "second") for name in "bcd")),
    ]
    assert len(set(re.findall(r"with seeds (\S+):", printed))) == 1


def test_results_do_not_carry_over_to_another_version_or_a_fresh_run(tmp_path: Path) -> None:
    saved = Progress("1.0", 7, {"a": release_check.Result(True, "first", "all", [])})
    saved.save(tmp_path)
    assert Progress.load(tmp_path, "1.0", is_fresh=False) == saved
    for other in (Progress.load(tmp_path, "1.1", is_fresh=False), Progress.load(tmp_path, "1.0", is_fresh=True)):
        assert (other.results, other.first_seed != 7) == ({}, True)


def test_a_sample_cannot_pass_by_running_out_of_time_before_the_test_that_failed(run, tmp_path: Path, capsys) -> None:
    (tmp_path / "tests/conformance").mkdir(parents=True)
    (tmp_path / "tests/conformance/test_seeded.py").write_text(SEEDED_TESTS)
    (tmp_path / "pytest.ini").write_text("[pytest]\nmarkers = seeds\n")
    plugins = ("--disable-plugin-autoload", "-ppytest_timeout", "-p_hypothesis_pytestplugin", "-ptests.conftest")
    arguments = [*shards.build_pytest(["tests/conformance"], range(500, 600)), *plugins, "--shard=etcd-1", "--sample"]
    for seed in (503, 517):
        (tmp_path / f"{seed}.fails").touch()
    code, order = run("first", etcd=Step(arguments))
    in_order = [str(seed) for seed in range(500, 520)]
    assert (code, sorted(order), order != in_order) == (1, in_order, True)
    for seed in (503, 517):
        (tmp_path / f"{seed}.fails").unlink()
    code, order = run("second", etcd=Step(arguments, limit_s=0))
    assert (code, sorted(order)) == (0, ["503", "517"])
    assert "at second: 2 passed, 0 failed, 0 skipped, 18 not run\n" in capsys.readouterr().out


def test_every_group_and_simulation_of_the_soak_has_a_step() -> None:
    steps = release_check.build_steps(range(1000))
    assert {*(group.name for group in targets.SOAK_GROUPS), *shards.SIMULATIONS} <= steps.keys()
    assert [steps[name].limit_s for name in release_check.WHOLE_GROUPS] == [None]
