"""Test how pytest chooses between nodes, the API alone and a container, and what it rejects for a container."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy.testing.container.fixture import forward_flags

pytest_plugins = ["pytester"]

PLAN = """
import importlib, os
from argosy.testing.fixtures import plan_cluster

def test_plan(pytestconfig, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    privileges = importlib.import_module("argosy.deploy.linux.privileges")
    monkeypatch.setattr(privileges, "find_missing", lambda: ["CAP_SYS_ADMIN"])
    print("api only:", plan_cluster(pytestconfig, ()).api_only, "nodes:", plan_cluster(pytestconfig, ()).nodes)
"""


@pytest.mark.parametrize(
    ("flag", "falls_back"), [("-q", True), ("--argosy-cluster=nodes", False), ("--argosy-image=a", False)]
)
def test_root_without_privileges_falls_back(pytester: pytest.Pytester, flag: str, falls_back: bool) -> None:
    pytester.makepyfile(PLAN)
    output = pytester.runpytest_inprocess("-s", "-p", "no:cacheprovider", flag).stdout.str()
    assert f"api only: {falls_back} nodes: {0 if falls_back else 3}" in output
    assert ("root lacks privileges (CAP_SYS_ADMIN)" in output) == falls_back


@pytest.mark.parametrize("flag", ["--argosy-keep-cluster", "--argosy-cluster-name=a", "--argosy-explore"])
def test_options_that_need_this_machine_are_rejected(pytester: pytest.Pytester, flag: str) -> None:
    errors = pytester.runpytest_inprocess("--argosy-image=a", flag).stderr.str()
    assert f"{flag.partition('=')[0]} needs a cluster on this machine" in errors


def test_files_and_ports_of_flags_are_the_hosts(tmp_path: Path) -> None:
    copies: list[tuple[Path, str]] = []
    container = SimpleNamespace(ports={}, with_copy_into_container=lambda *copy: copies.append(copy))
    (config := tmp_path / "a=b.yaml").touch()
    flags = [f"--config={config}", "-p", "127.0.0.2:53:30053/udp", "--ingress-port", "8080"]
    inside = ["--config", "/etc/argosy/1/a=b.yaml", "-p", "53:30053/udp", "--ingress-port", "8080"]
    assert forward_flags(container, flags) == inside
    assert copies == [(config, inside[1])]
    assert container.ports == {"53/udp": ("127.0.0.2", 53), "8080/tcp": ("127.0.0.1", 8080)}
    with pytest.raises(ValueError, match="--manifests missing: no such file"):
        forward_flags(container, ["--manifests", "missing"])
