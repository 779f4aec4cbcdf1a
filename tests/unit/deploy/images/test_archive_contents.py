"""Test reading an image archive's contents, and choosing its platform, without contacting a node."""

import io
import json
import tarfile
from pathlib import Path

import pytest

from argosy.deploy.images import archive_contents, oci, platforms
from tests.support.image_archives import docker_archive, join_archives, pulled_archive, read_tar_files

PUBLISHED = ("386", "amd64", "arm64")


@pytest.fixture(autouse=True)
def amd64(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (platforms, oci):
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


def list_chosen(path: str) -> dict[str, str]:
    return {held.name: held.build.platform for held in archive_contents.list_images(path)}


@pytest.mark.parametrize(
    ("machine", "have", "not_pulled", "chosen", "keeps_index"),
    [
        ("amd64", ["amd64"], ["386", "arm64"], "amd64", True),
        ("amd64", PUBLISHED, [], "amd64", True),
        ("amd64", ["amd64/v3", "x86_64/v1"], [], "amd64", True),
        ("amd64", ["arm64", "amd64/v3", "amd64/v2"], [], "amd64/v2", False),
        ("amd64", ["i386", "amd64/v2"], ["amd64"], "386", False),
        ("amd64", ["amd64/v1"], ["amd64"], "amd64", False),
        ("arm64", ["arm/v7", "arm64/v8"], ["amd64"], "arm64", True),
        ("arm64", ["AArch64/8"], ["amd64"], "arm64", True),
        ("arm64", ["amd64", "armel", "arm"], ["arm64/v8"], "arm/v7", False),
        ("arm64", ["amd64"], ["arm64/v8"], "amd64", False),
    ],
)
def test_the_best_complete_platform_is_chosen_and_named_so_that_containerd_finds_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, machine: str, have, not_pulled, chosen: str, keeps_index: bool
) -> None:
    monkeypatch.setattr(platforms, "architecture", lambda: machine)
    archive = pulled_archive(image("a.test/a:1"), have, [*not_pulled, *have])
    (held,) = archive_contents.list_images(write_archive(tmp_path, archive))
    assert held.build.platform == f"linux/{chosen}"
    assert held.descriptor["mediaType"] == (oci.INDEX_MEDIA_TYPE if keeps_index else oci.MANIFEST_MEDIA_TYPE)
    assert "platform" not in held.descriptor
    (index,) = json.loads(read_tar_files(archive)["index.json"])["manifests"]
    manifest = held.build.blobs[1 if keeps_index else 0]
    assert held.pinned_names == [f"a.test/a@{index['digest']}", f"a.test/a@{manifest.digest}"]


def test_a_name_that_is_listed_for_each_platform_gets_this_machines(tmp_path: Path) -> None:
    archive = join_archives(*(oci.build_archive([image("a.test/a:1")], arch=arch) for arch in PUBLISHED))
    assert list_chosen(write_archive(tmp_path, archive)) == {"a.test/a:1": "linux/amd64"}


def test_names_are_completed_as_the_names_in_pods_are(tmp_path: Path) -> None:
    digest = oci.digest(b"")
    path = write_archive(tmp_path, oci.build_archive([image("a.test/a", "docker.io/b:1", f"a.test:1/c:1@{digest}")]))
    assert list(list_chosen(path)) == [
        "a.test/a:latest",
        "docker.io/library/b:1",
        f"a.test:1/c@{digest}",
        "a.test:1/c:1",
    ]
    assert [held.name for held in archive_contents.select_images(path, ["a.test/a"])] == ["a.test/a"]


def test_a_repeated_layer_may_be_a_link(tmp_path: Path) -> None:
    (layer,) = (one := image("app:1")).layers
    files = read_tar_files(docker_archive(oci.Image(one.names, [layer, layer], {})))
    (listed,) = json.loads(files["manifest.json"])
    files["manifest.json"] = json.dumps([listed | {"Layers": [*listed["Layers"], "again/layer.tar"]}]).encode()
    with tarfile.open(fileobj=(archive := io.BytesIO(pack(files))), mode="a") as tar:
        link = tarfile.TarInfo("again/layer.tar")
        link.type, link.linkname = tarfile.SYMTYPE, f"../{listed['Layers'][0]}"
        tar.addfile(link)
    archive_contents.verify_archive(path := write_archive(tmp_path, archive.getvalue()))
    assert [each.blob.size for each in archive_contents.list_images(path)[0].build.layers] == [len(layer)] * 2


@pytest.mark.parametrize("build", [docker_archive, lambda one: oci.build_archive([one])], ids=["docker", "oci"])
def test_a_layer_without_its_claimed_digest_is_rejected(tmp_path: Path, build) -> None:
    archive = build(oci.Image(["a.test/a:1"], [pack({"x": b"right"})], {})).replace(b"right", b"wrong")
    with pytest.raises(ValueError, match="in the archive is damaged"):
        archive_contents.verify_archive(write_archive(tmp_path, archive))


def test_several_images_and_both_forms(tmp_path: Path) -> None:
    path = write_archive(tmp_path, oci.build_archive([image("a.test/a:1", "a.test/a:2"), image("b.test/b:1")]))
    assert [held.name for held in archive_contents.list_images(path)] == ["a.test/a:1", "a.test/a:2", "b.test/b:1"]
    path = write_archive(tmp_path, docker_archive(image("app:1", "me/app:1", "a.test/a:1")))
    names = ["docker.io/library/app:1", "docker.io/me/app:1", "a.test/a:1"]
    assert list_chosen(path) == dict.fromkeys(names, "linux/amd64")
    archive_contents.validate_archive(path)


def test_image_without_a_platform_is_accepted(tmp_path: Path) -> None:
    files = read_tar_files(docker_archive(image("app:1")))
    (config,) = (name for name in files if name.endswith(".json") and name != "manifest.json")
    files[config] = b'{"os": "linux", "architecture": "", "config": {}}'
    path = write_archive(tmp_path, pack(files))
    archive_contents.validate_archive(path)
    assert list_chosen(path) == {"docker.io/library/app:1": ""}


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
    assert list_chosen(path) == {"a.test/a:1": "linux/arm64"}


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
