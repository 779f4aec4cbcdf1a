"""Nodes converge on the loaded images in load order. Each node here is a real containerd without a kubelet."""

import asyncio
import contextlib
import os
import subprocess
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

import pytest

from argosy.deploy.faults.kinds import holds
from argosy.deploy.images import archives, builtin, catalog, oci
from argosy.deploy.lifecycle import image_loading
from argosy.deploy.lifecycle.image_loading import changes
from argosy.deploy.lifecycle.launch import LaunchError
from argosy.deploy.linux import netns
from argosy.deploy.linux.polling import wait_until
from argosy.deploy.spec import cluster
from argosy.deploy.spec.cluster import ClusterConfig, NodeConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.supervisor import image_sync
from tests.support.image_archives import docker_archive

pytestmark = pytest.mark.root

APP, OTHER, SHELL = "docker.io/library/app:dev", "docker.io/library/other:1", builtin.BUSYBOX_IMAGE_NAMES[0]
CONTAINERD = """version = 2
root = "{0}/data"
state = "{0}/state"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]
[grpc]
address = "{0}/sock"
"""


def image(content: str, *names: str) -> oci.Image:
    return oci.Image(names, [oci.Layer(files={"version": (content.encode(), 0o644)}).to_tar()], {"Cmd": [content]})


class Nodes:
    """Two nodes, which run only after `boot`."""

    def __init__(self, layout: Layout, directory: Path, stack: contextlib.ExitStack) -> None:
        self.layout, self._directory, self._stack = layout, directory, stack
        self.running: dict[str, int] = {}
        self._started: set[int] = set()

    def socket(self, number: int) -> str:
        return f"{self.layout.run_dir}/{number}/sock"

    def boot(self, number: int, *, converge: bool = True) -> None:
        if number not in self._started:
            self._started.add(number)
            os.makedirs(self.layout.node_dir(f"node-{number}"))
            settings = self._directory / f"{number}.toml"
            settings.write_text(CONTAINERD.format(os.path.dirname(self.socket(number))))
            os.makedirs(os.path.dirname(self.socket(number)))
            os.symlink(self._directory / f"data-{number}", f"{self.layout.run_dir}/{number}/data")
            (self._directory / f"data-{number}").mkdir()
            process = subprocess.Popen(["containerd", "--config", settings], stderr=subprocess.DEVNULL)
            self._stack.callback(process.wait)
            self._stack.callback(process.kill)
        self.running[f"node-{number}"] = number
        if converge:
            image_loading.sync_node_images(self.layout, [f"node-{number}"])

    def archive(self, data: bytes) -> str:
        path = self._directory / "image.tar"
        path.write_bytes(data)
        return str(path)

    def load(self, *images: oci.Image, nodes: Sequence[str] = ()) -> None:
        changes.load_from_source(self.layout, self.archive(oci.build_archive(images)), nodes, print)

    def pinned(self, number: int) -> set[str]:
        return {name for name in image_loading.Ctr(self.socket(number)).list_image_names() if "@" in name}

    def content(self, number: int) -> dict[str, str]:
        """Return what each tag of a node was built from, leaving out unchanged built-in images."""
        ctr = ["ctr", "--address", self.socket(number), "--namespace", "k8s.io"]
        found = {}
        for name, _, digest, *_ in map(str.split, netns.run_command([*ctr, "images", "list"]).splitlines()[1:]):
            manifest = Path(
                self._directory, f"data-{number}/io.containerd.content.v1.content/blobs/sha256", digest[7:]
            )
            found[name] = next(
                word for word in ("builtin", "v1", "v2") if oci.digest(image(word).layers[0]) in manifest.read_text()
            )
        return {name: word for name, word in found.items() if word != "builtin" and "@" not in name}

    def archives(self) -> int:
        return len(list(Path(self.layout.images_dir).rglob("*.tar"))) - 1


@pytest.fixture
def nodes(layout: Layout, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Nodes]:
    both = tuple(NodeConfig(f"node-{number}", number, 1, 1 << 30) for number in (1, 2))
    cluster.save_config(replace(ClusterConfig(layout.name), nodes=both), layout)
    with contextlib.ExitStack() as stack:
        found = Nodes(layout, tmp_path, stack)
        monkeypatch.setattr(builtin, "build_images", lambda: [image("builtin", builtin.PAUSE_IMAGE, SHELL)])
        monkeypatch.setattr(image_loading, "running_pids", lambda _: found.running)
        monkeypatch.setattr(image_loading, "runtime_socket", found.socket)
        yield found


def test_the_last_load_wins_and_replaced_archives_are_dropped(nodes: Nodes) -> None:
    nodes.boot(1)
    for version in ("v1", "v2", "v1"):
        nodes.load(image(version, APP))
        assert (nodes.content(1), nodes.archives()) == ({APP: version}, 1)
    nodes.boot(2)
    assert nodes.content(2) == {APP: "v1"}


def test_an_image_has_its_digest_as_a_name_until_its_tag_is_removed(nodes: Nodes) -> None:
    nodes.boot(1)
    nodes.load(image("v1", APP, OTHER))
    nodes.boot(2)
    ctr = image_loading.Ctr(nodes.socket(1))
    app, other = (f"docker.io/library/{name}@{ctr.list_digests()[APP]}" for name in ("app", "other"))
    assert nodes.pinned(1) == nodes.pinned(2) == {app, other}
    netns.run_command(["ctr", "--address", ctr.socket, "--namespace", "k8s.io", "images", "remove", app, other])
    nodes.boot(1)  # This is how a node of release 0.9.0 starts.
    assert nodes.pinned(1) == {app, other}
    with pytest.raises(LaunchError, match="remove that image by its tag"):
        changes.remove_images(nodes.layout, [other])
    changes.remove_images(nodes.layout, [OTHER])
    assert nodes.pinned(1) == {app}
    changes.remove_images(nodes.layout, [APP])
    assert nodes.pinned(1) == set()


