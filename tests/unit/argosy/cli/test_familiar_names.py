"""Commands and component names that people know from kubectl, minikube and Kubernetes work here too."""

from pathlib import Path

import pytest
from typer.testing import CliRunner, Result

from argosy.cli.app import build_app, commands_to_load
from argosy.deploy.lifecycle.api_only import PROCESS_NAME
from argosy.deploy.spec.layout import Layout

PROCESSES = (
    "apiserver-1", "controllers-1", "dns-1", "etcd-1", "etcd-2", "scheduler-1", "node-1", "node-1/agent",
    "node-1/proxy", "node-2/agent", "node-2/proxy",
)  # fmt: skip


def argosy(line: str) -> Result:
    return CliRunner().invoke(build_app(commands_to_load(line.split())), line.split(), prog_name="argosy")


@pytest.fixture
def logs(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(Layout, "log_dir", str(tmp_path))
    return tmp_path


def write_logs(directory: Path, *processes: str) -> None:
    for process in processes:
        (directory / process).parent.mkdir(exist_ok=True)
        (directory / f"{process}.log").write_text(f"from {process}\n")
        (directory / f"{process}.err").touch()


@pytest.mark.parametrize(
    ("typed", "same_as"),
    [
        ("version", "--version"),
        ("etcd get -h", "store get -h"),
        ("kubeconfig -h", "export kubeconfig -h"),
        ("help", "--help"),
        ("help up", "up --help"),
        ("help chaos kill", "chaos kill --help"),
        ("help etcd members", "store members --help"),
        ("help kubeconfig", "export kubeconfig --help"),
    ],
)
def test_a_familiar_command_prints_the_same_as_the_original(typed: str, same_as: str) -> None:
    done = argosy(typed)
    assert (done.exit_code, done.output) == (0, argosy(same_as).output)


def test_an_alias_loads_only_its_command_and_passes_on_its_flags() -> None:
    assert commands_to_load(["kubeconfig"]) == ["export"]
    assert "'nowhere'" in str(argosy("kubeconfig --name nowhere").exception)


@pytest.mark.parametrize("line", ["help nope", "help node nope", "help up nope"])
def test_help_rejects_an_unknown_command(line: str) -> None:
    done = argosy(line)
    assert (done.exit_code, "No such command 'nope'" in done.stderr) == (2, True)


@pytest.mark.parametrize(
    ("component", "processes"),
    [
        ("kubelet", ["node-1/agent", "node-2/agent"]),
        ("node-2/kubelet", ["node-2/agent"]),
        ("kube-proxy", ["node-1/proxy", "node-2/proxy"]),
        ("kube-apiserver", ["apiserver-1"]),
        ("kube-apiserver-1", ["apiserver-1"]),
        ("kube-scheduler", ["scheduler-1"]),
        ("kube-controller-manager", ["controllers-1"]),
        ("coredns", ["dns-1"]),
        ("etcd", ["etcd-1", "etcd-2"]),
        ("etcd-2", ["etcd-2"]),
        ("node-1", ["node-1"]),
    ],
)
def test_logs_accepts_upstream_names(component: str, processes: list[str], logs: Path) -> None:
    write_logs(logs, *PROCESSES)
    done = argosy(f"logs {component}")
    headers = [f"==> {logs}/{process}.log <==\n" if len(processes) > 1 else "" for process in processes]
    expected = [f"{header}from {process}\n" for header, process in zip(headers, processes, strict=True)]
    assert (done.exit_code, done.stdout) == (0, "\n".join(expected))


@pytest.mark.parametrize("component", ["node-3/kubelet", "etcd-7", "node-1/etcd", "*"])
def test_logs_rejects_a_name_that_matches_no_process(component: str, logs: Path) -> None:
    write_logs(logs, *PROCESSES)
    assert f"{component} has no log" in str(argosy(f"logs {component}").exception)


def test_logs_of_an_api_only_cluster_come_from_its_one_process(logs: Path) -> None:
    write_logs(logs, PROCESS_NAME)
    assert argosy("logs kube-apiserver").stdout == f"from {PROCESS_NAME}\n"
    assert "kubelet has no log" in str(argosy("logs kubelet").exception)
