"""Repeats the tests of pod and node network faults on a kernel with netem, which many CI machines lack."""

from __future__ import annotations

import importlib
import io
import tarfile
from pathlib import Path

import pytest

from tests.host import image
from tests.host.vm import Vm
from tests.root import ROOT

DIRECTORY = "/tmp/netem"
PYTEST_MODULES = ("pytest", "_pytest", "py", "pluggy", "iniconfig", "packaging", "pygments")
PYTHON = f"cd {DIRECTORY}; {image.VENV}/bin/python"
TIMEOUT_S = 1200


@pytest.fixture(scope="module")
def guest(vm: Vm) -> Vm:
    """Copy the tests and pytest into the VM, which has no outside network."""
    files = [Path(importlib.import_module(name).__file__ or "") for name in PYTEST_MODULES]
    archive = io.BytesIO()
    with tarfile.open(fileobj=archive, mode="w") as tar:
        for path in (ROOT / "tests", *(file.parent if file.stem == "__init__" else file for file in files)):
            tar.add(path, path.name, filter=lambda entry: None if "__pycache__" in entry.name else entry)
    vm.run(f"rm -rf {DIRECTORY}; mkdir {DIRECTORY}; tar -x -C {DIRECTORY}", stdin=archive.getvalue())
    vm.run("modprobe br_netfilter")  # It changes the path of requests to a Service's endpoint on the same node.
    return vm


@pytest.mark.parametrize(
    "path", ["tests/unit/node_agent/faults/network/test_effect.py", "tests/unit/deploy/chaos/test_links.py"]
)
def test_faults_mean_the_same_with_netem(guest: Vm, path: str) -> None:
    flags = f"-q --tb=short --disable-plugin-autoload --confcutdir=tests/unit/{Path(path).parts[2]}"
    assert "skipped" not in guest.run(f"{PYTHON} -m pytest {flags} {path}", timeout_s=TIMEOUT_S)


def test_the_benchmark_of_a_delay_uses_netem(guest: Vm) -> None:
    printed = guest.run(f"{PYTHON} -m tests.bench shaping", timeout_s=TIMEOUT_S)
    assert "with netem\n" in printed and "delay 1ms:" not in printed
