"""Tests the shadow tree from which the crash tests restart a member."""

import os
from pathlib import Path
from unittest import mock

from argosy._base.host import RealDisk
from argosy.etcd.storage.record_disk import RecordingDisk


def test_a_kill_between_two_deletions_leaves_no_gap_between_segments(tmp_path: Path) -> None:
    data, shadow = tmp_path / "data", tmp_path / "shadow"
    data.mkdir()
    names = [f"{number:016d}.wal" for number in range(12)]
    for name in names:
        (data / name).touch()
    disk = RecordingDisk(RealDisk(), str(data), str(shadow))
    for name in names:
        disk.unlink(str(data / name))
    with mock.patch.object(os, "unlink", wraps=os.unlink) as unlink:
        disk.sync_dir(str(data))
    assert [call.args[0] for call in unlink.call_args_list] == [str(shadow / name) for name in names]
