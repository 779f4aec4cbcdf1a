"""How many runs a minute `argosy explore` makes, and how much CPU time each takes.

To compare releases on the same operator, set OTHER_ARGOSY to the `argosy` command of another installation.
"""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import sys
from collections.abc import Iterator

from argosy.base.verdict import Verdict
from tests.bench.bench import Bench, CannotMeasure
from tests.bench.table import Table
from tests.root import ROOT

OPERATORS = ROOT / "tests" / "operators"
SIZES = (1, 3, 2, 4, 1)
"""The replicas of each step, which give the operator about 200 fault points."""
FAULTS = "crash,lost-response,conflict,error,throttle,lag,stall,drop,missed-events,reconnect,downtime,stale-restart"
"""The faults that 0.4.0 also plans, so that releases make the same runs."""
BUDGET = os.environ.get("EXPLORE_BUDGET", "10m")


def measure(bench: Bench) -> Iterator[Table]:
    """Explore a correct operator that is written with the SDK."""
    scenario, source = bench.folder / "explore", OPERATORS / "scenarios" / "worker_pool"
    scenario.mkdir()
    (scenario / "0-crd.yaml").write_text((source / "0-crd.yaml").read_text())
    for step, size in enumerate(SIZES, start=1):
        manifest = (source / "1-create.yaml").read_text().replace("replicas: 1", f"replicas: {size}")
        (scenario / f"{step}.yaml").write_text(manifest)
    operator = shlex.join([sys.executable, str(OPERATORS / "worker_pool.py")])
    flags = [
        "--operator",
        operator,
        "--scenario",
        str(scenario),
        "--results",
        str(bench.folder / "results"),
        "--json",
    ]
    flags += [f"--fault={FAULTS}", f"--budget={BUDGET}"]
    commands = {"this checkout": [sys.executable, "-m", "argosy.cli"]}
    if other := os.environ.get("OTHER_ARGOSY"):
        commands["OTHER_ARGOSY"] = shlex.split(other)
    table = Table("argosy explore", ("version", "runs", "s in all", "runs a minute", "CPU s a run"))
    for name, command in commands.items():
        before_s = _read_children_cpu_s()
        done = subprocess.run(
            [*command, "explore", *flags],
            env={**os.environ, "FIXED": "1"},
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode not in (0, Verdict.INCONCLUSIVE.exit_code):  # The budget may leave points untested.
            raise CannotMeasure(f"argosy explore exited with code {done.returncode}:\n{done.stderr}")
        report = json.loads(done.stdout)
        runs = report["runs"]
        seconds = report["duration_s"]
        table.add(name, runs, seconds, 60 * runs / seconds, (_read_children_cpu_s() - before_s) / runs)
    yield table


def _read_children_cpu_s() -> float:
    times = os.times()
    return times.children_user + times.children_system
