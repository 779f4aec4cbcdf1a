"""Test the supervisor from outside: status, logs, restarts with backoff, and an orderly stop and start."""

import json
import os
import re
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from argosy._base.processes import read_start_ticks
from argosy._base.well_known import SAFE_PATH_ENV
from argosy.deploy.lifecycle import launch
from argosy.deploy.spec.cluster import require_config
from argosy.deploy.spec.layout import Layout
from argosy.testing import Cluster, run
from tests.e2e import host, lan
from tests.e2e.commands import run_in_sequence
from tests.e2e.pods.test_images import build_sleeping_pod
from tests.e2e.stream import WriteStream


@pytest.fixture(scope="module")
def configuration(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Write the configuration file that the cluster starts from."""
    folder = tmp_path_factory.mktemp("configuration")
    (folder / "manifests").mkdir()
    (folder / "manifests" / "first.yaml").write_text(
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: one, namespace: later}, data: {a: '1'}}"
    )
    (folder / "manifests" / "second.yaml").write_text("{apiVersion: v1, kind: Namespace, metadata: {name: later}}")
    node = {"labels": {"tier": "front", "node-role.kubernetes.io/edge": ""}}
    given = {"apiVersion": "argosy.dev/v1", "kind": "Cluster", "nodes": [node], "stores": 1, "uplink": False}
    file = folder / "cluster.yaml"
    file.write_text(yaml.safe_dump({**given, "manifests": [str(folder / "manifests")]}))
    return file


@pytest.fixture(scope="module")
def small(cluster_kubectl: str, configuration: Path) -> Iterator[Cluster]:
    running = Cluster.start(nodes=1, stores=1, flags=["--config", str(configuration)], kubectl=cluster_kubectl)
    try:
        yield running
    finally:
        running.stop()


def read_status(cluster: Cluster, *before: str) -> tuple[dict, str]:
    """Run the `before` commands, then return `argosy status` as parsed JSON and as a table."""
    *_, found, table = run_in_sequence(cluster, *before, "status -o json", "status")
    return json.loads(found.stdout), table.stdout


def process_status(cluster: Cluster, name: str) -> dict:
    """Return one process's status entry without running the CLI."""
    return next(
        item for item in launch.get_status(Layout(cluster.name), memory=False)["processes"] if item["name"] == name
    )


def test_status_shows_every_process_and_node(small: Cluster) -> None:
    found, table = read_status(small)
    names = {item["name"] for item in found["processes"]}
    control_plane = {
        "supervisor",
        "etcd-1",
        "apiserver-1",
        "controllers-1",
        "scheduler-1",
        "autoscaler-1",
        "metrics-1",
        "dns-1",
    }
    assert names == control_plane | {"node-1", "node-1/agent", "node-1/proxy", "node-1/containerd"}
    for item in found["processes"]:
        assert item["healthy"] and item["state"] == "running" and read_start_ticks(item["pid"]), item
        assert 1 << 20 < item["pss_bytes"] < 1 << 30 and item["cpu_s"] >= 0 and item["up_s"] > 0, item
    (node,) = found["nodes"]
    ip = lan.address(small, "10.77.3.1")
    assert (node["name"], node["state"], node["ip"]) == ("node-1", "Ready", ip)
    for name in names:
        assert re.search(rf"^{name} +\d+ +running +ok +\d+ +\d+\.\d MiB +\d+\.\d % +\d+ s$", table, re.MULTILINE)
    assert re.search(rf"^node-1 +Ready +{re.escape(ip)} ", table, re.MULTILINE)


def test_up_reapplies_an_unchanged_and_a_changed_config_file(small: Cluster, configuration: Path) -> None:
    def seen() -> tuple[str, str, str]:
        labels = small.get("node", "node-1")["metadata"]["labels"]
        return (
            labels["tier"],
            labels["node-role.kubernetes.io/edge"],
            small.get("cm", "one", "-n", "later")["data"]["a"],
        )

    before = small.processes()
    assert seen() == ("front", "", "1")
    said = small.argosy("up", "--config", str(configuration))
    assert "applied" not in said and small.processes() == before
    configuration.write_text(configuration.read_text().replace("tier: front", "tier: back"))
    manifest = configuration.parent / "manifests" / "first.yaml"
    manifest.write_text(manifest.read_text().replace("'1'", "'2'"))
    small.argosy("up", "--config", str(configuration))
    assert seen() == ("back", "", "2") and small.processes() == before
    manifest.write_text(manifest.read_text().replace("'2'", "[]"))
    said = small.argosy("up", check=False)
    assert f"{manifest} line 1: ConfigMap one was rejected: " in said, said
    manifest.unlink()


def test_stop_and_start_preserve_objects_and_restart_pods(small: Cluster) -> None:
    """Pods terminate gracefully and run again, including one that has no controller."""
    small.kubectl("create", "configmap", "kept", "--from-literal=a=b")
    save = "trap 'sleep 1; echo saved >>/data/log; exit' TERM; echo begun >>/data/log; while :; do sleep 0.1; done"
    folder = {"name": "data", "hostPath": {"path": "/var/lib/saver", "type": "DirectoryOrCreate"}}
    # A stopped node is not ready, but its pods must not be evicted for that once it is back.
    brief = [{"key": "node.kubernetes.io/not-ready", "effect": "NoExecute", "tolerationSeconds": 3}]
    pod = build_sleeping_pod(
        "saver", "busybox:1.35", volumes=[folder], terminationGracePeriodSeconds=10, tolerations=brief
    )
    mounts = [{"name": "data", "mountPath": "/data"}]
    pod["spec"]["containers"][0] |= {"command": ["sh", "-c", save], "volumeMounts": mounts}
    small.apply(pod)
    small.wait("pod/saver", "condition=Ready")
    small.eventually(lambda: "begun" in small.exec("saver", "cat", "/data/log"))
    small.argosy("stop")
    assert not launch.is_running(Layout(small.name))
    assert "is not running" in small.argosy("stop")
    small.argosy("start")
    assert small.get("pod", "saver")["status"]["containerStatuses"][0]["restartCount"] == 1
    small.exec("saver", "true")  # `start` must not return on the stale status from before the stop
    assert small.kubectl("get", "configmap", "kept", "-o", "jsonpath={.data.a}") == "b"
    small.wait("pod/saver", "condition=Ready")
    assert small.exec("saver", "cat", "/data/log").split() == ["begun", "saved", "begun"]
    small.kubectl("delete", "pod", "saver", "--grace-period=1")


def test_clusters_lists_what_runs_on_this_machine(small: Cluster) -> None:
    def say(*flags: str) -> str:
        return run(
            [sys.executable, "-m", "argosy.cli", "clusters", *flags], environment=SAFE_PATH_ENV, check=True
        ).stdout

    context = f"argosy-{small.name}"
    listed = {"name": small.name, "state": "running", "nodes": 1, "stores": 1, "context": context}
    assert listed in json.loads(say("-o", "json"))
    assert re.search(rf"^{small.name} +running +1 +1 +{context}$", say(), re.MULTILINE)


def test_status_reports_hung_and_crashed_processes(small: Cluster) -> None:
    server = small.processes()["apiserver-1"].pid
    os.kill(server, signal.SIGSTOP)
    try:
        found, table = read_status(small)
        hanging = next(item for item in found["processes"] if item["name"] == "apiserver-1")
        assert hanging["pid"] == server and not hanging["healthy"]
        assert found["nodes"][0]["state"] == "Unknown"
        assert re.search(r"^apiserver-1 .* unhealthy ", table, re.MULTILINE)
    finally:
        os.kill(server, signal.SIGCONT)
    small.eventually(lambda: process_status(small, "apiserver-1")["healthy"])
    try:
        found, table = read_status(small, "node crash node-1")
        assert found["nodes"][0]["state"] == "Crashed"
        assert not [item for item in found["processes"] if item["name"].startswith("node-1/")]
        down = next(item for item in found["processes"] if item["name"] == "node-1")
        assert not down["pid"] and not down["healthy"]
        assert re.search(r"^node-1 +Crashed ", table, re.MULTILINE)
        assert "node-1 is crashed, and stays down" in small.argosy("start")
    finally:
        small.argosy("node start", "node-1")


@pytest.mark.soak
def test_crash_looping_process_is_restarted_with_backoff(small: Cluster) -> None:
    for times in range(1, 4):
        old = small.kill("dns-1")
        small.eventually(lambda old=old: process_status(small, "dns-1")["pid"] not in (0, old))
        found = process_status(small, "dns-1")
        assert (found["restarts"], found["exit"]) == (times, "signal SIGKILL")
    assert small.argosy("logs", "supervisor").count("ended process=dns-1") == 3


def test_logs(small: Cluster) -> None:
    logs = ("etcd-1", "etcd-1 -n 1", "node-1/containerd", "etcd-7", "../other/etcd-1", "/etc/passwd")
    whole, last, runtime, unknown, *outside = run_in_sequence(small, *(f"logs {name}" for name in logs))
    assert [done.code for done in (whole, last, runtime)] == [0, 0, 0]
    assert "became leader" in whole.stdout
    assert len(last.stdout.splitlines()) <= 2, "of the log and of stray output"
    assert "containerd" in runtime.stdout
    assert "etcd-7 has no log" in unknown.stderr and "etcd-1" in unknown.stderr and "node-1/agent" in unknown.stderr
    assert all("has no log" in done.stderr for done in outside)
    following = subprocess.Popen(
        [sys.executable, "-m", "argosy.cli", "logs", "scheduler-1", "-f", "-n", "0", "--name", small.name],
        stdout=subprocess.PIPE,
        text=True,
    )
    try:
        descriptors = Path(f"/proc/{following.pid}/fd")
        small.eventually(lambda: any(os.path.realpath(each).endswith("-1.log") for each in descriptors.iterdir()))
        small.kill("scheduler-1")
        assert following.stdout is not None
        assert "kube-scheduler" in following.stdout.readline() + following.stdout.readline()
    finally:
        following.kill()
        following.wait()


def test_sigterm_stops_in_order_and_the_last_writes_outlive_a_reboot(small: Cluster) -> None:
    before = small.processes()
    with WriteStream(small, "last", writers=8, pause_s=0.0) as stream:
        stream.wait_for_writes(100)
        os.kill(before["supervisor"].pid, signal.SIGTERM)
        small.eventually(lambda: not any(read_start_ticks(item.pid) for item in before.values()), what="all ended")
    log = Path("/var/log/argosy", small.name, "supervisor.log").read_text().rpartition("stopping")[2]
    ended = re.findall(r"ended process=(\S+) exit=\"?([^\"\n]+)", log)
    order = [name for name, _ in ended]
    beside = {"autoscaler-1", "metrics-1"}
    assert set(order) == beside | {"controllers-1", "scheduler-1", "dns-1", "node-1", "apiserver-1", "etcd-1"}
    assert order[-3:] == ["apiserver-1", "dns-1", "etcd-1"]
    assert {how for name, how in ended if name != "node-1"} == {"code 0"}, ended
    assert "is not running" in small.argosy("status", check=False)
    host.simulate_reboot(small.name)
    port = require_config(Layout(small.name)).port
    with socket.create_server(("127.0.0.1", port)):
        said = small.argosy("up", "--no-uplink", check=False)
    assert f"cannot listen on 127.0.0.1:{port}" in said and "Traceback" not in said, said
    small.argosy("up", "--no-uplink")
    assert not stream.find_lost_writes()
