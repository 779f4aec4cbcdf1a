"""Test that Argosy installs only one top-level package, and that former and documented import paths still work.
A user's own `deploy.py` or `etcd/` must not be shadowed.
"""

from __future__ import annotations

import importlib
import inspect
import os
import pkgutil
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from argosy import former_names
from tests.root import ROOT

FORMER_PACKAGES = ("etcd", "control_plane", "node_agent", "deploy")
DOCUMENTED = {
    "argosy.client": """
        Client.from_cluster(name, patience_s) Client.from_kubeconfig(path, context, patience_s)
        Client.pods Client.deployments Client.configmaps Client.resource(group, version, plural)
        Client.kind(name) Client.find(name) Client.resource_of(obj)
        Resource.get(name, namespace) Resource.list(namespace, labels) Resource.create(obj) Resource.update(obj)
        Resource.patch(name, namespace) Resource.apply(obj, field_manager, force) Resource.update_status(obj)
        Resource.scale(name, replicas, namespace) Resource.delete(name, namespace, propagation)
        Resource.wait(name, namespace, condition, until, deleted, timeout_s)
        Resource.watch Resource.follow(namespace) retry_conflicts
    """,
    "argosy.sdk.pods": """
        Pods.logs(name, namespace, follow, tail_lines) Pods.log_chunks Pods.exec(name, command, namespace, stdin)
        Pods.open_exec(name, command, namespace, stdin, tty) Process.resize(columns, rows) Process.write(data)
        Process.exit_code ExecResult(stdout, stderr, exit_code)
    """,
    "argosy.controller": """
        Context(config, host, client) ResourceName(group, version, plural) run_controllers(context)
        Controller(context) Controller.enqueue_changes(informer) Controller.informer(resource)
        Controller.writer(resource) Controller.reconcile(key)
    """,
    "argosy.discovery": "discover(client) Discovery(resources) ApiResource(group, version, plural, namespaced)",
    "argosy.election": "LeaderElector.run",
    "argosy.events": "EventRecorder.event",
    "argosy.host": "real_host",
    "argosy.informer": "Informer InformerFactory",
    "argosy.objects.meta": "is_deleting name namespace owner_reference spec status",
    "argosy.objects.status": "ApiError(status) ApiError.code ApiError.reason ApiError.message",
    "argosy.objects.types": "JsonObject",
    "argosy.testing": """
        cluster Cluster.apply Cluster.ask Cluster.chaos Cluster.client Cluster.eventually(check, equals) Cluster.exec
        Cluster.get Cluster.kubectl Cluster.wait(target, condition)
    """,
    "argosy.deploy.chaos.api": """
        Chaos(cluster) Chaos.kill(hold, for_s) Chaos.pause(for_s) Chaos.restart
        Chaos.partition(from_, one_way, groups) Chaos.loss(percent, with_) Chaos.delay(delay_ms, jitter_ms)
        Chaos.rate(bits_per_s) Chaos.fill_disk Chaos.slow_disk(sync_ms) Chaos.skew_clock(skew_s)
        Chaos.random(seed, duration_s) Chaos.plan(seed) Chaos.active Chaos.heal Injected.heal
    """,
    "argosy.control_plane.aggregated.access": "Access(client, clock)",
    "argosy.control_plane.aggregated.calls": "ApiResource(verbs) GroupVersion",
    "argosy.control_plane.aggregated.identity": "Trust(client, clock)",
    "argosy.control_plane.aggregated.server": "AggregatedServer AggregatedServer.listen(addresses, certificate, key)",
}
"""The documented public names, and the arguments that the documentation mentions, by module."""
USED_BY_EXAMPLES = """
    wire.rpc:Call wire.rpc:Methods wire.rpc:GrpcNetwork.serve wire.grpc_network:GrpcNetwork.serve
    pb.dra_pb2:Claim pb.dra_health_pb2:DeviceIdentifier pb.plugin_registration_pb2:PluginInfo objects.errors:ApiError
"""
TESTS = """
from pathlib import Path
import pytest
from argosy.testing import Cluster, CommandFailed
import control_plane, deploy, etcd, node_agent

CLUSTER = Cluster("nobody", Path("kubeconfig"), "kubectl")

def test_the_plug_in():
    assert "no cluster 'nobody'" in CLUSTER.argosy("status", check=False)
    with pytest.raises(CommandFailed, match="nobody"):
        CLUSTER.processes()
    assert CLUSTER.chaos

def test_mine():
    assert [each.MINE for each in (control_plane, deploy, etcd, node_agent)] == [1, 1, 1, 1]
"""


