"""Test that the SDK and the pytest plugin load, and that a client runs, without the things that Windows lacks."""

import subprocess
import sys
import tomllib
from pathlib import Path

from tests.ports import free_ports
from tests.root import ROOT
from tests.unit.argosy.sdk.kubeconfigs import kubeconfig, write

PROGRAM = """
# The standard library knows that this is Linux, so it is imported first.
import asyncio, concurrent.futures.thread, importlib, os, pkgutil, random, signal, socket, sys, tempfile, uuid

for name in "uvloop fcntl pwd grp termios tty pty resource syslog".split():
    sys.modules[name] = None
for module, names in (
    (os, "geteuid getuid getgid fork register_at_fork fdatasync uname killpg pread pwrite O_DIRECTORY O_NOFOLLOW"),
    (socket, "SO_PEERCRED TCP_KEEPIDLE TCP_INFO"),
    (signal, "SIGKILL SIGHUP SIGUSR1"),
):
    for name in names.split():
        delattr(module, name)

import argosy, argosy.sdk, argosy.testing.fixtures, argosy.testing.options, argosy.testing.reports

for name in argosy.__all__:
    getattr(argosy, name)
for found in pkgutil.walk_packages(argosy.sdk.__path__, "argosy.sdk."):
    importlib.import_module(found.name)
for transport in ("auto", "grpc", "rest"):
    with argosy.SyncClient.connect(sys.argv[1], transport=transport, patience_s=0) as client:
        try:
            client.kind("deploy").list()
        except argosy.ApiError as error:
            print(error.code, "connection refused" in error.message.lower())
"""


def test_the_sdk_works_without_unix(tmp_path: Path) -> None:
    path = write(tmp_path, kubeconfig({"server": f"https://127.0.0.1:{free_ports(1)[0]}"}))
    done = subprocess.run([sys.executable, "-c", PROGRAM, path], capture_output=True, text=True, check=False)
    assert (done.stderr, done.stdout) == ("", "503 True\n" * 3)


def test_uvloop_is_not_required_on_windows() -> None:
    required = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    assert [line.partition("; ")[2] for line in required if line.startswith("uvloop")] == ["sys_platform != 'win32'"]
