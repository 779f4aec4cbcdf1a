"""Tests that volume contents are updated atomically."""

import os
from pathlib import Path

from argosy.node_agent.volumes import atomic
from argosy.node_agent.volumes.source import ProjectedFile
from tests.unit.node_agent.volumes.volume_cases import needs_root


def test_an_update_is_seen_whole(tmp_path: Path) -> None:
    volume = str(tmp_path / "v")
    assert atomic.write_payload(
        volume, {"a": ProjectedFile(b"1", 0o644), "d/b": ProjectedFile(b"2", 0o400)}, None, 0.0
    )
    first = os.readlink(f"{volume}/..data")
    assert Path(volume, "d/b").read_bytes() == b"2" and os.stat(f"{volume}/d/b").st_mode & 0o777 == 0o400
    assert not atomic.write_payload(
        volume, {"a": ProjectedFile(b"1", 0o644), "d/b": ProjectedFile(b"2", 0o400)}, None, 9.0
    )
    assert os.readlink(f"{volume}/..data") == first, "unchanged content is left alone"
    assert atomic.write_payload(volume, {"a": ProjectedFile(b"3", 0o644), "c": ProjectedFile(b"4", 0o644)}, None, 0.0)
    assert Path(volume, "a").read_bytes() == b"3"
    assert sorted(os.listdir(volume)) == sorted(["..data", os.readlink(f"{volume}/..data"), "a", "c"])
    assert atomic.write_payload(
        volume, {"a": ProjectedFile(b"3", 0o600), "c": ProjectedFile(b"4", 0o644)}, None, 1.0
    ), "a mode is content"


def test_missing_symlinks_are_restored_by_the_next_write(tmp_path: Path) -> None:
    payload = {"a": ProjectedFile(b"1", 0o644)}
    atomic.write_payload(str(tmp_path), payload, None, 0.0)
    (tmp_path / "a").unlink()
    atomic.write_payload(str(tmp_path), payload, None, 1.0)
    assert (tmp_path / "a").read_bytes() == b"1"


@needs_root
def test_a_link_belongs_to_the_owner_of_its_file(tmp_path: Path) -> None:
    """In a sticky directory such as a tmpfs, `fs.protected_symlinks` forbids following another user's symlink."""
    atomic.write_payload(
        str(tmp_path), {"token": ProjectedFile(b"1", 0o600, 1001), "ca.crt": ProjectedFile(b"2", 0o644)}, None, 0.0
    )
    assert [(tmp_path / name).lstat().st_uid for name in ("token", "ca.crt")] == [1001, 0]
