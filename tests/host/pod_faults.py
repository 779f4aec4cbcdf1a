"""Checks the pod faults that use cgroups, which the other tests see only on cgroup v1."""

from __future__ import annotations

from tests.host.clusters import Cluster, pod

MIB = 1 << 20


def assert_cgroup_faults_take_effect(cluster: Cluster) -> None:
    vm = cluster.vm
    cluster.apply(pod("target", resources={"limits": {"memory": "128Mi", "cpu": "200m"}}))
    cluster.wait_ready("target")
    container = cluster.field("pod target", ".status.containerStatuses[0].containerID").rpartition("/")[2]
    group = vm.run(f"find /sys/fs/cgroup -type d -name {container}")
    assert vm.run(f"cat {group}/memory.max {group}/cpu.max").split() == [str(128 * MIB), "20000", "100000"]
    throttled = f"awk '/nr_throttled/ {{print $2}}' {group}/cpu.stat"
    effects = {
        "pause": f"grep 'frozen 1' {group}/cgroup.events",
        "memory-stress --size 64Mi": f"test $(cat {group}/memory.current) -ge {64 * MIB}",
        "cpu-stress": f"before=$({throttled}); sleep 2; test $({throttled}) -gt $((before + 5))",
    }
    for fault, is_in_effect in effects.items():
        vm.run(f"argosy chaos pod {fault} target")
        vm.wait_for(is_in_effect)
        vm.run("argosy chaos heal")
        vm.wait_for(f"! (set -e; {is_in_effect})")
    vm.run("kubectl delete pod target --now")
