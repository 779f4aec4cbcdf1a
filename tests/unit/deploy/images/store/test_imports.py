"""Test that real nodes unpack a loaded image once, and what happens when the store or an archive is damaged."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from argosy.deploy.images import oci
from argosy.deploy.images.store import entries
from argosy.deploy.lifecycle import image_loading
from argosy.deploy.lifecycle.image_loading import changes
from argosy.deploy.lifecycle.launch import LaunchError
from argosy.deploy.linux.netns import CommandError
from argosy.deploy.network.lan import Lan
from argosy.deploy.nodes import disks, image_links
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout, node_ip
from argosy.deploy.spec.topology import NetworkMember
from tests.unit.deploy.nodes.test_node import boot, run_in_node

pytestmark = pytest.mark.root

APP = "docker.io/library/app:1"
CONTENT = b"shared" * 20_000
BASE = oci.Layer(files={"payload": (CONTENT, 0o4755), "gone": (b"", 0o644), "old/file": (b"", 0o644)}).to_tar()
TOP = oci.Layer(files={".wh.gone": (b"", 0o644), "old/.wh..wh..opq": (b"", 0o644), "added": (b"x", 0o644)}).to_tar()


@pytest.fixture
def archive(layout: Layout, image_store: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Boot two nodes, and return an archive to load."""
    nodes = tuple(NodeConfig(f"node-{number}", number, 1, 1 << 30) for number in (1, 2))
    Lan(layout).ensure_members([NetworkMember(node.name, node_ip(node.number), is_node=True) for node in nodes])
    pids = {node.name: boot(layout, node.number) for node in nodes}
    monkeypatch.setattr(image_loading, "running_pids", lambda _: pids)
    cluster.save_config(ClusterConfig(layout.name, nodes=nodes), layout)
    image_loading.sync_node_images(layout, [node.name for node in nodes])
    path = tmp_path / "app.tar"
    path.write_bytes(oci.build_archive([oci.Image([APP], [BASE, TOP], {})]))
    return path


def find(layout: Layout, pattern: str) -> list[Path]:
    """Return the matching files of each node's layers and blobs."""
    places = (f"*/snapshots/*/fs/{pattern}", f"*/blobs/*/{pattern}")
    roots = (Path(disks.containerd_dir(layout, name)) for name in ("node-1", "node-2"))
    return [path for root in roots for place in places for path in root.glob(place)]


def test_nodes_share_layers_and_blobs_until_the_image_is_removed(layout: Layout, archive: Path) -> None:
    changes.load_from_source(layout, str(archive), (), print)
    for pattern in ("payload", "added", oci.digest(BASE).removeprefix("sha256:")):
        first, second = find(layout, pattern)
        assert first.samefile(second)
        assert first.stat().st_nlink == 1
    assert [os.getxattr(top.with_name("old"), "trusted.overlay.opaque") for top in find(layout, "added")] == [
        b"y"
    ] * 2
    assert [top.with_name("gone").is_char_device() for top in find(layout, "added")] == [True, True]
    usage = ("ctr", "--namespace=k8s.io", "snapshots", "usage", "-b", oci.digest(BASE))
    first_usage, second_usage = (run_in_node(pid, *usage) for pid in image_loading.running_pids(layout).values())
    assert first_usage == second_usage
    assert int(first_usage.split()[-2]) > len(CONTENT)

    changes.remove_images(layout, [APP])
    assert find(layout, "payload") == []
    assert {entry.state for entry in entries.user_store().inspect()} == {"unused"}


def test_no_node_can_change_a_shared_layer_or_blob(layout: Layout, archive: Path, image_store: Path) -> None:
    changes.load_from_source(layout, str(archive), (), print)
    script = 'mount -o remount,rw,bind "$0"; for file in $1; do echo changed >"$file"; done'
    for pid in image_loading.running_pids(layout).values():
        for pattern in ("snapshots/*/fs/payload", f"blobs/*/{oci.digest(BASE).removeprefix('sha256:')}"):
            with pytest.raises(CommandError, match="Read-only file system"):
                run_in_node(pid, "sh", "-c", script, str(image_store), f"/var/lib/containerd/*/{pattern}")
    assert "damaged" not in {entry.state for entry in entries.user_store().inspect()}


def test_damage_is_not_passed_on_and_is_repaired(layout: Layout, archive: Path, image_store: Path) -> None:
    changes.load_from_source(layout, str(archive), ["node-1"], print)
    (damaged,) = find(layout, "payload")
    os.truncate(damaged, 5)
    assert image_links.find_damaged(disks.containerd_dir(layout, "node-1")) == str(damaged.parent)
    changes.load_from_source(layout, str(archive), (), print)
    assert [path.read_bytes() for path in find(layout, "payload")] == [CONTENT] * 2
    assert image_links.find_damaged(disks.containerd_dir(layout, "node-1")) == ""


def test_the_store_does_not_hide_a_broken_archive(layout: Layout, archive: Path) -> None:
    changes.load_from_source(layout, str(archive), ["node-1"], print)
    archive.write_bytes(archive.read_bytes().replace(b"shared", b"broken", 1))
    with pytest.raises(LaunchError, match="cannot import"):
        changes.load_from_source(layout, str(archive), ["node-2"], print)
