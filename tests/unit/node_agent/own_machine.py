"""A helper that runs a script in new namespaces and a new cgroup, as if on its own machine."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.root import ROOT

needs_containerd = pytest.mark.skipif(
    os.geteuid() != 0 or not shutil.which("containerd"), reason="needs root and containerd"
)


def run_isolated(module: str, folder: Path, *arguments: str) -> None:
    """Run `python -m MODULE ARGUMENTS… FOLDER CGROUP` in isolation, and show the kubelet's log if it fails."""
    cgroup = f"argosy-machine-test-{os.getpid()}"
    command = [
        *("unshare", "--net", "--mount", "--pid", "--uts", "--fork", "--kill-child"),
        *(sys.executable, "-m", module, *arguments, str(folder), f"/{cgroup}"),
    ]
    try:
        done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=270, check=False)
    finally:
        remove_cgroups(cgroup)
    log = (folder / "agent.log").read_text() if (folder / "agent.log").exists() else ""
    assert done.returncode == 0, f"{done.stderr[-4000:]}\n{log[-6000:]}"


def remove_cgroups(name: str) -> None:
    for mount, folders, _ in os.walk("/sys/fs/cgroup"):
        if name in folders:
            for path, _, _ in os.walk(os.path.join(mount, name), topdown=False):
                os.rmdir(path)
