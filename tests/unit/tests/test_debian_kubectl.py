"""Debian's kubectl is downloaded once, however many test runs need it at the same time."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e import clients
from tests.root import ROOT

APT_GET = """#!/bin/sh
echo download >> "$CALLS"
[ -z "$BROKEN" ] || { echo "E: Unable to locate package" >&2; exit 100; }
echo package > kubernetes-client_1.20_amd64.deb
"""
DPKG = """#!/bin/sh
mkdir -p "$3/usr/bin"
cp "$2" "$3/usr/bin/kubectl"
"""


@pytest.fixture
def calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Put stand-ins for apt-get and dpkg on the PATH, and return the file that lists the downloads."""
    for name, script in (("apt-get", APT_GET), ("dpkg", DPKG)):
        (tmp_path / name).write_text(script)
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    monkeypatch.setenv("CALLS", str(tmp_path / "calls"))
    monkeypatch.setattr(clients, "CACHE_DIR", tmp_path / "cache")
    monkeypatch.setattr(clients, "debian_kubectl", clients.debian_kubectl.__wrapped__)
    return tmp_path / "calls"


def test_concurrent_runs_share_one_download(calls: Path) -> None:
    code = (
        "import pathlib; from tests.e2e import clients; "
        "clients.CACHE_DIR = "
        f"pathlib.Path({str(clients.CACHE_DIR)!r}); "
        "print(flush=True); input(); print(open(clients.debian_kubectl()).read(), end='')"
    )
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    runs = [subprocess.Popen([sys.executable, "-c", code], cwd=ROOT, **pipes) for _ in range(3)]
    for run in runs:
        run.stdout.readline()
    for run in runs:
        print(file=run.stdin, flush=True)
    assert [run.communicate()[0] for run in runs] == ["package\n"] * 3
    assert calls.read_text() == "download\n"


def test_a_failed_download_shows_apts_error_and_can_be_retried(calls: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BROKEN", "1")
    with pytest.raises(RuntimeError, match="Unable to locate package"):
        clients.debian_kubectl()
    monkeypatch.delenv("BROKEN")
    assert Path(clients.debian_kubectl()).read_text() == "package\n"
