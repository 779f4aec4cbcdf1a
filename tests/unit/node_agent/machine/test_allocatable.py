"""Tests for the limits of the `kubepods` cgroup, with plain directories as the hierarchy."""

import pytest

from argosy.node_agent.hollow.hollow_agent import build_hollow_config
from argosy.node_agent.machine.allocatable import AllocatableEnforcer
from argosy.node_agent.machine.cgroups import NodeCgroups
from argosy.node_agent.node.node_status import Capacity

V1 = ("cgroup cgroup rw,memory,cpu,pids", "total_active_anon", "memory.limit_in_bytes", "cpu.shares", "2048")
V2 = ("cgroup2 cgroup2 rw", "active_anon", "memory.max", "cpu.weight", "79")


@pytest.mark.parametrize(("mount", "key", "limit_file", "cpu_file", "weight"), [V1, V2])
def test_pods_get_what_reservations_and_daemons_leave(tmp_path, mount, key, limit_file, cpu_file, weight) -> None:
    pods = tmp_path / "kubepods"
    pods.mkdir()
    for name in (cpu_file, "pids.max"):
        (pods / name).touch()
    config = build_hollow_config(
        "n", "10.77.3.1", node_cpus=3, node_memory_bytes=1000 << 20, kube_reserved=("cpu=1", "memory=200Mi")
    )
    cgroups = NodeCgroups("/", f"1 1 0:1 / {tmp_path} rw - {mount}")
    enforcer = AllocatableEnforcer(config, Capacity(8, 8 << 30, 1 << 30), cgroups)
    assert (pods / cpu_file).read_text() == weight and int((pods / "pids.max").read_text()) > 0
    for daemons_mib, pods_mib, limit_mib in ((50, 100, 800), (304, 100, 600), (404, 550, 600), (204, 550, 700)):
        (tmp_path / "memory.stat").write_text(f"{key} {(daemons_mib + pods_mib) << 20}")
        (pods / "memory.stat").write_text(f"{key} {pods_mib << 20}")
        enforcer.sync()
        assert int((pods / limit_file).read_text()) == limit_mib << 20


@pytest.mark.parametrize(("used_mib", "available"), [(700, None), (795, 5 << 20)])
def test_pods_that_reach_their_cap_lack_memory_whatever_the_node_has(tmp_path, used_mib, available) -> None:
    pods = tmp_path / "kubepods"
    pods.mkdir()
    (pods / "memory.stat").write_text("inactive_file 0")
    (pods / "memory.current").write_text(str(used_mib << 20))
    cgroups = NodeCgroups("/", f"1 1 0:1 / {tmp_path} rw - cgroup2 cgroup2 rw")
    cgroups.cap_pods_memory(800 << 20)
    assert cgroups.pods_available_bytes() == available
