"""Scenarios that run inside a real node. Each is one test of `test_agent_containerd.py`, which selects it by name."""

import asyncio
import base64
import contextlib
import ctypes
import json
import os
import shutil
import signal
import subprocess

from argosy._kube.objects import meta
from argosy.deploy.nodes import containerd
from argosy.node_agent import agent
from argosy.node_agent.machine import files
from argosy.node_agent.machine.facts import boot_id
from argosy.node_agent.runtime.shims import ContainerdShims
from tests.unit.node_agent import log_collector
from tests.unit.node_agent.node_world import make_pod
from tests.unit.node_agent.real_node import ROOT, RealWorld, run

IMAGE = "busybox:1.35"
SLEEPER = {"name": "main", "image": IMAGE, "command": ["sleep", "1000"]}
HTTPD_COMMAND = "mkdir -p /tmp/w && echo fine > /tmp/w/ok && exec httpd -f -p 8080 -h /tmp/w"


async def whole_pod(world: RealWorld) -> None:
    """Check a pod's environment, volumes, probes, hosts file, logs and clean deletion."""

    def put(resource: str, kind: str, name: str, **content: object) -> None:
        world.api.put(resource, {"kind": kind, "metadata": {"name": name, "namespace": "default"}, **content})

    put("configmaps", "ConfigMap", "cfg", data={"a.txt": "one", "b": "two"})
    put("secrets", "Secret", "key", data={"k": base64.b64encode(b"hidden").decode()})
    ports = [{"name": "https", "port": 443}]
    put("services", "Service", "kubernetes", spec={"clusterIP": "10.96.0.1", "ports": ports})
    main = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", f"echo started $(GREETING); trap 'echo bye; exit 0' TERM; ({HTTPD_COMMAND}) & wait"],
        "env": [
            {"name": "GREETING", "value": "hello"},
            {"name": "POD_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}},
            {"name": "B", "valueFrom": {"configMapKeyRef": {"name": "cfg", "key": "b"}}},
            {"name": "K", "valueFrom": {"secretKeyRef": {"name": "key", "key": "k"}}},
            {"name": "MEM", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory", "divisor": "1Mi"}}},
        ],
        "resources": {"limits": {"memory": "64Mi", "cpu": "500m"}, "requests": {"memory": "64Mi", "cpu": "500m"}},
        "readinessProbe": {"httpGet": {"path": "/ok", "port": "web"}, "periodSeconds": 1},
        "livenessProbe": {"exec": {"command": ["test", "!", "-e", "/tmp/sick"]}, "periodSeconds": 1,
                          "failureThreshold": 1},
        "ports": [{"name": "web", "containerPort": 8080}],
        "volumeMounts": [
            {"name": "cfg", "mountPath": "/cfg"},
            {"name": "cfg", "mountPath": "/one-file", "subPath": "a.txt"},
            {"name": "key", "mountPath": "/key"},
            {"name": "scratch", "mountPath": "/scratch"},
            {"name": "memory", "mountPath": "/memory"},
            {"name": "info", "mountPath": "/info"},
        ],
        "lifecycle": {"postStart": {"exec": {"command": ["sh", "-c", "echo post > /tmp/post"]}}},
    }  # fmt: skip
    pod = make_pod(
        containers=[main],
        volumes=[
            {"name": "cfg", "configMap": {"name": "cfg"}},
            {"name": "key", "secret": {"secretName": "key", "defaultMode": 0o400}},
            {"name": "scratch", "emptyDir": {}},
            {"name": "memory", "emptyDir": {"medium": "Memory", "sizeLimit": "1Mi"}},
            {
                "name": "info",
                "downwardAPI": {"items": [{"path": "name", "fieldRef": {"fieldPath": "metadata.name"}}]},
            },
        ],
        hostAliases=[{"ip": "192.0.2.7", "hostnames": ["alias"]}],
        subdomain="sub",
        terminationGracePeriodSeconds=10,
    )
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    ip = world.status("default/web")["podIP"]
    assert ip.startswith("10.244.1.")
    shown = await world.sh("default/web", "echo $GREETING $POD_IP $B $K $MEM $KUBERNETES_SERVICE_HOST; cat /tmp/post")
    assert shown == f"hello {ip} two hidden 64 10.96.0.1\npost", shown
    assert await world.sh("default/web", "cat /cfg/a.txt /one-file /key/k /info/name") == "oneonehiddenweb"
    assert await world.sh("default/web", "stat -L -c %a /key/k; touch /scratch/x /memory/x && echo ok") == "400\nok"
    assert "read-only" in (await world.sh("default/web", "touch /cfg/new")).lower()
    hosts = await world.sh("default/web", "cat /etc/hosts; hostname")
    assert f"{ip}\tweb.sub.default.svc.cluster.local\tweb" in hosts and "192.0.2.7\talias" in hosts
    assert hosts.endswith("\nweb")
    uid = meta.uid(pod) or meta.uid(world.pod("default/web") or {})
    assert world.agent is not None
    parent = "/sys/fs/cgroup/memory" + world.agent.machine.cgroups.pod_cgroup_path(uid, "Guaranteed")
    if os.path.isdir("/sys/fs/cgroup/memory"):
        with open(f"{parent}/memory.limit_in_bytes", encoding="ascii") as file:
            assert file.read().strip() == str(64 << 20)
    world.api.change("configmaps", "default/cfg", {"data": {"a.txt": "changed"}})
    for _ in range(200):
        if await world.sh("default/web", "cat /cfg/a.txt") == "changed":
            break
        await asyncio.sleep(0.05)
    assert await world.sh("default/web", "cat /cfg/a.txt") == "changed"
    log = f"/var/log/pods/default_web_{uid}/main/0.log"
    with open(log, encoding="utf-8") as file:
        assert " stdout F started hello" in file.read()
    await world.sh("default/web", "rm /tmp/w/ok")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "False")
    await world.sh("default/web", "echo fine > /tmp/w/ok")
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True")
    await world.sh("default/web", "touch /tmp/sick")
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")
    assert "Container main failed liveness probe, will be restarted" in world.events("Killing")
    await world.delete("web")
    await world.wait_until(lambda: world.pod("default/web") is None)
    assert not os.path.exists(f"{ROOT}/pods/{uid}") and os.path.exists(log), "collectors may not have read it yet"
    assert not os.path.exists(parent)
    assert await world.cri.list_sandboxes() == []


