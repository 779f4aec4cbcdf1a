"""Tests for directory and URL manifest sources, in real time because the kernel reports file changes."""

import contextlib
from collections.abc import AsyncIterator, Sequence
from pathlib import Path

import pytest

from argosy._kube.objects import meta
from argosy._wire.http import HttpError, Request, Response
from argosy.node_agent.hollow.hollow_agent import build_hollow_config
from argosy.node_agent.pod.static import sources
from argosy.node_agent.pod.static.sources import FileManifestSource, Manifest, UrlManifestSource
from tests.support.scene import real_time, scene
from tests.unit.node_agent.pod.static.manifests import WEB, manifest_yaml

NEVER_S = 3600.0


@pytest.fixture(autouse=True)
def quick(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sources, "SETTLE_DELAY_S", 0.01)


async def wait_for_pods(following: AsyncIterator[Sequence[Manifest]], names: list[str], complaint: str = "") -> None:
    """Wait until the source yields these pods and this error. Only the test's timeout ends a failed wait."""
    async for manifests in following:
        said = "\n".join(text for item in manifests for text in item.errors)
        found = [meta.name(pod) for item in manifests for pod in item.pods]
        if found == names and (complaint in said if complaint else not said):
            return


@scene(real_time, 60)
async def test_manifest_directory_is_watched_before_it_exists(*, tmp_path: Path) -> None:
    folder = tmp_path / "kubernetes" / "manifests"
    async with contextlib.aclosing(FileManifestSource(f"{folder}/", "n1", NEVER_S).watch()) as following:
        await wait_for_pods(following, [])
        folder.mkdir(parents=True)
        await wait_for_pods(following, [])
        for name in (".web.yaml.swp", "web.yaml~", "#web.yaml#", "web.yaml.BAK", "web.yaml.dpkg-old"):
            (folder / name).write_text(manifest_yaml("old"))
        (folder / "web").write_text(WEB)
        await wait_for_pods(following, ["web-n1"])
        (folder / "web").write_text(manifest_yaml("new"))
        await wait_for_pods(following, ["new-n1"])
        (folder / "more").mkdir()
        await wait_for_pods(following, ["new-n1"], "more: is not a regular file")
        (folder / "more").rmdir()
        (folder / "loop").symlink_to("loop")
        await wait_for_pods(following, ["new-n1"], "loop: is not a regular file")
        (folder / "loop").unlink()
        (folder / "web").rename(tmp_path / "web")
        await wait_for_pods(following, [])


@scene(real_time, 60)
async def test_a_file_that_is_half_written_keeps_its_pod(*, tmp_path: Path) -> None:
    file = tmp_path / "web.yaml"
    file.write_text(WEB)
    async with contextlib.aclosing(FileManifestSource(str(file), "n1", NEVER_S).watch()) as following:
        await wait_for_pods(following, ["web-n1"])
        file.write_text("")
        await wait_for_pods(following, ["web-n1"], "is empty; the pods from its previous version keep running")
        file.write_text(WEB[:-22])
        await wait_for_pods(following, ["web-n1"], "image: Required value; the pods from its previous version")
        file.write_text("# " + WEB.replace("\n", "\n# "))
        await wait_for_pods(following, [])


@scene(real_time, 60)
async def test_change_behind_a_symlink_is_found_by_polling(*, tmp_path: Path) -> None:
    (tmp_path / "m").mkdir()
    (tmp_path / "web.yaml").write_text(WEB)
    (tmp_path / "m" / "web.yaml").symlink_to(tmp_path / "web.yaml")
    async with contextlib.aclosing(FileManifestSource(str(tmp_path / "m"), "n1", 0.01).watch()) as following:
        await wait_for_pods(following, ["web-n1"])
        (tmp_path / "web.yaml").write_text(manifest_yaml("other"))
        await wait_for_pods(following, ["other-n1"])


class Server:
    answer: Response | None = None

    async def send(self, request: Request, **_: object) -> Response:
        assert (request.url, request.headers) == ("http://pods.test/all?key=secret", {"X-Node": "a:b"})
        if self.answer is None:
            raise HttpError(f"{request.url}: connection refused")
        return self.answer


@scene(real_time, 60)
async def test_a_url_that_fails_keeps_its_pods() -> None:
    flags = {"manifest_url": "http://pods.test/all?key=secret", "manifest_url_header": ("X-Node: a:b",)}
    server, config = Server(), build_hollow_config("n1", "10.0.0.1", http_check_frequency=0.001, **flags)
    async with contextlib.aclosing(UrlManifestSource(config, server).watch()) as following:
        assert await anext(following) == [
            Manifest("http://pods.test/all", (), ["http://pods.test/all: connection refused"], was_ever_read=False)
        ]
        server.answer = Response(200, {}, WEB.encode())
        await wait_for_pods(following, ["web-n1"])
        server.answer = Response(503, {}, b"")
        await wait_for_pods(following, ["web-n1"], "unexpected HTTP status 503")
        server.answer = Response(200, {}, b"")
        await wait_for_pods(following, [])


@pytest.mark.parametrize(
    ("url", "header", "said"),
    [
        ("ftp://a/b", "a:b", "only http"),
        ("http://a", "a", "NAME:VALUE"),
        ("http://u:p@a", "a:b", "must not contain credentials"),
    ],
)
def test_invalid_manifest_url_flags_are_rejected(url: str, header: str, said: str) -> None:
    with pytest.raises(ValueError, match=said):
        UrlManifestSource(
            build_hollow_config("n1", "10.0.0.1", manifest_url=url, manifest_url_header=(header,)), Server()
        )
