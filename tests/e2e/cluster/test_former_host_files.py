"""Test that volumes with the host's files keep them after 0.8.0, which the Git history provides."""

import functools
import os
import shutil
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy._base.well_known import TEMPLATES_DIR
from argosy.testing import Cluster
from tests.released import history
from tests.root import ROOT

pytestmark = [pytest.mark.soak, pytest.mark.root, pytest.mark.timeout(600)]

LISTING = "cd /data; grep -r . . /file | sort"
EXPECTED = "./balance:900\n./new/entry:node\n./owner:ann\n/file:setting\n"


@pytest.fixture
def host() -> Iterator[Path]:
    """Yield a directory that the nodes of 0.8.0 see, and later ones do not."""
    with tempfile.TemporaryDirectory(dir="/srv") as directory:
        files = {"data/balance": "1000", "data/owner": "ann", "data/gone": "x", "data/new/gone": "x", "f": "setting"}
        for name, text in files.items():
            Path(directory, name).parent.mkdir(parents=True, exist_ok=True)
            Path(directory, name).write_text(f"{text}\n")
        yield Path(directory)


@pytest.fixture
def releases() -> Iterator[Path]:
    (ROOT / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=ROOT / "build") as directory:  # Nodes cannot see the host's /tmp.
        yield Path(directory)


@pytest.fixture
def old(host: Path, releases: Path, tmp_path: Path, cluster_kubectl: str) -> Iterator[Cluster]:
    """Yield a running cluster of 0.8.0, whose pod `ledger` has changed and deleted some of the host's files."""
    cluster = Cluster(f"former-{os.getpid()}", tmp_path / "kubeconfig", cluster_kubectl)
    tree = history.export_release("0.8.0", releases)
    try:
        history.run_release(tree, cluster, "up", "--nodes=1", "--stores=1", "--no-uplink")
        cluster.apply(*build_ledger(host))
        cluster.wait("pod/ledger", "condition=Ready")
        script = "cd /data; echo 900 >balance; rm -r gone new; mkdir new; echo node >new/entry"
        cluster.exec("ledger", "sh", "-ec", script)
        yield cluster
    finally:
        cluster.stop()
        shutil.rmtree(f"{TEMPLATES_DIR}/{cluster.name}", ignore_errors=True)


def build_ledger(host: Path) -> list[dict]:
    common, named = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}, {"metadata": {"name": "ledger"}}
    volume = {**common, "capacity": {"storage": "1Gi"}, "hostPath": {"path": f"{host}/data"}}
    container = {
        "name": "main",
        "image": "busybox:1.35",
        "command": ["sh", "-c", "[ -e /data/owner ] || echo nobody >/data/owner; exec sleep 9999"],
        "volumeMounts": [{"name": name, "mountPath": f"/{name}"} for name in ("data", "file")],
    }
    volumes = [
        {"name": "data", "persistentVolumeClaim": {"claimName": "ledger"}},
        {"name": "file", "hostPath": {"path": f"{host}/f", "type": "FileOrCreate"}},
    ]
    specs = {
        "PersistentVolume": volume,
        "PersistentVolumeClaim": {**common, "resources": {"requests": {"storage": "1Gi"}}},
        "Pod": {"terminationGracePeriodSeconds": 0, "containers": [container], "volumes": volumes},
    }
    return [{"apiVersion": "v1", "kind": kind, **named, "spec": spec} for kind, spec in specs.items()]


def check_files(cluster: Cluster, expected: str = EXPECTED) -> None:
    cluster.eventually(lambda: cluster.exec("ledger", "sh", "-c", LISTING), equals=expected, timeout_s=90)


def test_a_cluster_its_backup_and_its_template_open_whole(old: Cluster, host: Path, releases: Path, tmp_path) -> None:
    release, backup = functools.partial(history.run_release, releases / "0.8.0", old), str(tmp_path / "backup")
    release("backup", backup)
    release("template save", old.name, "--no-start")
    for command in (["start"], ["restore", backup], ["up", "--template", old.name]):
        assert f"has a copy of the host's {host}/data" in old.argosy(*command, timeout_s=180)
        check_files(old)
        old.argosy("down", timeout_s=120)
    assert (host / "data/balance").read_text() == "1000\n"

    shutil.rmtree(host / "data")  # The backup is restored on another machine.
    old.argosy("restore", backup, timeout_s=180)
    old.eventually(lambda: "this machine does not have that path" in old.argosy("why", "pod/ledger", check=False))
    old.argosy("start", "--accept-loss", f"nodes/node-1{host}/data", timeout_s=180)
    check_files(old, EXPECTED.replace("ann", "nobody"))


def test_a_node_that_0_9_has_booted_gets_the_files_when_it_starts(old: Cluster, releases: Path) -> None:
    release = functools.partial(history.run_release, history.export_release("0.9.0", releases), old)
    release("stop")
    release("start")
    check_files(old, "./balance:900\n./new/entry:node\n./owner:nobody\n")
    release("node crash", "node-1")
    old.argosy("stop", timeout_s=120)
    old.argosy("start", timeout_s=180)
    old.argosy("node start", "node-1", timeout_s=180)
    # 0.9.0 has erased the record that `gone` was deleted.
    check_files(old, "./balance:900\n./gone:x\n./new/entry:node\n./owner:nobody\n/file:setting\n")
