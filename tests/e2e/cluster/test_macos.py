"""Tests API-only clusters, the pytest fixture and envtest without the calls that macOS lacks."""

import os
import ssl
import subprocess
import sys
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from argosy.deploy.linux.polling import wait_until
from tests.root import ROOT
from tests.support.ports import free_ports, own_port_fixture

pytestmark = pytest.mark.soak

BIN = Path(sys.executable).parent
USER_TEST = """
import sys

def test_spawn(cluster, tmp_path):
    assert sys.platform == "darwin"
    program = cluster.spawn(sys.executable, "-c", "print('hello')")
    assert program.process.wait() == 0
    program.save_output(tmp_path / "output")
    assert (tmp_path / "output").read_text() == "hello\\n"
"""


@pytest.fixture
def home(monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """Make child processes run on a simulated macOS, and yield their directory, which is short enough for sockets."""
    with tempfile.TemporaryDirectory() as directory:
        monkeypatch.setenv("PYTHONPATH", str(ROOT / "tests/simulated_macos"), prepend=os.pathsep)
        monkeypatch.setenv("XDG_STATE_HOME", directory)
        monkeypatch.setenv("KUBECONFIG", f"{directory}/kubeconfig")
        monkeypatch.setenv("FULL_SYNC_LOG", f"{directory}/synced")
        monkeypatch.chdir(directory)
        yield Path(directory)


def run(program: str, *arguments: str, code: int = 0) -> str:
    done = subprocess.run([BIN / program, *arguments], capture_output=True, text=True, check=False)
    assert done.returncode == code, done.stdout + done.stderr
    return done.stdout + done.stderr


def test_an_api_only_cluster_keeps_its_objects_across_a_restart(home: Path) -> None:
    name = ("--name", "macos")
    try:
        run("argosy", "up", "--api-only", "--port", str(free_ports(1)[0]), *name)
        (home / "synced").write_text("")
        run("kubectl", "create", "configmap", "kept")
        assert "wal" in (home / "synced").read_text()
        assert "control-plane" in run("argosy", "status", *name)
        run("argosy", "stop", *name)
        run("argosy", "start", *name)
        run("kubectl", "get", "configmap", "kept")
    finally:
        run("argosy", "down", *name)
    assert not (home / "argosy/clusters/macos").exists()
    logs = "".join(path.read_text() for path in (home / "argosy/_base/logs/macos").glob("*") if path.is_file())
    assert [line for line in logs.splitlines() if "Traceback" in line or "macOS has no" in line] == []


def test_the_pytest_fixture_starts_an_api_only_cluster(home: Path) -> None:
    (home / "test_user.py").write_text(USER_TEST + own_port_fixture())
    assert "1 passed in" in run("pytest", "-q", "--argosy-cluster=api", "test_user.py")


def test_envtest_programs_become_ready(home: Path) -> None:
    run("argosy", "envtest-assets", "bin")
    etcd_port, api_port = free_ports(2)
    etcd_url = f"http://127.0.0.1:{etcd_port}"
    commands = (
        ["bin/etcd", f"--listen-client-urls={etcd_url}", "--data-dir=data"],
        [
            "bin/kube-apiserver",
            f"--etcd-servers={etcd_url}",
            f"--secure-port={api_port}",
            "--cert-dir=certs",
            "--bind-address=127.0.0.1",
            "--authorization-mode=RBAC",
        ],
    )

    def is_ready() -> bool:
        assert [process.poll() for process in processes] == [None, None]
        try:
            url = f"https://127.0.0.1:{api_port}/readyz"
            with urllib.request.urlopen(url, context=ssl._create_unverified_context(), timeout=30) as response:
                return bool(response.status == 200)
        except OSError:
            return False

    with ExitStack() as running:
        processes = []
        for command in commands:
            processes.append(running.enter_context(subprocess.Popen(command)))
            running.callback(processes[-1].terminate)
        assert wait_until(is_ready, 60, 0.2)


@pytest.mark.parametrize(
    ("command", "code"),
    [("up --name macos", 1), ("explore --scenario . --operator true", 2), ("backup file", 1), ("restore file", 1)],
)
def test_commands_that_need_linux_say_so(home: Path, command: str, code: int) -> None:
    assert "needs Linux" in run("argosy", *command.split(), code=code)
