"""Run several `argosy` commands in one process, to avoid paying the startup time for each."""

from __future__ import annotations

import json
import sys
from collections.abc import Sequence
from typing import NamedTuple

from argosy.base import well_known
from argosy.testing import Cluster, run

BATCH_PROGRAM = """
import json, os, sys, tempfile
from argosy.cli import main
from argosy.deploy.lifecycle import cleanup
from argosy.deploy.spec.layout import Layout

name, *lines = json.loads(sys.argv[1])
answers = os.fdopen(os.dup(1), "w")
for line in lines:
    sys.argv, code = ["argosy", *line, "--name", name], 0
    with tempfile.TemporaryFile("w+") as printed, tempfile.TemporaryFile("w+") as said:
        os.dup2(printed.fileno(), 1)
        os.dup2(said.fileno(), 2)
        try:
            main()
        except SystemExit as ended:
            code = ended.code or 0
        sys.stdout.flush()
        sys.stderr.flush()
        texts = [file.seek(0) or file.read() for file in (printed, said)]
    print(json.dumps([code, *texts, cleanup.has_any_remains(Layout(name))]), file=answers, flush=True)
"""


class CommandResult(NamedTuple):
    """The exit code and output of one command."""

    code: int
    stdout: str
    stderr: str
    cluster_exists: bool
    """Whether any part of the cluster exists on the machine after the command."""


def build_batch_command(name: str, *commands: Sequence[str]) -> list[str]:
    """Build the command line that runs `commands` on the cluster `name`. Parse its output with `parse_results`."""
    return [sys.executable, "-c", BATCH_PROGRAM, json.dumps([name, *commands])]


def parse_results(printed: str) -> list[CommandResult]:
    return [CommandResult(*json.loads(answer)) for answer in printed.splitlines()]


def run_in_sequence(cluster: Cluster, *commands: str) -> list[CommandResult]:
    """Run commands in order and return their results. Arguments must not contain spaces."""
    made = build_batch_command(cluster.name, *(command.split() for command in commands))
    return parse_results(
        run(made, environment={**well_known.SAFE_PATH_ENV, "KUBECONFIG": str(cluster.kubeconfig)}).stdout
    )
