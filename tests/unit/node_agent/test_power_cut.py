"""Test that what the kubelet has reported to the API is still on its disk after a real power cut. Needs root."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from argosy._base.files.open_files import sync_file_system
from argosy.node_agent.machine.files import NodeFiles
from argosy.node_agent.volumes.local.directory import LocalVolumeDirectory
from tests.unit.small_disk import cut_power, own_disk


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[Path]:
    with own_disk(tmp_path / "var") as path:
        yield path


def test_a_volume_directory_stays_created_and_stays_removed(disk: Path) -> None:
    directory, path = LocalVolumeDirectory(f"{disk}/lib/local-path"), disk / "lib/local-path/pvc-1"
    directory.mark_pending(str(path))
    directory.create(str(path))
    cut_power(disk)
    assert path.stat().st_mode & 0o777 == 0o777
    assert directory.pending_paths() == [str(path)]
    directory.clear_pending(str(path))
    cut_power(disk)
    assert directory.pending_paths() == []
    directory.remove(str(path))
    cut_power(disk)
    assert not path.exists()


def test_a_resize_is_not_undone(disk: Path) -> None:
    files = NodeFiles(f"{disk}/kubelet", f"{disk}/log/pods", "cluster.local", "")
    files.save_allocation("uid", {"allocated": "before"})
    sync_file_system(str(disk))
    files.save_allocation("uid", {"allocated": "after"})
    cut_power(disk)
    assert files.load_allocation("uid") == {"allocated": "after"}
