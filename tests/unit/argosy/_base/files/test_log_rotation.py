"""Test rotating oversized logs while another writer is using them."""

import shutil
from pathlib import Path

from argosy._base.files import log_rotation
from tests.unit.small_disk import fill, small_disk


def test_a_large_log_is_rotated_under_its_writer(tmp_path: Path) -> None:
    path = tmp_path / "x.log"
    with open(path, "ab", buffering=0) as writer:
        writer.write(b"a" * (log_rotation.MAX_LOG_BYTES + 1))
        log_rotation.rotate_if_too_large(str(path))
        assert path.stat().st_size == 0
        assert (tmp_path / "x.log.1").stat().st_size == log_rotation.MAX_LOG_BYTES + 1
        writer.write(b"b")
        assert path.read_bytes() == b"b"
    log_rotation.rotate_if_too_large(str(path))
    assert path.read_bytes() == b"b", "a small one stays"
    for _ in range(log_rotation.MAX_ROTATED_LOGS + 2):
        path.write_bytes(b"c" * (log_rotation.MAX_LOG_BYTES + 1))
        log_rotation.rotate_if_too_large(str(path))
    assert len(list(tmp_path.iterdir())) == 1 + log_rotation.MAX_ROTATED_LOGS


def test_rotation_frees_space_on_a_full_disk_and_keeps_the_newest_lines(tmp_path: Path) -> None:
    with small_disk(tmp_path, size_mib=12) as disk:
        path = disk / "x.log"
        path.write_bytes(b"a" * log_rotation.MAX_LOG_BYTES + b"newest")
        fill(disk)
        log_rotation.rotate_if_too_large(str(path))
        assert path.stat().st_size == 0
        assert (disk / "x.log.1").read_bytes().endswith(b"aaanewest")
        assert shutil.disk_usage(disk).free >= log_rotation.MAX_LOG_BYTES - log_rotation.TAIL_BYTES
