"""Test that a new node gets its built-in images from the prepared directory, and that nothing else is touched."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from argosy.deploy.images import builtin, catalog, node_sync, oci
from argosy.deploy.images.ctr import Ctr
from argosy.deploy.lifecycle import image_loading
from argosy.deploy.network.lan import Lan
from argosy.deploy.nodes import disks, prepared_images
from argosy.deploy.spec.layout import Layout, node_ip
from argosy.deploy.spec.topology import NetworkMember
from tests.processes import register_process
from tests.unit.deploy.nodes.test_node import boot

pytestmark = pytest.mark.root


@pytest.fixture
def cache(layout: Layout, tmp_path: Path) -> str:
    directory = tmp_path / "cache"
    for age, name in enumerate(("images-newer", "images-old", "images-oldest", "scratch-of-a-killed-run")):
        (directory / name).mkdir(parents=True)
        os.utime(directory / name, (1000 - age, 1000 - age))
    builtin.write_archive(node_sync.builtin_archive_path(layout))
    process = prepared_images.start_preparing(layout, str(directory))
    assert process is not None
    assert process.wait(120) == 0, (directory / "prepare.log").read_text()
    return str(directory)


def test_a_new_node_has_the_images_without_an_import(layout: Layout, cache: str, monkeypatch) -> None:
    assert prepared_images.start_preparing(layout, cache) is None
    kept = sorted(path.name for path in Path(cache).iterdir() if path.is_dir())
    assert (len(kept), kept[1:]) == (prepared_images.MAX_VERSIONS, ["images-newer", "images-old"])

    prepared_images.copy_to_new_node(layout, "node-1", cache)
    Lan(layout).ensure_members([NetworkMember("node-1", node_ip(1), is_node=True)])
    register_process(layout, "node-1", boot(layout, 1))
    imports, listed = [], set()
    monkeypatch.setattr(Ctr, "import_images", lambda *arguments: imports.append(arguments))
    image_loading.sync_node_images(layout, ["node-1"])
    image_loading.call_with_containerd(
        layout, "node-1", lambda socket: listed.update(Ctr(socket).list_image_names()), lambda: False
    )
    assert imports == []
    assert listed >= set(builtin.image_names())
    assert not node_sync.is_out_of_date(layout, catalog.read_catalog(layout.loaded_images_dir), "node-1")


def test_a_used_node_and_one_with_other_images_get_no_copy(layout: Layout, cache: str) -> None:
    used, new = (Path(disks.node_data_dir(layout, name), "lib/containerd") for name in ("node-1", "node-2"))
    used.mkdir(parents=True)
    prepared_images.copy_to_new_node(layout, "node-1", cache)
    assert list(used.iterdir()) == []

    Path(node_sync.builtin_archive_path(layout)).write_bytes(oci.build_archive(builtin.build_images()[:1]))
    prepared_images.copy_to_new_node(layout, "node-2", cache)
    assert not new.exists()