async def agent_restart(world: RealWorld) -> None:
    """Check that killing the kubelet and containerd affects no container, and that pods deleted meanwhile stop."""
    for name in ("stays", "goes"):
        world.api.put("pods", make_pod(name, containers=[SLEEPER], terminationGracePeriodSeconds=1))
    await world.wait_for_ready("default/stays")
    await world.wait_for_ready("default/goes")
    before = world.container("default/stays")
    await world.stop()
    world.api.remove("pods", "default/goes")
    assert world.containerd is not None
    world.containerd.kill()
    world.containerd.wait()
    world.start_containerd()
    await world.wait_for_runtime()
    world.start()

    async def one_left() -> bool:
        sandboxes = await world.cri.list_sandboxes()
        return [item.name for item in sandboxes] == ["stays"]

    for _ in range(400):
        if await one_left():
            break
        await asyncio.sleep(0.05)
    assert await one_left()
    await asyncio.sleep(0.5)
    assert world.container("default/stays") == before
    assert world.condition("default/stays", "Ready") == "True"


async def node_crash(world: RealWorld) -> None:
    """Check that after a reboot the pod restarts in a new sandbox and only its current IP is allocated."""
    world.api.put("pods", make_pod(containers=[SLEEPER]))
    await world.wait_for_ready("default/web")
    await world.stop()
    with open(f"{ROOT}/boot-id", "w", encoding="utf-8") as file:
        file.write("another boot")
    world.start()
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1)
    await world.wait_for_ready("default/web")
    with open(f"{ROOT}/boot-id", encoding="utf-8") as file:
        assert file.read() == boot_id()
    assert [name for name in os.listdir("/run/cni/networks/argosy") if name[0].isdigit()] == [
        world.status("default/web")["podIP"]
    ]


