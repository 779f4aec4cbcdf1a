"""Test reading an image archive's contents, and choosing its platform, without contacting a node."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from argosy.deploy.images import archive_contents, oci
from argosy.deploy.images.archive_contents import ArchivedImage
from tests.support.image_archives import docker_archive, pulled_archive, read_tar_files

PUBLISHED = ("386", "amd64", "arm64")


@pytest.fixture(autouse=True)
def amd64(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (archive_contents, oci):
        monkeypatch.setattr(module, "architecture", lambda: "amd64")


def image(*names: str) -> oci.Image:
    return oci.Image(names, [oci.Layer(files={"x": (b"x", 0o644)}).to_tar()], {"Cmd": ["/x"]})


def pack(files: dict[str, bytes]) -> bytes:
    return oci.Layer(files={name: (data, 0o644) for name, data in files.items()}).to_tar()


def write_archive(folder: Path, archive: bytes) -> str:
    path = folder / "image.tar"
    path.write_bytes(archive)
    return str(path)


def with_index_annotations(
    archive: bytes, annotations: dict[str, str], platform: dict[str, str] | None = None
) -> bytes:
    """Return an OCI archive with different annotations, and optionally platform, in its index."""
    files = read_tar_files(archive)
    index = json.loads(files["index.json"])
    for item in index["manifests"]:
        item["annotations"] = annotations
        item["platform"] = platform or item["platform"]
    files["index.json"] = json.dumps(index).encode()
    return pack(files)


def test_only_platforms_present_in_the_archive_count(tmp_path: Path) -> None:
    one = image("docker.io/library/app:1")
    path = write_archive(tmp_path, pulled_archive(one, ["amd64"], PUBLISHED))
    assert archive_contents.list_images(path) == [ArchivedImage("docker.io/library/app:1", ("linux/amd64",))]
    archive_contents.validate_archive(path)
    assert archive_contents.choose_platform(path) == "linux/amd64"
    path = write_archive(tmp_path, pulled_archive(one, PUBLISHED, PUBLISHED))
    assert archive_contents.choose_platform(path) == "linux/amd64", "this machine's before the first"


def test_several_images_and_both_forms(tmp_path: Path) -> None:
    path = write_archive(tmp_path, oci.build_archive([image("a.test/a:1", "a.test/a:2"), image("b.test/b:1")]))
    assert [held.name for held in archive_contents.list_images(path)] == ["a.test/a:1", "a.test/a:2", "b.test/b:1"]
    path = write_archive(tmp_path, docker_archive(image("app:1", "me/app:1", "a.test/a:1")))
    names = ["docker.io/library/app:1", "docker.io/me/app:1", "a.test/a:1"]
    assert archive_contents.list_images(path) == [ArchivedImage(name, ("linux/amd64",)) for name in names]
    archive_contents.validate_archive(path)


def test_image_without_a_platform_is_accepted(tmp_path: Path) -> None:
    files = read_tar_files(docker_archive(image("app:1")))
    (config,) = (name for name in files if name.endswith(".json") and name != "manifest.json")
    files[config] = b'{"os": "linux", "architecture": "", "config": {}}'
    path = write_archive(tmp_path, pack(files))
    archive_contents.validate_archive(path)
    assert archive_contents.choose_platform(path) == ""


REF = "org.opencontainers.image.ref.name"


@pytest.mark.parametrize(
    ("archive", "complaint"),
    [
        (pulled_archive(image("a.test/a:1"), [], PUBLISHED), "a.test/a:1 is incomplete in the archive"),
        (with_index_annotations(oci.build_archive([image("a")], arch="amd64"), {}), "has no named image"),
        (
            with_index_annotations(oci.build_archive([image("a")], arch="amd64"), {REF: "latest"}),
            "nodes would not find 'latest'",
        ),
        (
            with_index_annotations(oci.build_archive([image("a")], arch="amd64"), {REF: "me/app:1"}),
            "nodes would not find 'me/app:1'",
        ),
        (docker_archive(image()), "has no named image.*by ID or digest"),
        (oci.Layer(files={"readme": (b"", 0o644)}).to_tar(), "is not an image archive: it has neither"),
        (oci.Layer(files={"index.json": (b"[]", 0o644)}).to_tar(), "is not an image archive"),
        (oci.Layer(files={"index.json": (b"{", 0o644)}).to_tar(), "is not an image archive"),
        (b"text", "is not an image archive"),
    ],
)
def test_unusable_archive_is_rejected(tmp_path: Path, archive: bytes, complaint: str) -> None:
    with pytest.raises(ValueError, match=complaint):
        archive_contents.validate_archive(write_archive(tmp_path, archive))


def test_foreign_platform_image_loads_with_a_note(tmp_path: Path) -> None:
    path = write_archive(tmp_path, pulled_archive(image("a.test/a:1"), ["arm64"], PUBLISHED))
    (note,) = archive_contents.validate_archive(path)
    assert "a.test/a:1 is built only for linux/arm64" in note
    assert "--platform linux/amd64" in note
    assert archive_contents.choose_platform(path) == "linux/arm64"


def test_the_tag_latest_loads_with_a_note(tmp_path: Path) -> None:
    path = write_archive(
        tmp_path, oci.build_archive([image("a.test/a:latest"), image("a.test/b:latest-1")], arch="amd64")
    )
    (note,) = archive_contents.validate_archive(path)
    assert (
        "pods will still pull a.test/a:latest from its registry" in note and "imagePullPolicy: IfNotPresent" in note
    )


def with_unnamed_entry(archive: bytes, **fields: object) -> bytes:
    """Return the archive with a second entry that has these fields and no name."""
    files = read_tar_files(archive)
    name = "index.json" if "index.json" in files else "manifest.json"
    listing = json.loads(files[name])
    entries = listing["manifests"] if name == "index.json" else listing
    entries.append({**entries[0], "annotations": {}, "RepoTags": None, **fields})
    files[name] = json.dumps(listing).encode()
    return pack(files)


@pytest.mark.parametrize("build", [docker_archive, lambda one: oci.build_archive([one])], ids=["docker", "oci"])
def test_unnamed_image_beside_a_named_one_is_reported(tmp_path: Path, build) -> None:
    path = write_archive(tmp_path, with_unnamed_entry(build(image("a.test/a:1"))))
    (note,) = archive_contents.validate_archive(path)
    assert "skipping 1 unnamed image(s)" in note and "docker tag" in note


def test_attestation_is_not_reported_as_an_unnamed_image(tmp_path: Path) -> None:
    platform = {"os": "unknown", "architecture": "unknown"}
    archive = with_unnamed_entry(oci.build_archive([image("a.test/a:1")]), platform=platform)
    assert archive_contents.validate_archive(write_archive(tmp_path, archive)) == []
