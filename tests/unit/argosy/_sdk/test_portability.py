"""Test that the SDK and the pytest plugin load, and that a client runs, without the things that Windows lacks."""

import os
import subprocess
import sys
import tomllib
from pathlib import Path

from tests.root import ROOT
from tests.support.ports import free_ports
from tests.unit.argosy._sdk.kubeconfigs import kubeconfig, write

PROGRAM = """
import importlib, os, pkgutil, sys

assert not hasattr(os, "geteuid")
import argosy, argosy._sdk, argosy.testing.fixtures, argosy.testing.options, argosy.testing.reports
import argosy.testing.container.cluster, argosy.testing.container.fixture

for name in argosy.__all__:
    getattr(argosy, name)
for found in pkgutil.walk_packages(argosy._sdk.__path__, "argosy._sdk."):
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
    windows = {**os.environ, "PYTHONPATH": str(ROOT / "tests/simulated_windows")}
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, path], env=windows, capture_output=True, text=True, check=False
    )
    assert (done.stderr, done.stdout) == ("", "503 True\n" * 3)


def test_uvloop_is_not_required_on_windows() -> None:
    required = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"]
    assert [line.partition("; ")[2] for line in required if line.startswith("uvloop")] == ["sys_platform != 'win32'"]
