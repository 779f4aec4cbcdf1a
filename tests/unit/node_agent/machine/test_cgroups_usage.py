"""Tests for reading a node's total usage from cgroup v1 and v2."""

from pathlib import Path

from argosy.node_agent.machine.cgroups import NodeCgroups, NodeUsage


def write(folder: Path, **files: str) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for name, text in files.items():
        (folder / name.replace("__", ".")).write_text(text)


def test_usage_of_a_node_with_v1_groups(tmp_path: Path) -> None:
    write(tmp_path / "cpuacct" / "n", cpuacct__usage="123000\n")
    write(
        tmp_path / "memory" / "n",
        memory__usage_in_bytes="5000\n",
        memory__stat="cache 10\ntotal_inactive_file 1200\n",
    )
    mounts = "".join(f"1 2 3:4 / {tmp_path}/{name} rw - cgroup cgroup rw,{name}\n" for name in ("cpuacct", "memory"))
    assert NodeCgroups("/n", mounts).usage() == NodeUsage(123000, 3800)


def test_usage_of_a_node_with_v2_groups(tmp_path: Path) -> None:
    write(
        tmp_path / "n",
        cpu__stat="usage_usec 77\nuser_usec 5\n",
        memory__current="900\n",
        memory__stat="inactive_file 1000\n",
    )
    mounts = f"1 2 3:4 / {tmp_path} rw - cgroup2 cgroup rw\n"
    assert NodeCgroups("n", mounts).usage() == NodeUsage(77_000, 0)


def test_pod_process_count(tmp_path: Path) -> None:
    groups = NodeCgroups("/", f"1 1 0:1 / {tmp_path} rw - cgroup2 cgroup2 rw")
    assert groups.pid_count("u", "Guaranteed") == 0
    (tmp_path / "kubepods/podu/c").mkdir(parents=True)
    (tmp_path / "kubepods/podu/c/cgroup.procs").write_text("7\n8\n")
    assert groups.pid_count("u", "Guaranteed") == 2, "without the controller"
    (tmp_path / "kubepods/podu/pids.current").write_text("900\n")
    assert groups.pid_count("u", "Guaranteed") == 900
