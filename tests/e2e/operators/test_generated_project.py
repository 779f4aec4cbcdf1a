"""The project from `argosy operator init` passes its tests, and runs unchanged in a pod and on kube-apiserver."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from argosy.testing import Cluster, CommandFailed
from tests.bench import peers
from tests.e2e.balanced import upstream_programs
from tests.root import ROOT

NAME = "shop-operator"
OWN = ("-n", f"{NAME}-system")
BLANK = ("patch", "website/hello", "--type=merge", "-p", '{"spec": {"text": " "}}')


def python(directory: Path, *words: str) -> str:
    done = subprocess.run([sys.executable, "-m", *words], cwd=directory, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    assert "RuntimeWarning" not in done.stdout + done.stderr
    return done.stdout


def create_project(tmp_path: Path, *flags: str) -> Path:
    python(tmp_path, "argosy.cli", "operator", "init", NAME, *flags)
    return tmp_path / NAME


def manifests(project: Path, *flags: str) -> str:
    return python(project, "argosy.cli", "operator", "manifests", *flags)


def test_its_tests_pass(tmp_path: Path) -> None:
    assert "1 passed" in python(create_project(tmp_path), "pytest", "-o", "addopts=")


@pytest.mark.soak
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("flags", [(), ("--webhooks",)], ids=["plain", "webhooks"])
def test_it_survives_every_fault(tmp_path: Path, flags: tuple[str, ...]) -> None:
    printed = python(create_project(tmp_path, *flags), "pytest", "--argosy-explore-budget=1h")
    assert re.search(r"No findings at (\d+) of \1 fault points \(\1 passed\)", printed), printed


@pytest.mark.soak
def test_it_is_fully_typed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PYTHONPATH", str(ROOT))  # mypy does not follow an editable install's import hook.
    python(create_project(tmp_path, "--webhooks"), "mypy", "--strict", "shop_operator")


@pytest.mark.soak
def test_it_runs_in_pods_with_its_own_service_account(cluster: Cluster, tmp_path: Path) -> None:
    project = create_project(tmp_path, "--webhooks")
    cluster.argosy("operator image", project, "--load", timeout_s=300)
    installed = manifests(project, "--replicas=2")
    try:
        cluster.kubectl("apply", "-f", "-", stdin=installed)
        cluster.wait(f"deployment/{NAME}", "jsonpath={.status.readyReplicas}=2", *OWN, timeout_s=120)
        cluster.eventually(lambda: cluster.kubectl("apply", "-f", project / "example.yaml"))
        cluster.wait("website/hello", "condition=Ready")
        assert cluster.exec("deployment/hello", "--", "wget", "-qO-", "127.0.0.1:8080") == "Hello, world!"

        leader = cluster.get(f"lease/{NAME}", *OWN)["spec"]["holderIdentity"].partition("_")[0]
        assert not re.search(r"(?m)^(?!\S+ \S+ I )(?=.)", cluster.kubectl("logs", leader, *OWN))
        cluster.delete("pod", leader, *OWN)
        with pytest.raises(CommandFailed, match="must not be blank"):
            cluster.kubectl(*BLANK)
        cluster.delete("configmap/hello")
        cluster.wait("configmap/hello", "create")
    finally:
        cluster.kubectl("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=installed)


@pytest.mark.upstream
def test_it_runs_against_kube_apiserver_with_its_own_service_account(tmp_path: Path) -> None:
    programs, project = upstream_programs(tmp_path), create_project(tmp_path, "--webhooks")
    with peers.kube_apiserver(programs, tmp_path / "peer") as (peer, _):
        peer.kubectl("apply", "-f", "-", stdin=manifests(project))
        token = peer.kubectl("create", "token", NAME, *OWN).strip()
        own = tmp_path / "kubeconfig"
        own.write_text(peer.kubeconfig.read_text().replace(peers.TOKEN, token))
        environment = {"KUBECONFIG": str(own), "PYTHONPATH": str(project)}
        with peer.spawn(
            sys.executable, "-m", "shop_operator", "--own-namespace", OWN[1], environment=environment
        ) as run:
            peer.eventually(lambda: peer.kubectl("apply", "-f", project / "example.yaml"))
            peer.kubectl("wait", "website/hello", "--for=condition=Ready=False")  # This cluster runs no pods.
            assert peer.kubectl("get", "configmap/hello", "-o", r"jsonpath={.data.index\.html}") == "Hello, world!"
            with pytest.raises(CommandFailed, match="must not be blank"):
                peer.kubectl(*BLANK)
            peer.kubectl("delete", "deployment/hello")
            peer.kubectl("wait", "deployment/hello", "--for=create")
            assert not re.search(r"(?m)^(?!\S+ \S+ I )(?=.)", run.output())
        assert peer.kubectl("get", f"lease/{NAME}", *OWN, "-o", "jsonpath={.spec.holderIdentity}") == ""