async def bandwidth(world: RealWorld) -> None:
    """Check that bandwidth annotations create qdiscs on the node, which are removed with the pod."""

    def rates() -> list[int]:
        queues = json.loads(subprocess.run(["tc", "-json", "qdisc"], capture_output=True, check=True).stdout)
        return sorted(queue["options"]["rate"] * 8 for queue in queues if queue["kind"] == "tbf")

    pod = make_pod(containers=[SLEEPER], terminationGracePeriodSeconds=0)
    pod["metadata"]["annotations"] = {"kubernetes.io/ingress-bandwidth": "8M", "kubernetes.io/egress-bandwidth": "4M"}
    world.api.put("pods", pod)
    await world.wait_for_ready("default/web")
    assert rates() == [4_000_000, 8_000_000]
    await world.delete("web")
    await world.wait_until(lambda: not rates())


async def limits(world: RealWorld) -> None:
    """Check the status of containers that are OOM-killed, write a termination message, or cannot start."""
    eater = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", "tail /dev/zero"],
        "resources": {"limits": {"memory": "24Mi"}},
    }
    teller = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", "echo it broke > /dev/termination-log; exit 5"],
    }
    missing = {"name": "main", "image": IMAGE, "command": ["/no/such/program"]}
    for name, container in (("eater", eater), ("teller", teller), ("missing", missing)):
        world.api.put("pods", make_pod(name, containers=[container], restartPolicy="Never"))
    for name in ("eater", "teller", "missing"):
        await world.wait_until(lambda name=name: world.status(f"default/{name}").get("phase") == "Failed")
    assert world.container("default/eater")["state"]["terminated"]["reason"] == "OOMKilled"
    ended = world.container("default/teller")["state"]["terminated"]
    assert (ended["exitCode"], ended["reason"], ended["message"]) == (5, "Error", "it broke\n")
    assert world.container("default/missing")["state"]["terminated"]["reason"] in ("StartError", "ContainerCannotRun")


async def pod_limits(world: RealWorld) -> None:
    """Check that a container without limits, and its memory volume, inherit the pod-level limits."""
    volumes = [{"name": "memory", "emptyDir": {"medium": "Memory"}}]
    mounted = {**SLEEPER, "volumeMounts": [{"name": "memory", "mountPath": "/memory"}]}
    limits = {"limits": {"memory": "64Mi", "cpu": "500m"}}
    world.api.put("pods", make_pod(containers=[mounted], volumes=volumes, resources=limits))
    await world.wait_for_ready("default/web")
    group = "cat /sys/fs/cgroup/memory/memory.limit_in_bytes 2>/dev/null || cat /sys/fs/cgroup/memory.max"
    assert await world.sh("default/web", group) == str(64 << 20)
    assert (await world.sh("default/web", "df -m /memory | tail -1")).split()[1] == "64"


async def hanging_shim(world: RealWorld) -> None:
    """Check that a pod restarts after its processes are killed while its shim hangs."""
    world.api.put("pods", make_pod(containers=[SLEEPER]))
    await world.wait_for_ready("default/web")
    assert world.agent is not None
    groups, uid = world.agent.machine.cgroups, meta.uid(world.pod("default/web") or {})
    with open(f"{groups.pod_cgroup_dirs(uid)[0]}/cgroup.procs", encoding="ascii") as file:  # type: ignore[attr-defined]
        assert file.read() == "", "containers have groups of their own"
    shims = [int(name) for name in os.listdir("/proc") if name.isdigit() and _comm(name) == "containerd-shim"]
    for pid in shims:
        os.kill(pid, signal.SIGSTOP)
    assert len(shims) == 1
    groups.kill(uid)
    await world.wait_until(lambda: world.container("default/web")["restartCount"] == 1, limit_s=30)
    await world.wait_for_ready("default/web")


