"""Test the evidence that the images of `--image` ran."""

import asyncio
import hashlib
import io
import json
import tarfile
from pathlib import Path

import pytest

from argosy._faults.check.temporary.images import GivenImages, describe_unused_builds
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.fault import FaultError


def encode_config(build: str) -> bytes:
    return json.dumps({"config": {"Cmd": [build]}, "rootfs": {"type": "layers", "diff_ids": []}}).encode()


def give(directory: Path, *archives: dict[str, list[str]]) -> GivenImages:
    """Return the images of some archives, each of which maps builds to their tags."""
    paths = [str(directory / f"{number}.tgz") for number in range(len(archives))]
    for path, builds in zip(paths, archives, strict=True):
        manifest = [{"Config": build, "RepoTags": tags, "Layers": []} for build, tags in builds.items()]
        files = {"manifest.json": json.dumps(manifest).encode(), **{each: encode_config(each) for each in builds}}
        with tarfile.open(path, "w:gz") as tar:
            for name, data in files.items():
                info = tarfile.TarInfo(name)
                info.size = len(data)
                tar.addfile(info, io.BytesIO(data))
    return GivenImages(paths, directory)


def pod(image: str, build: str, kind: str = "container", state: JsonObject | None = None) -> JsonObject:
    image_id = f"sha256:{hashlib.sha256(encode_config(build)).hexdigest()}"
    status = {"name": "main", "image": image, "imageID": image_id, "state": state or {"running": {}}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": "api-0"},
        "spec": {f"{kind}s": [{"name": "main", "image": image}]},
        "status": {f"{kind}Statuses": [status]},
    }


def test_each_build_of_an_archive_must_run_under_any_of_its_names(tmp_path: Path) -> None:
    given = give(tmp_path, {"new": ["api:2", "api:latest"], "migration": ["migrate:2"]})
    given.note(pod("api", "new"))
    given.note(pod("migrate:2", "migration", state={"terminated": {"reason": "StartError"}}))
    (doubt,) = given.list_doubts()
    assert doubt.startswith("no container ran docker.io/library/migrate:2")
    given.note(pod("migrate:2", "migration", "initContainer", {"terminated": {"reason": "Completed"}}))
    assert given.list_doubts() == []


def test_only_one_tag_of_an_image_is_taken_from_docker(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "docker").write_text("#!/bin/sh\n")
    (tmp_path / "docker").chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    names = ("api:2", "api", "localhost:5000/db", "cache:7", f"report:1@sha256:{'0' * 64}")
    found = give(tmp_path, {"new": ["api:2"]}).find_local_images([pod(each, "") for each in names])
    assert asyncio.run(found) == ["api:latest", "cache:7", "localhost:5000/db:latest"]


def test_another_build_under_the_same_name_is_a_doubt_even_if_the_given_one_ran(tmp_path: Path) -> None:
    given = give(tmp_path, {"new": ["api:2"]})
    given.note(pod("api:2", "new"))
    given.note(pod("api:1", "old"))
    assert given.list_doubts() == []
    given.note(pod("api:2", "old"))
    (doubt,) = given.list_doubts()
    assert "api-0" in doubt and "is not the docker.io/library/api:2" in doubt


def test_an_image_that_nothing_could_run_is_rejected_at_once(tmp_path: Path) -> None:
    given, old = give(tmp_path, {"new": ["api:2"]}), pod("api:1", "old")
    with pytest.raises(FaultError, match=r"no container uses \S+/api:2 from --image; they use api:1"):
        given.check_uses([old], has_steps=False)
    assert len(given.check_uses([old], has_steps=True)) == 1
    assert len(given.check_uses([old, {"apiVersion": "shop.example/v1", "kind": "Shop"}], has_steps=False)) == 1
    job = {"spec": {"template": {"spec": pod("docker.io/api:2", "new", "initContainer")["spec"]}}}
    cron_job = {"apiVersion": "batch/v1", "kind": "CronJob", "spec": {"jobTemplate": job}}
    assert given.check_uses([old, cron_job], has_steps=False) == []


def test_two_builds_cannot_have_one_name(tmp_path: Path) -> None:
    with pytest.raises(FaultError, match="two different builds"):
        give(tmp_path, {"old": ["api:2"]}, {"new": ["api:2"]})


@pytest.mark.parametrize(
    ("image", "policy", "local", "is_pulled"),
    [
        ("api:2", "Always", "api:2", True),
        ("api", None, "api:latest", True),
        ("api:latest", "IfNotPresent", "api:latest", False),
        ("api:2", None, "api:2", False),
        ("api:2", "Always", "db:2", False),
    ],
)
def test_a_local_build_that_a_pull_replaces_is_named(
    image: str, policy: str | None, local: str, *, is_pulled: bool
) -> None:
    user = pod(image, "") | {"status": {}}
    user["spec"]["containers"][0]["imagePullPolicy"] = policy
    assert [f"--image {local}" in each for each in describe_unused_builds([user], [local])] == [True] * is_pulled
