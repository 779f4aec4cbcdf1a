"""Test that real nodes unpack a loaded image once, and what happens when the store or an archive is damaged."""

import gzip
import os
from pathlib import Path

import pytest

from argosy._base.host import architecture
from argosy.deploy.images import archive_blobs, containerd_api, node_import, oci
from argosy.deploy.images.ctr import Ctr
from argosy.deploy.images.store import entries, imports
from argosy.deploy.lifecycle import image_loading
from argosy.deploy.lifecycle.cluster_nodes import runtime_socket
from argosy.deploy.lifecycle.image_loading import changes
from argosy.deploy.lifecycle.launch import LaunchError
from argosy.deploy.linux.netns import CommandError
from argosy.deploy.network.lan import Lan
from argosy.deploy.nodes import disks, image_links
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout, node_ip
from argosy.deploy.spec.topology import NetworkMember
from tests.support.image_archives import docker_archive, join_archives, pulled_archive, read_tar_files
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
    script = 'printf "%s\\0" "$0"/* | xargs -0n1 mount -o remount,rw,bind; for file in $1; do echo x >"$file"; done'
    for pid in image_loading.running_pids(layout).values():
        for pattern in ("snapshots/*/fs/payload", f"blobs/*/{oci.digest(BASE).removeprefix('sha256:')}"):
            with pytest.raises(CommandError, match="Read-only file system"):
                run_in_node(pid, "sh", "-c", script, str(image_store), f"/var/lib/containerd/*/{pattern}")
    assert "damaged" not in {entry.state for entry in entries.user_store().inspect()}


def test_a_node_sees_only_the_images_that_it_has(layout: Layout, archive: Path, image_store: Path) -> None:
    def finds_payload(pid: int) -> bool:
        return bool(run_in_node(pid, "find", str(image_store), "-name", "payload"))

    changes.load_from_source(layout, str(archive), ["node-1"], print)
    pids = image_loading.running_pids(layout)
    assert {name: finds_payload(pid) for name, pid in pids.items()} == {"node-1": True, "node-2": False}
    assert [finds_payload(boot(layout, number)) for number in (1, 2)] == [True, False]


def test_an_image_is_shared_again_after_the_store_has_lost_it(layout: Layout, archive: Path) -> None:
    changes.load_from_source(layout, str(archive), (), print)
    changes.remove_images(layout, [APP])
    assert entries.user_store().trim(keeps_unused=False)
    changes.load_from_source(layout, str(archive), (), print)
    first, second = find(layout, "payload")
    assert first.samefile(second)
    for pid in image_loading.running_pids(layout).values():
        assert run_in_node(pid, "sh", "-c", "cat /var/lib/containerd/*/snapshots/*/fs/payload") == CONTENT.decode()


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
    for node in ("node-1", "node-2"):
        with pytest.raises(LaunchError, match="in the archive is damaged"):
            changes.load_from_source(layout, str(archive), [node], print)


def test_a_compressed_layer_is_linked_only_if_it_has_unpacked_to_what_it_claims(
    layout: Layout, archive: Path
) -> None:
    archive.write_bytes(right := docker_archive(oci.Image([APP], [BASE], {}), is_compressed=True))
    changes.load_from_source(layout, str(archive), ["node-1"], print)
    other = gzip.compress(BASE.replace(b"shared", b"forged"))
    files = {name: (other if name.endswith(".tar") else data, 0o644) for name, data in read_tar_files(right).items()}
    archive.write_bytes(oci.Layer(files).to_tar())
    changes.load_from_source(layout, str(archive), ["node-1"], print)  # containerd skips a layer that it has.
    with pytest.raises(LaunchError, match="node-2: cannot import"):
        changes.load_from_source(layout, str(archive), ["node-2"], print)
    archive.write_bytes(right)
    changes.load_from_source(layout, str(archive), (), print)
    first, second = find(layout, "payload")
    assert first.samefile(second)


@pytest.mark.parametrize("can_share", [True, False])
def test_a_node_is_sent_only_the_layers_that_it_lacks(
    layout: Layout, archive: Path, monkeypatch: pytest.MonkeyPatch, can_share: bool
) -> None:
    sent, write = [], archive_blobs.write_archive

    def count_base_layers_sent() -> int:
        sent.clear()
        changes.load_from_source(layout, str(archive), (), print)
        assert [path.read_bytes() for path in find(layout, "payload")] == [CONTENT] * 2
        return [blob.digest for _, blobs, _ in sent for blob in blobs].count(oci.digest(BASE))

    monkeypatch.setattr(archive_blobs, "write_archive", lambda *given: (sent.append(given), write(*given)))
    monkeypatch.setattr(imports, "_can_share_with_node", lambda *_: can_share)
    assert count_base_layers_sent() == (0 if can_share else 2)
    Ctr(runtime_socket(image_loading.running_pids(layout)["node-1"])).remove_images([APP])
    assert count_base_layers_sent() == (0 if can_share else 1)
    archive.write_bytes(docker_archive(oci.Image([APP], [BASE, oci.Layer({"new": (b"", 0o644)}).to_tar()], {})))
    assert count_base_layers_sent() == 0
    assert len(find(layout, "new")) == 2


def test_a_load_succeeds_only_if_the_kubelets_find_each_image(
    layout: Layout, archive: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    here = architecture()
    spellings = {"a.test/plain:1": here, "a.test/variant:1": {"amd64": "amd64/v1", "arm64": "arm64/v8"}[here]}
    pulled = spellings | {"a.test/foreign:1": "s390x", "a.test/newer:1": f"{here}/v9"}
    parts = [
        pulled_archive(
            oci.Image([name], [BASE], {"Cmd": [name]}), [one], [one, "riscv64" if name in spellings else here]
        )
        for name, one in pulled.items()
    ]
    archive.write_bytes(join_archives(*parts))
    changes.load_from_source(layout, str(archive), (), print)
    for pid in image_loading.running_pids(layout).values():
        with containerd_api.connect(runtime_socket(pid)) as connection:
            assert len(set(map(connection.find_image_id, pulled)) - {""}) == len(pulled)

    monkeypatch.setattr(node_import, "LISTING_TIMEOUT_S", 0.1)
    archive.write_bytes(oci.build_archive([oci.Image(["a.test/Invalid:1"], [BASE], {})]))
    with pytest.raises(LaunchError, match=r"cannot import a\.test/Invalid:1"):
        changes.load_from_source(layout, str(archive), (), print)