async def lost_state(world: RealWorld) -> None:
    """Check that pods with lost OCI state terminate cleanly and do not affect another pod."""
    script = "trap 'echo bye > /said/$HOSTNAME; exit' TERM; sleep 1000 & wait"
    polite = {**SLEEPER, "command": ["sh", "-c", script], "volumeMounts": [{"name": "said", "mountPath": "/said"}]}
    said = {"name": "said", "hostPath": {"path": "/run/said", "type": "DirectoryOrCreate"}}
    names = ("sandbox", "container", "shim", "neighbour")
    for name in names:
        world.api.put("pods", make_pod(name, containers=[polite], volumes=[said]))
    for name in names:
        await world.wait_for_ready(f"default/{name}")
    sandboxes = {item.name: item.id for item in await world.cri.list_sandboxes()}
    containers = {name: world.container(f"default/{name}")["containerID"].rpartition("//")[2] for name in names}
    shims, states = ContainerdShims(containerd.SOCKET_PATH), "/run/containerd/runc/k8s.io"
    # If the shim saw the sandbox exit, containerd would delete the state too, and the slower deletion would fail.
    shim_pid = shims.shim_pid(sandboxes["sandbox"])
    assert shim_pid
    os.kill(shim_pid, signal.SIGSTOP)
    run(containerd.default_oci_runtime(), "--root", states, "delete", "--force", sandboxes["sandbox"])
    os.kill(shim_pid, signal.SIGCONT)
    for lost in (containers["container"], containers["shim"], sandboxes["shim"]):
        shutil.rmtree(f"{states}/{lost}")
    shims.kill([sandboxes["shim"]], "a test")
    for name in names[:-1]:
        await world.delete(name)
    await world.wait_until(lambda: not any(world.pod(f"default/{name}") for name in names[:-1]), limit_s=60)
    assert os.path.exists("/run/said/container")
    await world.wait_until(lambda: [shim.sandbox_id for shim in shims.list_running()] == [sandboxes["neighbour"]])
    alive = [_comm(pid) for pid in os.listdir("/proc") if pid.isdigit() and os.path.exists(f"/proc/{pid}/exe")]
    assert (alive.count("pause"), alive.count("sleep")) == (1, 1)
    # containerd removes a bundle only after its shim has exited.
    bundles = "/run/containerd/io.containerd.runtime.v2.task/k8s.io"
    await world.wait_until(lambda: set(os.listdir(bundles)) == {sandboxes["neighbour"], containers["neighbour"]})
    assert world.container("default/neighbour")["restartCount"] == 0


def _comm(pid: str) -> str:
    with contextlib.suppress(OSError), open(f"/proc/{pid}/comm", encoding="utf-8") as file:
        return file.read().strip()
    return ""


async def hanging_volume(world: RealWorld) -> None:
    """Check that a hostPath on an unresponsive file system, simulated with FUSE, blocks only its own pod."""
    os.makedirs("/run/away")
    device = os.open("/dev/fuse", os.O_RDWR)
    options = f"fd={device},rootmode=40000,user_id=0,group_id=0,allow_other"
    assert ctypes.CDLL(None).mount(b"away", b"/run/away", b"fuse", 0, options.encode()) == 0
    away = {"name": "away", "hostPath": {"path": "/run/away/data", "type": "Directory"}}
    mounting = {**SLEEPER, "volumeMounts": [{"name": "away", "mountPath": "/away"}]}
    world.api.put("pods", make_pod("stuck", containers=[mounting], volumes=[away]))
    await asyncio.sleep(1)
    world.api.put("pods", make_pod(containers=[SLEEPER]))
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=8)
    await world.wait_until(lambda: world.events("FailedMount"), limit_s=30)
    assert "the file system is not responding: '/run/away/data'" in world.events("FailedMount")[0]
    await world.delete("stuck", grace_s=0)
    await world.wait_until(lambda: world.pod("default/stuck") is None, limit_s=10)
    os.close(device)


async def unpacking(world: RealWorld) -> None:
    """Check that the kubelet detects containerd unpacking layers, which can take as long as the download."""
    assert not await world.cri._is_unpacking()
    ctr = ("ctr", "--address", containerd.SOCKET_PATH, "-n", "k8s.io", "snapshots", "prepare")
    run(*ctr, "extract-123-abc sha256:1")
    assert await world.cri._is_unpacking()


