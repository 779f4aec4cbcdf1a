"""`argosy check` and `chaos test` do not guess between the default cluster and kubectl's."""

import json
from pathlib import Path
from types import SimpleNamespace

import pytest
import typer
from typer.testing import CliRunner

from argosy.cli.faults import chaos_test, check
from argosy.deploy.lifecycle.credentials import user_kubeconfigs
from argosy.deploy.spec import cluster

COMMANDS = ["check deployment/api", "test sts/db --workload redis"]


def write_kubeconfig(path: Path, entry: str) -> None:
    path.parent.mkdir(exist_ok=True)
    contexts = [{"name": "renamed", "context": {"cluster": entry}}]
    path.write_text(json.dumps({"current-context": "renamed", "contexts": contexts}))


@pytest.fixture
def invoke(monkeypatch, tmp_path):
    def start(name, *_):
        raise ValueError(f"started on {name}")

    app = typer.Typer()
    for module in (check, chaos_test):
        module.register(app)
    monkeypatch.setattr("argosy._faults.check.run.run_check", start)
    monkeypatch.setattr(chaos_test, "_run", lambda options, _: start(options.name))
    monkeypatch.setattr(cluster, "list_clusters", lambda: ["shop"])
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("KUBECONFIG", "ARGOSY_CLUSTER", "SUDO_UID"):
        monkeypatch.delenv(name, raising=False)

    def invoke(line: str, entry: str, **variables: str):
        write_kubeconfig(tmp_path / ".kube/config", entry)
        return CliRunner().invoke(app, line.split(), env=variables)

    return invoke


@pytest.mark.parametrize("line", COMMANDS)
@pytest.mark.parametrize("entry", ["argosy-shop", "kind-shop"])
def test_another_current_cluster_needs_a_name(invoke, line, entry):
    result = invoke(line, entry)
    assert result.exit_code == 2 and "--name shop or --name argosy" in result.stderr
    assert "started" not in result.stderr


@pytest.mark.parametrize("line", COMMANDS)
def test_a_choice_or_a_foreign_context_needs_none(invoke, line):
    assert "started on argosy" in invoke(f"{line} --name argosy", "argosy-shop").stderr
    assert "started on other" in invoke(line, "argosy-shop", ARGOSY_CLUSTER="other").stderr
    for entry in ("argosy", "production", "kind-real"):
        assert "started on argosy" in invoke(line, entry).stderr


def test_a_temporary_cluster_needs_none(invoke):
    assert "started" in invoke("check -f chart", "argosy-shop").stderr


def test_under_sudo_the_users_own_context_counts(invoke, monkeypatch, tmp_path):
    (home := tmp_path / "user").mkdir()
    write_kubeconfig(home / ".kube/config", "argosy-shop")
    monkeypatch.setattr(user_kubeconfigs, "get_sudo_user", lambda _: SimpleNamespace(pw_dir=str(home)))
    assert "--name shop" in invoke(COMMANDS[0], "argosy").stderr
