"""A cluster whose etcd members differ stops, shows its copies, and continues with the one that the user names."""

import contextlib
import re
import sys
from pathlib import Path
from types import SimpleNamespace

import msgspec
import pytest

from argosy._base.host import real_host
from argosy.deploy.nodes import disks
from argosy.deploy.spec.layout import Layout
from argosy.etcd.state.key_version import KeyVersion
from argosy.etcd.storage import snapshot
from argosy.testing import Cluster, CommandFailed, run
from tests.e2e import clients
from tests.e2e.cluster.test_backup import make_restore_target
from tests.e2e.machines import create_machines
from tests.e2e.planes import VIRTUAL_IP, create_join_arguments, wait_for_endpoints

COPIES = re.compile(r"etcd-1: revision 1\d{9}, [1-9]\d+ keys.*\n.*etcd-2: revision \d{1,4}, \d+ keys")
KILLED_KEEP = """
import os, sys
from argosy.cli import app
from argosy.deploy.lifecycle.store import divergence, store_members
name = sys.argv.pop(1)
setattr(divergence if hasattr(divergence, name) else store_members, name, lambda *_: os.kill(os.getpid(), 9))
app.run()
"""


def drop_restored_data(layout: Layout, member: str) -> None:
    """Leave a stopped member with the log but not the snapshot, like one that joined under an earlier release."""
    for file in ("snapshot/snapshot", "manifest"):
        Path(disks.etcd_data_dir(layout, member), file).unlink()


def drop_key(layout: Layout, member: str, key: bytes) -> None:
    """Remove a key from a stopped member's snapshot."""
    path, disk = f"{disks.etcd_data_dir(layout, member)}/snapshot/snapshot", real_host().disk
    with contextlib.closing(disk.open(path)) as file:
        frames = snapshot._frames(path, file)
        header = msgspec.msgpack.decode(next(frames), type=snapshot.SnapshotHeader)
        kept = [item for item in snapshot._versions(path, frames) if KeyVersion.decode(item).key != key]
    snapshot.write_snapshot(disk, path, header, SimpleNamespace(versions=lambda: kept))


def fail(cluster: Cluster, command: str, *arguments: str) -> str:
    with pytest.raises(CommandFailed) as caught:
        cluster.argosy(command, *arguments)
    return str(caught.value)


@pytest.mark.parametrize("is_interrupted", [False, pytest.param(True, marks=pytest.mark.soak)])
def test_minority_copy_is_kept_and_the_other_is_backed_up(
    cluster_kubectl: str, tmp_path: Path, is_interrupted: bool
) -> None:
    cluster = Cluster.start(nodes=0, stores=3, kubectl=cluster_kubectl)
    other, layout = make_restore_target(cluster), Layout(cluster.name)
    try:
        cluster.kubectl("create", "configmap", "precious")
        assert "nothing was changed" in cluster.argosy("store keep", "etcd-1")
        for line in (["backup", f"{tmp_path}/first"], ["down"], ["restore", f"{tmp_path}/first"], ["stop"]):
            cluster.argosy(*line)
        for member in ("etcd-2", "etcd-3"):
            drop_restored_data(layout, member)

        try:
            cluster.argosy("start")
        except CommandFailed as error:
            assert COPIES.search(str(error))
        else:  # A member is compared once it has started, and the other two may have made the cluster ready by then.
            cluster.eventually(lambda: COPIES.search(cluster.argosy("status", check=False)))
        for line in (["store remove", "etcd-1"], ["backup", f"{tmp_path}/any"]):
            assert COPIES.search(fail(cluster, *line)), line
        for command in ("status", "why"):
            assert COPIES.search(cluster.argosy(command, check=False)), command
        assert "CORRUPT" in fail(cluster, "status")
        assert "has no etcd member 'etcd-9'" in fail(cluster, "store keep", "etcd-9")
        cluster.argosy("backup", f"{tmp_path}/kept", "--member", "etcd-1")
        for function in ("_delete_data", "clear_corrupt_alarm", "add_member") if is_interrupted else ():
            line = [sys.executable, "-c", KILLED_KEEP, function, "store", "keep", "etcd-1", "--name", cluster.name]
            assert run(line, timeout_s=180, check=False).returncode == -9, function
            fail(cluster, "status")

        assert "etcd has 3 members" in cluster.argosy("store keep", "etcd-1", timeout_s=180)
        assert len(list(Path(layout.state_dir, "discarded").iterdir())) == 1, "both discarded members had one copy"
        cluster.argosy("start")
        cluster.argosy("store remove", "etcd-1")
        cluster.kubectl("get", "configmap", "precious")
        cluster.argosy("status")
        if is_interrupted:
            other.argosy("restore", f"{tmp_path}/kept")
            other.kubectl("get", "configmap", "precious")
    finally:
        if is_interrupted:
            other.stop()
        cluster.stop()


@pytest.mark.soak
def test_control_plane_with_another_copy_is_removed_and_joins_again(tmp_path: Path) -> None:
    with create_machines("differ", 2, tmp_path) as found:
        first, second = found.values()
        first.argosy("server", "--virtual-ip", VIRTUAL_IP)
        first.run(clients.newest_kubectl(), "create", "configmap", "precious")
        for line in (["backup", f"{tmp_path}/first"], ["down"], ["restore", f"{tmp_path}/first"]):
            first.argosy(*line)
        second.argosy(*create_join_arguments(first, "--server"))
        second.argosy("stop")
        drop_key(second.layout, "etcd-2", b"/registry/configmaps/default/precious")

        counts = re.findall(r"etcd-\d: revision \d+, (\d+) keys", second.argosy_expecting_error("start"))
        assert int(counts[0]) == int(counts[1]) + 1
        assert "may be the one to keep" in first.argosy_expecting_error("down")
        assert "on the machine of etcd-1" in second.argosy_expecting_error("store", "keep", "etcd-1")
        assert f"{second.ip} is no longer a control plane" in first.argosy("store", "keep", "etcd-1")
        second.argosy("down")
        second.argosy(*create_join_arguments(first, "--server"))
        first.argosy("down")
        wait_for_endpoints([second])
        second.run(clients.newest_kubectl(), "get", "configmap", "precious")
