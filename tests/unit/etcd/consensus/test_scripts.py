"""Runs the scripts of Raft's elections and snapshots in scripts/, in the manner of etcd-io/raft's interaction tests.

A script has comments and commands (see `ScriptedCluster`). The lines indented under a command are what it must
report. A command that ends in ` ...` only sets the scene, and its report is not compared. To fill in or update the
reports, run this file with `REWRITE=1`, and then read the difference.
"""

import os
from pathlib import Path

import pytest

from argosy._faults.simulation.core import virtual
from tests.unit.etcd.scripted_cluster import ScriptedCluster

SCRIPTS = sorted(Path(__file__).with_name("scripts").glob("*.txt"))


async def play(script: str) -> str:
    """Return the script with the reports that its commands give."""
    cluster, lines = ScriptedCluster(), []
    for line in script.splitlines():
        if line.startswith(" "):
            continue
        lines.append(line)
        if line and not line.startswith("#"):
            command, *arguments = line.removesuffix(" ...").split()
            await getattr(cluster, command)(*arguments)
            if not line.endswith(" ..."):
                lines += [f"    {report}" for report in cluster.output]
            cluster.output.clear()
    return "\n".join(lines) + "\n"


@pytest.mark.parametrize("path", SCRIPTS, ids=lambda path: path.stem)
def test_script(path: Path) -> None:
    played = virtual.run(play(path.read_text()))
    if os.environ.get("REWRITE"):
        path.write_text(played)
    assert played == path.read_text()
