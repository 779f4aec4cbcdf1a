"""Tests for a pod's directories and termination messages on a node."""

import os
from pathlib import Path

import pytest

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.machine.files import LOG_RETENTION_SWEEPS, NodeFiles
from argosy.node_agent.pod_spec.environment import ContainerConfigError
from argosy.node_agent.runtime.interface import ContainerState, ContainerStatus
from tests.unit.node_agent.node_world import make_pod


def exited_status(code: int, log_path: str = "", attempt: int = 0) -> ContainerStatus:
    return ContainerStatus("c", "main", attempt, ContainerState.EXITED, 1, 2, 3, code, "", "", "i", "i", log_path)


def node_files(folder: Path) -> NodeFiles:
    return NodeFiles(str(folder / "root"), str(folder / "logs"), "cluster.local", str(folder / "resolv.conf"))


def pod_with_uid() -> JsonObject:
    pod = make_pod()
    pod["metadata"]["uid"] = "uid-1"
    return pod


def test_termination_messages(tmp_path: Path) -> None:
    files, pod = node_files(tmp_path), pod_with_uid()
    container = {"name": "main", "terminationMessagePolicy": "FallbackToLogsOnError"}
    folder = files.create_directories(pod)
    mounts = {
        mount.container_path: mount.host_path for mount in files.container_mounts(pod, container, 0, ("1.2.3.4",))
    }
    assert "1.2.3.4\tweb\n" in Path(mounts["/etc/hosts"]).read_text()
    log = Path(folder, "main", "0.log")
    lines = [f"2026-01-01T00:00:00Z stderr F line {number}\n" for number in range(100)]
    log.write_text("".join(lines))
    assert files.termination_message(pod, container, exited_status(0, str(log))) == ""
    message = files.termination_message(pod, container, exited_status(1, str(log)))
    assert message.startswith("line 20\n") and message.endswith("line 99\n")
    log.write_text("2026-01-01T00:00:00Z stdout P no break at the end\n")
    assert files.termination_message(pod, container, exited_status(1, str(log))) == "no break at the end"
    Path(mounts["/dev/termination-log"]).write_text("cut" * 300 + "x" * 4096)
    assert files.termination_message(pod, container, exited_status(1, str(log))) == "x" * 4096


def test_nothing_of_a_removed_pod_is_left(tmp_path: Path) -> None:
    files, pod = node_files(tmp_path), pod_with_uid()
    files.create_directories(pod)
    files.container_mounts(pod, {"name": "main"}, 3, ("1.2.3.4",))
    folder = tmp_path / "logs/default_web_uid-1/main"
    (folder / "3.log").write_text("x")
    (folder / "2.log").write_text("x")
    assert files.last_attempt(pod, "main") == 3 and files.pod_uids() == ["uid-1"]
    files.delete_attempt_log(pod, "main", 2)
    assert os.listdir(folder) == ["3.log"]
    files.remove("uid-1")
    assert files.pod_uids() == [] and files.last_attempt(pod, "main") == 3, "collectors have a while to read it"
    for _ in range(LOG_RETENTION_SWEEPS):
        files.remove_expired_logs()
    assert files.pod_uids() == [] and files.last_attempt(pod, "main") == -1


def make_resources(cpu: str, memory: str = "64Mi", *, limit_cpu: str = "", limit_memory: str = "") -> JsonObject:
    limits = {name: text for name, text in (("cpu", limit_cpu), ("memory", limit_memory)) if text}
    return {"requests": {"cpu": cpu, "memory": memory}, **({"limits": limits} if limits else {})}


def test_saved_allocation_is_reloaded_and_a_corrupt_one_is_ignored(tmp_path: Path) -> None:
    files = NodeFiles(str(tmp_path / "root"), str(tmp_path / "logs"), "cluster.local", "/nowhere")
    assert files.load_allocation("u") is None
    kept = {"allocated": {"main": make_resources("1")}, "actual": {}}
    files.save_allocation("u", kept)
    assert NodeFiles(str(tmp_path / "root"), str(tmp_path / "logs"), "", "/nowhere").load_allocation("u") == kept
    (tmp_path / "root/pods/u/allocation.json").write_text('{"allocated"')
    assert files.load_allocation("u") is None
    files.remove("u")
    assert files.pod_uids() == []


def test_everybody_may_read_the_hosts_file_whatever_the_umask(tmp_path: Path) -> None:
    files, pod = node_files(tmp_path), pod_with_uid()
    before = os.umask(0o077)
    try:
        files.create_directories(pod)
        hosts = files.container_mounts(pod, {"name": "main"}, 0, ("1.2.3.4",))[-1]
    finally:
        os.umask(before)
    assert (hosts.container_path, os.stat(hosts.host_path).st_mode & 0o777) == ("/etc/hosts", 0o644)


def test_empty_resolv_conf_setting_gives_only_localhost(tmp_path: Path) -> None:
    """Given an empty DNS configuration, containerd would copy the node's /etc/resolv.conf."""
    files = NodeFiles(str(tmp_path / "root"), str(tmp_path / "logs"), "cluster.local", "")
    assert files.node_dns().servers == ("127.0.0.1",)


def test_a_static_pod_that_comes_back_keeps_its_logs(tmp_path: Path) -> None:
    files = NodeFiles(str(tmp_path / "root"), str(tmp_path / "pods"), "cluster.local", "")
    pod = {"metadata": {"name": "web", "namespace": "default", "uid": "abc"}}
    files.create_directories(pod)
    files.remove("abc")
    logs = files.create_directories(pod)
    for _ in range(LOG_RETENTION_SWEEPS):
        files.remove_expired_logs()
    assert Path(logs).is_dir()


def test_a_resolver_file_that_is_missing_is_named_and_not_taken_for_an_empty_one(tmp_path: Path) -> None:
    """Upstream's kubelet also creates no sandbox in this case."""
    with pytest.raises(
        ContainerConfigError, match=r"resolv\.conf: No such file or directory; create that file on the node"
    ):
        NodeFiles(str(tmp_path), str(tmp_path), "cluster.local", str(tmp_path / "resolv.conf")).node_dns()
