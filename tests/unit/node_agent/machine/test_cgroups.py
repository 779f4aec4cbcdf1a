"""Tests for pod cgroups on cgroup v1 and v2."""

import contextlib
import os
import subprocess
from pathlib import Path

import pytest

from argosy._base.files.mounts import parse_mounts
from argosy.node_agent.machine.cgroups import NodeCgroups, find_cgroup_mounts
from argosy.node_agent.pod_spec.resources import PodCgroupLimits
from argosy.node_agent.runtime.cri_convert import container_config_to_proto
from argosy.node_agent.runtime.interface import ContainerConfig
from tests.unit.node_agent.own_machine import remove_cgroups

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="needs a network namespace")
HYBRID = """\
30 20 0:26 / /sys/fs/cgroup/cpu,cpuacct rw shared:9 - cgroup cgroup rw,cpu,cpuacct
31 20 0:27 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory
32 20 0:28 / /sys/fs/cgroup/systemd rw - cgroup cgroup rw,xattr,name=systemd
33 20 0:29 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw
"""


def test_hierarchies_are_found() -> None:
    found, is_v2 = find_cgroup_mounts(parse_mounts(HYBRID))
    assert not is_v2 and found["cpuacct"] == "/sys/fs/cgroup/cpu,cpuacct" and found["memory"].endswith("/memory")
    assert find_cgroup_mounts(parse_mounts("33 20 0:29 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw")) == (
        {"unified": "/sys/fs/cgroup"},
        True,
    )


def test_limits_are_written_in_either_version(tmp_path: Path) -> None:
    limits = PodCgroupLimits(512, 50_000, 1 << 20)
    one = NodeCgroups("/node", HYBRID.replace("/sys/fs/cgroup", str(tmp_path)))
    one.ensure_pod_cgroup("u", "Burstable", limits)
    base = "node/kubepods/burstable/podu"
    assert (tmp_path / "cpu,cpuacct" / base / "cpu.cfs_quota_us").read_text() == "50000"
    assert (tmp_path / "memory" / base / "memory.limit_in_bytes").read_text() == str(1 << 20)
    assert one.pod_cgroup_path("u", "Guaranteed") == "/node/kubepods/podu" and one.pod_uids() == ["u"]
    two = NodeCgroups("/node", f"33 20 0:29 / {tmp_path}/two rw - cgroup2 cgroup2 rw")
    two.ensure_pod_cgroup("u", "BestEffort", PodCgroupLimits(2, 0, 0))
    folder = tmp_path / "two/node/kubepods/besteffort/podu"
    assert (folder / "cpu.max").read_text() == "max 100000" and (folder / "memory.max").read_text() == "max"
    assert (folder / "cpu.weight").read_text() == "1"


def test_oom_group_is_set_only_on_cgroup_v2() -> None:
    assert NodeCgroups("/", HYBRID).container_cgroup_settings() == {}
    files = NodeCgroups("/", "33 20 0:29 / /sys/fs/cgroup rw - cgroup2 cgroup2 rw").container_cgroup_settings()
    message = container_config_to_proto(ContainerConfig("main", 0, "i", "i"), files)
    assert message.linux.resources.unified == {"memory.oom.group": "1"}


def test_best_effort_pods_get_what_the_others_leave(tmp_path: Path) -> None:
    limits = PodCgroupLimits(2, 0, 0)
    one = NodeCgroups("/node", HYBRID.replace("/sys/fs/cgroup", str(tmp_path)))
    one.ensure_pod_cgroup("u", "BestEffort", limits)
    one.ensure_pod_cgroup("v", "Burstable", limits)
    one.update_qos_weights(1500)
    folder = tmp_path / "cpu,cpuacct/node/kubepods"
    assert (folder / "besteffort/cpu.shares").read_text() == "2"
    assert (folder / "burstable/cpu.shares").read_text() == "1536"
    two = NodeCgroups("/node", f"33 20 0:29 / {tmp_path}/two rw - cgroup2 cgroup2 rw")
    two.update_qos_weights(1000)
    two.ensure_pod_cgroup("u", "BestEffort", limits)
    two.update_qos_weights(1000)
    assert (tmp_path / "two/node/kubepods/besteffort/cpu.weight").read_text() == "1"


@pytest.mark.root
@needs_root
def test_leftover_processes_in_a_pod_cgroup_are_killed() -> None:
    """A busy machine can leave a `crun create` process behind in a child of the pod's cgroup."""
    root = f"/argosy-kill-test-{os.getpid()}"
    groups = NodeCgroups(root)
    groups.ensure_pod_cgroup("u", "BestEffort", PodCgroupLimits(2, 0, 0))
    left = subprocess.Popen(["sleep", "600"])
    try:
        for folder in groups.pod_cgroup_dirs("u"):
            os.makedirs(f"{folder}/left", exist_ok=True)
            (Path(folder) / "left/cgroup.procs").write_text(str(left.pid))
        with contextlib.suppress(OSError):
            groups.remove("u")
        assert left.wait(10) == -9
        groups.remove("u")
        assert groups.pod_uids() == []
    finally:
        left.kill()
        remove_cgroups(root.strip("/"))


@pytest.mark.parametrize(
    ("kind", "file"), [("cgroup cgroup rw,hugetlb", "limit_in_bytes"), ("cgroup2 cgroup2 rw", "max")]
)
def test_a_pods_huge_pages_are_limited(tmp_path: Path, kind: str, file: str) -> None:
    limit = tmp_path / "kubepods" / "podu" / f"hugetlb.2MB.{file}"
    limit.parent.mkdir(parents=True)
    limit.touch()
    NodeCgroups("/", f"1 1 0:1 / {tmp_path} rw - {kind}").ensure_pod_cgroup(
        "u", "Guaranteed", PodCgroupLimits(2, 0, 0, (("2MB", 4096),))
    )
    assert limit.read_text() == "4096"
