"""The guide to `argosy simulate` quotes its examples exactly, and its commands print what it shows."""

import re
import shlex
import subprocess
from pathlib import Path

import pytest
from typer.testing import CliRunner

from argosy._faults.simulation.result import Result
from argosy._faults.simulation.study import runner
from argosy.cli.app import build_app
from argosy.testing import Cluster
from tests.pages.blocks import Step, parse_steps
from tests.pages.outputs import first_missing_line
from tests.pages.reader import reader_environment
from tests.root import ROOT

PAGE = (ROOT / "docs/guides/testing/simulate.md").read_text(encoding="utf-8")
SPIKE, ZONE, UPGRADE, FIXTURE = parse_steps(PAGE)
NUMBER = r"(\d[\d,.]*)"
TOLERANCE = 0.25
"""How far results may move from those on the page, because any change to a component shifts its timing."""


def read_row(lines: list[str], title: str) -> list[float]:
    row = next(line for line in lines if line.startswith(title))
    return [float(number.replace(",", "")) for number in re.findall(NUMBER, row)]


@pytest.mark.parametrize("name", ["simulate/spike/model.yaml", "simulate/shop/zone.yaml", "sdk/test_simulated.py"])
def test_an_example_is_quoted_as_it_is(name: str) -> None:
    text = (ROOT / "deploy/examples" / name).read_text(encoding="utf-8")
    assert re.search(rf"`examples/{name}`:\n\n```\w+\n{re.escape(text)}```\n", PAGE)


@pytest.mark.parametrize(
    ("step", "variants"), [(SPIKE, 3), (ZONE, 3), (UPGRADE, 2)], ids=["spike", "zone", "upgrade"]
)
def test_a_command_accepts_its_examples(step: Step, variants: int, monkeypatch: pytest.MonkeyPatch) -> None:
    """The runs take seconds each, so only `make soak` carries them out."""
    jobs = []

    def skip_runs(planned: list[object], *_: object) -> list[Result]:
        jobs.extend(planned)
        return [Result(seed=1, duration_s=60)] * len(planned)

    monkeypatch.setattr(runner, "run_jobs", skip_runs)
    monkeypatch.chdir(ROOT / "deploy")
    done = CliRunner().invoke(build_app(["simulate"]), [*shlex.split(step.command)[1:], "--html="])
    assert len(jobs) == variants, done.output


@pytest.mark.soak
@pytest.mark.parametrize(
    ("step", "exit_code"),
    [(SPIKE, 0), (ZONE, 0), (UPGRADE, 1), (FIXTURE, 0)],
    ids=["spike", "zone", "upgrade", "fixture"],
)
def test_a_command_prints_what_the_page_shows(step: Step, exit_code: int, tmp_path: Path) -> None:
    environment = reader_environment(Cluster("unused", tmp_path / "kubeconfig", "kubectl"), tmp_path)
    done = subprocess.run(
        ["bash", "-c", step.command],
        cwd=environment["PWD"],
        env={**environment, "COLUMNS": "118"},
        capture_output=True,
        text=True,
        timeout=280,
        check=False,
    )
    assert done.returncode == exit_code, done.stdout + done.stderr
    leeway = () if step is FIXTURE else (r"(\d[\d,.ms]*)",)
    assert first_missing_line(step.shown, done.stdout, step.command, leeway) is None, done.stdout
    if step is not FIXTURE:
        shown, printed = (read_row(lines, "Lost share") for lines in (step.shown, done.stdout.splitlines()))
        assert printed == pytest.approx(shown, rel=TOLERANCE)
        assert Path(environment["PWD"], "simulation.html").is_file()
