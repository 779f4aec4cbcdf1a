"""Tests which blobs the image cache removes."""

import hashlib
import os
from pathlib import Path

from argosy.deploy.images.pull_cache import blobs


def add_blob(cache: Path, registry: str, content: bytes, used_s: int) -> str:
    digest = hashlib.sha256(content).hexdigest()
    path = cache / registry / "docker/registry/v2/blobs/sha256" / digest[:2] / digest / "data"
    path.parent.mkdir(parents=True)
    path.write_bytes(content)
    os.utime(path, (used_s, used_s))
    return digest


def test_the_least_recently_used_blobs_go_first(tmp_path: Path) -> None:
    oldest = add_blob(tmp_path, "one.test", b"a" * 10, 1)
    add_blob(tmp_path, "two.test", b"b" * 20, 2)
    add_blob(tmp_path, "one.test", b"c" * 30, 3)
    assert blobs.trim(str(tmp_path), 60) == 0
    blobs.check_blob(str(tmp_path / "one.test"), oldest)
    assert blobs.trim(str(tmp_path), 59) == 20
    assert [blob.size_bytes for blob in blobs.list_blobs(str(tmp_path))] == [30, 10]
    assert (blobs.trim(str(tmp_path), 0), blobs.list_blobs(str(tmp_path))) == (40, [])


def test_unfinished_downloads_count_and_only_the_abandoned_ones_are_removed(tmp_path: Path) -> None:
    add_blob(tmp_path, "one.test", b"a" * 10, 1)
    uploads = tmp_path / "one.test/docker/registry/v2/repositories/library/app/_uploads"
    for name, size_bytes in (("abandoned", 200), ("running", 3000)):
        (uploads / name).mkdir(parents=True)
        (uploads / name / "data").write_bytes(bytes(size_bytes))
    assert sum(blob.size_bytes for blob in blobs.list_blobs(str(tmp_path))) == 3210
    with (uploads / "running/data").open("ab"):
        assert blobs.trim(str(tmp_path)) == 200
        assert blobs.trim(str(tmp_path), 3009) == 10
        assert (blobs.trim(str(tmp_path), 0), os.listdir(uploads)) == (0, ["running"])
    assert (blobs.trim(str(tmp_path), 0), os.listdir(uploads)) == (3000, [])
