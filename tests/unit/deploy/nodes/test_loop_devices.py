"""Test cleanup of loop devices that were set up in a mount namespace that no longer exists."""

import os
import subprocess
import time
from pathlib import Path

import pytest

from argosy.deploy.nodes import loop_devices

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or not os.path.exists("/dev/loop-control"), reason="loop devices")


def devices_of(file: Path) -> list[str]:
    return subprocess.check_output(["losetup", "--noheadings", "--output=NAME", "-j", file], text=True).split()


def test_only_the_nodes_own_loop_devices_are_detached(tmp_path: Path) -> None:
    own, other = files = [tmp_path / name / "data" / "volume" for name in ("own", "other")]
    try:
        for file in files:
            file.parent.mkdir(parents=True)
            file.write_bytes(bytes(4096))
            script = 'mount --bind "$0" "$0" && losetup --find "$0/volume"'
            subprocess.run(["unshare", "--mount", "sh", "-c", script, file.parent], check=True)
        loop_devices.detach_loop_devices(str(tmp_path / "own"))
        deadline = time.monotonic() + 10
        while devices_of(own):  # udev may have it open
            assert time.monotonic() < deadline
        assert devices_of(other)
    finally:
        for device in [device for file in files if file.exists() for device in devices_of(file)]:
            subprocess.run(["losetup", "--detach", device], check=False)
