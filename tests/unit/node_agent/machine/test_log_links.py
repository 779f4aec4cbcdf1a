"""Tests for the symlinks through which log collectors find container logs."""

import os
from pathlib import Path

from argosy._kube.objects.types import JsonObject
from argosy.node_agent.machine.files import LOG_RETENTION_SWEEPS, NodeFiles
from argosy.node_agent.machine.log_links import link_name
from tests.unit.node_agent.node_world import make_pod


def pod_of(uid: str) -> JsonObject:
    pod = make_pod()
    pod["metadata"]["uid"] = uid
    return pod


def files_in(folder: Path) -> NodeFiles:
    return NodeFiles(str(folder / "root"), str(folder / "pods"), "cluster.local", str(folder / "resolv.conf"))


def test_collectors_find_each_log_by_a_link_until_the_container_is_removed(tmp_path: Path) -> None:
    files, pod, links = files_in(tmp_path), pod_of("uid-1"), tmp_path / "containers"
    for attempt in range(2):
        log = Path(files.create_directories(pod)) / "main" / f"{attempt}.log"
        log.parent.mkdir(exist_ok=True)
        files.link_log(pod, "main", f"id{attempt}", str(log))
        assert not (links / f"web_default_main-id{attempt}.log").is_symlink(), "there is no log yet"
        log.write_text(f"attempt {attempt}")
        files.link_log(pod, "main", f"id{attempt}", str(log))
        files.link_log(pod, "main", f"id{attempt}", str(log))
    assert sorted(os.listdir(links)) == ["web_default_main-id0.log", "web_default_main-id1.log"]
    assert os.readlink(links / "web_default_main-id1.log") == f"{tmp_path}/pods/default_web_uid-1/main/1.log"
    files.delete_attempt_log(pod, "main", 0)
    assert os.listdir(links) == ["web_default_main-id1.log"]
    (links / "gone_default_main-x.log").symlink_to(tmp_path / "pods/default_gone_u/main/0.log")
    files = files_in(tmp_path)  # a restarted kubelet, which did not create the link
    files.remove("uid-1")
    for _ in range(LOG_RETENTION_SWEEPS):
        assert "web_default_main-id1.log" in os.listdir(links), "a collector may not have opened it yet"
        files.remove_expired_logs()
    assert os.listdir(links) == []


def test_link_name_is_truncated_to_the_filename_limit() -> None:
    """Upstream's `TestLogSymLink`: the prefix cannot exceed 251 characters."""
    name = link_name("p" * 128, "n" * 10, "c" * 70, "i" * 80)
    assert name == f"{'p' * 128}_{'n' * 10}_{'c' * 70}-{'i' * 80}"[:251] + ".log"
