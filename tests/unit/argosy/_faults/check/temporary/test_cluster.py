"""Test how a temporary cluster survives trouble with the machine, with a script in place of the command line."""

import asyncio
from pathlib import Path

import pytest

from argosy._faults.check.options import Installation, Source
from argosy._faults.check.temporary import cluster
from argosy._faults.check.temporary.stand_ins.inventory import Inventory
from argosy._faults.engine.interrupt import Interrupt
from argosy._faults.errors import MachineTrouble
from argosy._faults.report.progress import Progress
from argosy.deploy.faults.fault import FaultError

FAILS_LATE = "touch made; echo containerd does not respond; exit 1"


def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, *calls: str) -> list[str]:
    """Start a cluster while each call of `argosy` runs the next script. Return the commands that were called."""
    (log := tmp_path / "calls").touch()
    cases = "".join(f"{number}) {script};; " for number, script in enumerate(calls, 1))
    script = f"cd {tmp_path}; echo $0 >>calls; case $(wc -l <calls) in {cases} esac"
    monkeypatch.setattr(cluster, "ARGOSY", ("sh", "-c", script))
    monkeypatch.setattr(cluster, "list_clusters", lambda: ["c"] * (tmp_path / "made").exists())
    temporary = cluster.TemporaryCluster("c", tmp_path, Interrupt(), Progress(lambda _: None))
    asyncio.run(temporary.start(cluster.Shape.choose(Inventory([], "default")), Installation([Source("chart")]), []))
    return log.read_text().split()


def test_a_failed_start_and_a_failed_removal_are_tried_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert start(tmp_path, monkeypatch, FAILS_LATE, "exit 1", "rm made", "true") == ["up", "down", "down", "up"]


def test_two_failed_starts_are_the_machines_trouble(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(MachineTrouble, match=r"this machine .*load is .*containerd does not respond"):
        start(tmp_path, monkeypatch, FAILS_LATE, "rm made", FAILS_LATE)


def test_a_start_that_is_refused_is_not_repeated(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with pytest.raises(FaultError, match="install nft"):
        start(tmp_path, monkeypatch, "echo install nft; exit 1", "true")