async def cut_off(world: RealWorld) -> None:
    """Check that interrupting pod creation, the kubelet or containerd neither leaks IPs nor frees them early.
    No pod may remain, even if a stray process was left in its cgroup.
    """
    folder = "/run/cni/networks/argosy"
    port = {"containerPort": 80, "hostPort": 8081}

    def leases() -> list[str]:
        return sorted(name for name in os.listdir(folder) if name[0].isdigit()) if os.path.isdir(folder) else []

    def put(name: str, **more: object) -> None:
        container = {**SLEEPER, "command": ["sh", "-c", "trap exit TERM; sleep 1000 & wait"], **more}
        world.api.put("pods", make_pod(name, containers=[container]))

    async def addresses(*names: str) -> list[str]:
        for name in names:
            await world.wait_for_ready(f"default/{name}")
        return sorted(world.status(f"default/{name}")["podIP"] for name in names)

    put("first", ports=[port])
    await world.wait_until(leases)
    assert world.agent is not None and world.containerd is not None
    world.agent.machine.boot_tracker.record_boot()
    await world.stop()
    world.start()
    put("second")
    await world.wait_until(lambda: len(leases()) == 2)
    world.containerd.kill()
    world.containerd.wait()
    world.start_containerd()
    await world.wait_for_runtime()
    assert await addresses("first", "second") == leases()

    for number in range(8):
        put(f"brief-{number}")
        await asyncio.sleep(0.05 * number)
        await world.delete(f"brief-{number}")
    group = world.agent.machine.cgroups
    uid = meta.uid(world.pod("default/first") or {})
    left = await asyncio.create_subprocess_exec("sleep", "1000")
    for path in group.pod_cgroup_dirs(uid):  # type: ignore[attr-defined]
        os.makedirs(f"{path}/left", exist_ok=True)
        with contextlib.suppress(OSError), open(f"{path}/left/cgroup.procs", "w", encoding="ascii") as file:
            file.write(str(left.pid))  # a cpuset without CPUs accepts no process
    await world.delete("first")
    await world.wait_until(lambda: [meta.name(pod) for pod in world.api.all("pods")] == ["second"])
    assert await left.wait() == -9
    assert await addresses("second") == leases()
    assert group.pod_uids() == [meta.uid(world.pod("default/second") or {})]


async def collected_logs(world: RealWorld) -> None:
    """Check that a collector pod that sees only the node's /var/log misses no line across log rotations."""
    await world.stop()
    agent.HOUSEKEEPING_INTERVAL_S, files.LOG_RETENTION_SWEEPS = 1.0, 2
    world.start(container_log_max_bytes=1000, container_log_max_files=3)
    write = "i=0; while [ $i -lt 2000 ]; do i=$((i+1)); echo line $i; [ $((i%50)) = 0 ] && sleep .1; done; sleep 1000"
    paths = {"usr": "/usr", "lib": "/usr/lib", "lib64": "/usr/lib64", "logs": "/var/log"}
    mounts = [{"name": name, "mountPath": f"/{name}", "readOnly": True} for name in ("usr", "lib", "lib64")]
    collector = {
        "name": "main",
        "image": IMAGE,
        "command": ["/usr/bin/python3", "-S", "/collector.py", "writer", "2000"],
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "volumeMounts": [
            *mounts,
            {"name": "logs", "mountPath": "/var/log", "readOnly": True},
            {"name": "script", "mountPath": "/collector.py"},
        ],
    }
    volumes = [{"name": name, "hostPath": {"path": path}} for name, path in paths.items()]
    volumes.append({"name": "script", "hostPath": {"path": log_collector.__file__, "type": "File"}})
    world.api.put("pods", make_pod("reader", containers=[collector], volumes=volumes, restartPolicy="Never"))
    # Otherwise the first lines may be rotated away before the collector starts.
    await world.wait_until(lambda: world.status("default/reader").get("phase") in ("Running", "Failed"))
    world.api.put("pods", make_pod("writer", containers=[{**SLEEPER, "command": ["sh", "-c", write]}]))
    await world.wait_until(lambda: world.status("default/reader").get("phase") in ("Succeeded", "Failed"))
    assert world.status("default/reader")["phase"] == "Succeeded", world.container("default/reader")
    uid = meta.uid(world.pod("default/writer") or {})
    # The last rotation may still be under way, and then there are fewer or more files than the limit.
    await world.wait_until(lambda: len(os.listdir(f"/var/log/pods/default_writer_{uid}/main")) == 3)
    await world.delete("writer", 0)
    await world.wait_until(lambda: not any(name.startswith("writer") for name in os.listdir("/var/log/containers")))