@pytest.mark.parametrize("form", ["oci", "docker"])
def test_an_archive_is_kept_until_its_last_tag_is_gone(nodes: Nodes, form: str) -> None:
    both = image("v1", APP, OTHER, "docker.io/library/third:1")
    data = (
        oci.build_archive([both])
        if form == "oci"
        else docker_archive(replace(both, names=["app:dev", OTHER, "third:1"]))
    )
    changes.load_from_source(nodes.layout, nodes.archive(data), (), print)
    nodes.load(image("v2", APP))
    changes.remove_images(nodes.layout, ["third:1"])
    nodes.boot(1)
    assert (nodes.content(1), nodes.archives()) == ({APP: "v2", OTHER: "v1"}, 2)
    for _ in range(2):
        changes.remove_images(nodes.layout, ["other:1"])
    assert (nodes.content(1), nodes.archives()) == ({APP: "v2"}, 1)
    with pytest.raises(LaunchError, match=r"there is no image docker\.io/library/never:latest"):
        changes.remove_images(nodes.layout, ["app:dev", "never"])
    assert nodes.content(1) == {APP: "v2"}


def test_a_stopped_node_catches_up_and_a_builtin_image_can_be_replaced(nodes: Nodes) -> None:
    nodes.boot(1)
    nodes.load(image("v1", APP, OTHER))
    nodes.running.clear()
    nodes.load(image("v2", APP, SHELL))
    changes.remove_images(nodes.layout, [OTHER])
    for _ in range(2):
        nodes.boot(1)
        assert nodes.content(1) == {APP: "v2", SHELL: "v2"}
    with pytest.raises(LaunchError, match="comes with Argosy"):
        changes.remove_images(nodes.layout, [builtin.PAUSE_IMAGE])
    changes.remove_images(nodes.layout, ["busybox"])
    assert nodes.content(1) == {APP: "v2"}
    assert SHELL in image_loading.Ctr(nodes.socket(1)).list_image_names()


def test_an_image_for_one_node_follows_load_order_too(nodes: Nodes) -> None:
    nodes.load(image("v1", APP))
    nodes.load(image("v2", APP, OTHER), nodes=["node-1"])
    nodes.boot(1)
    nodes.boot(2)
    assert (nodes.content(1), nodes.content(2)) == ({APP: "v2", OTHER: "v2"}, {APP: "v1"})
    nodes.load(image("v1", APP))
    changes.remove_images(nodes.layout, [APP], ["node-2"])
    assert (nodes.content(1), nodes.content(2)) == ({APP: "v1", OTHER: "v2"}, {})
    image_loading.forget_node_images(nodes.layout, "node-1")
    assert (
        set(catalog.read_catalog(nodes.layout.loaded_images_dir).entries_for_node("node-1")),
        nodes.archives(),
    ) == ({APP}, 1)


def test_an_archive_that_containerd_rejects_changes_nothing(nodes: Nodes) -> None:
    nodes.boot(1)
    nodes.load(image("v1", APP))
    damaged = nodes.archive(oci.build_archive([oci.Image([APP, OTHER], [b"no tar archive" * 100], {})]))
    with pytest.raises(LaunchError, match=f"node-1: cannot import .* from {damaged}"):
        changes.load_from_source(nodes.layout, damaged, (), print)
    assert (nodes.content(1), nodes.archives()) == ({APP: "v1"}, 1)


def test_archives_without_a_catalog_are_ordered_by_modification_time(nodes: Nodes) -> None:
    directory = nodes.layout.loaded_images_dir
    paths = {
        word: archives.save_archive(nodes.archive(oci.build_archive([image(word, APP)])), directory)
        for word in ("v1", "v2")
    }
    last, first = sorted(paths, key=paths.__getitem__)
    os.utime(paths[first], (1000, 1000))
    archives.save_archive(nodes.archive(b"left by an interrupted load"), directory)
    nodes.boot(1)
    assert (nodes.content(1), nodes.archives()) == ({APP: last}, 1)


def test_the_supervisor_undoes_an_interrupted_load_before_the_kubelet_starts(
    nodes: Nodes, monkeypatch: pytest.MonkeyPatch
) -> None:
    nodes.boot(1)
    nodes.load(image("v1", APP))
    write = catalog.write_catalog

    def interrupt(directory: str, found: catalog.Catalog) -> None:
        if OTHER in found.images:
            raise KeyboardInterrupt
        write(directory, found)

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(catalog, "write_catalog", interrupt)
        nodes.load(image("v2", APP, OTHER))
    assert nodes.content(1) == {APP: "v2", OTHER: "v2"}

    async def boot() -> None:
        go_ahead = Path(nodes.layout.start_gate_file("node-1"))
        with contextlib.closing(image_sync.ImageSync(nodes.layout)) as sync:
            await sync.before_boot("node-1")
            sync.allow_kubelet_start("node-1")
            assert not go_ahead.exists()
            sync.start("node-1")
            assert await asyncio.to_thread(wait_until, go_ahead.exists, 20)

    asyncio.run(boot())
    assert nodes.content(1) == {APP: "v1"}


def test_a_node_that_a_fault_keeps_down_is_named(layout: Layout, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(image_loading, "CONTAINERD_TIMEOUT_S", 0.01)
    holds.hold(layout, ["node-1"])
    with pytest.raises(image_loading.LaunchError, match="kept down by a fault; run `argosy chaos heal node-1"):
        image_loading.call_with_containerd(layout, "node-1", print, lambda: False)
