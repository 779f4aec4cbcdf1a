"""How many runs a minute `argosy explore` makes, and how long 200 fault points take."""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import sys
from collections.abc import Iterator

from tests.bench.bench import Bench, CannotMeasure
from tests.bench.table import Table
from tests.root import ROOT

OPERATORS = ROOT / "tests" / "operators"
SIZES = (1, 3, 2, 4, 1)
"""The replicas of each step, which give the operator about 200 fault points."""


def measure(bench: Bench) -> Iterator[Table]:
    """Explore a correct operator that is written with the SDK, with the default options."""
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
    command = [sys.executable, "-m", "argosy.cli", "explore", *flags]
    done = subprocess.run(command, env={**os.environ, "FIXED": "1"}, capture_output=True, text=True, check=False)
    if done.returncode:
        raise CannotMeasure(f"argosy explore exited with code {done.returncode}:\n{done.stderr}")
    report = json.loads(done.stdout)
    points, runs, seconds = len(report["points"]), report["runs"], report["duration_s"]
    table = Table(
        "argosy explore", ("steps", "fault points", "runs", "s in all", "runs a minute", "s for 200 points")
    )
    table.add(len(SIZES), points, runs, seconds, 60 * runs / seconds, 200 * seconds / points)
    yield table