def python(folder: Path, *arguments: str, **environment: str) -> subprocess.CompletedProcess[str]:
    """Run this environment's Python as a user would, without inherited PYTHON* variables."""
    own = {name: value for name, value in os.environ.items() if not name.startswith("PYTHON")}
    line = [sys.executable, *arguments]
    return subprocess.run(
        line, cwd=folder, env={**own, **environment}, capture_output=True, text=True, check=False, timeout=120
    )


@pytest.mark.parametrize("as_folders", [False, True], ids=["files", "folders"])
def test_projects_own_modules_are_not_shadowed(tmp_path: Path, as_folders: bool) -> None:
    (tmp_path / "test_mine.py").write_text(TESTS)
    for name in FORMER_PACKAGES:
        if as_folders:
            (tmp_path / name).mkdir()
        (tmp_path / (f"{name}/__init__.py" if as_folders else f"{name}.py")).write_text("MINE = 1\n")
    done = python(tmp_path, "-m", "pytest", "-p", "no:cacheprovider")
    assert "2 passed" in done.stdout, done.stdout + done.stderr


@pytest.mark.parametrize("name", former_names.MODULES)
def test_former_module_name_is_an_alias_and_warns(name: str, tmp_path: Path) -> None:
    program = f"import {name}, argosy.{name}\nassert {name} is argosy.{name}, {name}"
    done = python(tmp_path, "-c", program)
    assert done.returncode == 0, done.stderr
    assert f"DeprecationWarning: {name} is now argosy.{name}" in done.stderr


@pytest.mark.parametrize("module", DOCUMENTED)
def test_documented_name_is_still_importable_with_its_parameters(module: str) -> None:
    for name, arguments in re.findall(r"([\w.]+)(?:\((.*?)\))?", DOCUMENTED[module]):
        found: Any = importlib.import_module(module)
        for part in name.split("."):
            found = inspect.getattr_static(found, part)
        if arguments:
            call = found.__func__ if isinstance(found, staticmethod) else found
            assert set(arguments.split(", ")) <= set(inspect.signature(call).parameters), name


@pytest.mark.parametrize("name", USED_BY_EXAMPLES.split())
def test_internal_name_that_a_released_example_used_still_exists(name: str) -> None:
    assert pkgutil.resolve_name(f"argosy.{name}") is not None


def test_import_hook_loads_nothing_until_a_former_name_is_imported(tmp_path: Path) -> None:
    shutil.copy(ROOT / "argosy/argosy.pth", tmp_path)
    (tmp_path / "argosy").symlink_to(ROOT / "argosy")
    program = """
import importlib.util, site, sys, encodings.utf_8_sig
before = set(sys.modules)
site.addsitedir(".")
assert not any(map(importlib.util.find_spec, ("missing", "etcd", "node_agent")))
print(sorted(set(sys.modules) - before))
import deploy.chaos
print("argosy.former_names" in sys.modules)
"""
    done = python(tmp_path, "-S", "-c", program)
    assert done.stdout == "[]\nTrue\n", done.stderr


def test_former_status_module_exports_the_same_errors() -> None:
    """An `except` clause with one module's class must catch errors raised with the other's."""
    from argosy.objects import errors, status

    assert status.ApiError is errors.ApiError
    assert status.not_found is errors.not_found


def test_a_folder_without_init_wins_over_a_former_name(tmp_path: Path) -> None:
    (tmp_path / "deploy").mkdir()
    (tmp_path / "deploy" / "web.py").write_text("MINE = 1\n")
    done = python(tmp_path, "-c", "import deploy.web as web; print(web.MINE)")
    assert done.stdout == "1\n", done.stderr


@pytest.mark.parametrize("name", ["etcd", "node_agent", "deploy.other", "control_plane.apiserver"])
def test_other_top_level_names_are_not_importable(name: str, tmp_path: Path) -> None:
    """Libraries ask whether python-etcd is there by importing it."""
    assert "ModuleNotFoundError" in python(tmp_path, "-c", f"import {name}").stderr


@pytest.mark.parametrize("name", ["etcd", "node_agent.proxy", "control_plane.apiserver", "deploy.supervisor"])
def test_former_entry_points_still_run_and_warn(name: str, tmp_path: Path) -> None:
    done = python(tmp_path, "-m", name, "--help")
    assert done.stdout.startswith("usage: ") and "--log-file" in done.stdout
    assert f"python -m {name} is now python -m argosy.{name}" in done.stderr


def test_an_audit_policy_is_checked_by_the_former_name(tmp_path: Path) -> None:
    (tmp_path / "policy.yaml").write_text("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: None}]\n")
    done = python(tmp_path, "-m", "control_plane.apiserver.audit", "policy.yaml")
    assert done.returncode == 0, done.stderr
    (tmp_path / "policy.yaml").write_text("apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Nothing}]\n")
    assert "Nothing" in python(tmp_path, "-m", "control_plane.apiserver.audit", "policy.yaml").stderr
