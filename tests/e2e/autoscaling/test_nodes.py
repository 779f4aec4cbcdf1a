"""Test that the node autoscaler adds real nodes for pending pods and removes unneeded ones.
The tests use their own cluster, the one from docs/kubernetes/autoscaling.md: one node and an initially empty
group. A second group has nodes with more CPUs and less memory.
"""

import json
import os
import re
import shlex
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest
import yaml

from argosy._kube.objects import meta
from argosy.testing import Cluster
from tests.root import ROOT

NAMESPACE = "default"
DOCS = ROOT / "docs/kubernetes/autoscaling.md"
WIDE_NODE_GROUP = "wide=0:1,cpus=2,memory=512Mi,labels=pool=wide,taints=pool=wide:NoSchedule"
FLAGS = [
    *("--node-cpus", "1", "--node-memory", "1Gi", "--node-group", WIDE_NODE_GROUP),
    *("--flag", "autoscaler:--node-delete-delay-after-taint=1"),
    *("--flag", "controllers:--pod-gc-period=2"),
]


def read_documented_flags() -> list[str]:
    """Return the flags of the documented `argosy up` command that uses short intervals."""
    text = DOCS.read_text(encoding="utf-8").replace("\\\n", " ")
    return shlex.split(re.findall(r"^ {4}argosy up --nodes 1 (.*--scan-interval.*)", text, re.MULTILINE)[0])


KIND = """
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
networking: {podSubnet: 10.10.0.0/16, serviceSubnet: 10.11.0.0/16}
nodes:
- role: control-plane
  image: kindest/node:v1.33.1
  kubeadmConfigPatches:
  - |
    kind: InitConfiguration
    nodeRegistration:
      kubeletExtraArgs:
        node-labels: "ingress-ready=true"
  extraMounts:
  - {hostPath: FOLDER/shared, containerPath: /shared}
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("kind")


@pytest.fixture(scope="module")
def small(cluster_kubectl: str, folder: Path) -> Iterator[Cluster]:
    if os.geteuid() != 0:
        pytest.skip("a real cluster needs root")
    file = folder / "kind.yaml"
    file.write_text(KIND.replace("FOLDER", str(folder)))
    flags = ["--config", str(file), *read_documented_flags(), *FLAGS]
    running = Cluster.start(nodes=1, stores=1, flags=flags, kubectl=cluster_kubectl)
    try:
        yield running
    finally:
        running.stop()


def test_kind_config_file_is_applied_to_the_cluster(small: Cluster, folder: Path) -> None:
    (node,) = (item for item in small.get("nodes")["items"] if "ingress-ready" in item["metadata"]["labels"])
    assert node["metadata"]["name"] == f"{small.name}-control-plane"
    assert "node-role.kubernetes.io/control-plane" in node["metadata"]["labels"] and "taints" not in node["spec"]
    assert node["spec"]["podCIDR"].startswith("10.10.")
    assert small.get("service", "kubernetes")["spec"]["clusterIP"] == "10.11.0.1"
    (folder / "shared" / "word").write_text("from the machine")
    volume = {"name": "shared", "hostPath": {"path": "/shared"}}
    command = ["sh", "-c", "cat /shared/word && nslookup kubernetes.default.svc.cluster.local && touch /shared/back"]
    container = {"name": "c", "image": "busybox:1.35", "command": command}
    container["volumeMounts"] = [{"name": "shared", "mountPath": "/shared"}]
    spec = {"restartPolicy": "Never", "containers": [container], "volumes": [volume]}
    small.apply(
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "reader", "namespace": NAMESPACE}, "spec": spec}
    )
    small.wait("pod/reader", "jsonpath={.status.phase}=Succeeded")
    assert "from the machine" in small.kubectl("logs", "reader")
    assert (folder / "shared" / "back").exists()
    small.delete("pod", "reader", "--now")


def build_workload_spec(name: str, *pools: str, **requests: str) -> dict:
    """Build a Deployment or DaemonSet spec for pods that have an emptyDir volume and run in the given pools."""
    container = {
        "name": "app", "image": "busybox:1.35", "command": ["sleep", "100000"],
        "resources": {"requests": requests},
    }  # fmt: skip
    terms = [{"matchExpressions": [{"key": "pool", "operator": "In", "values": list(pools)}]}]
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    spec = {
        "terminationGracePeriodSeconds": 1,
        "affinity": {"nodeAffinity": required},
        "tolerations": [{"key": "pool", "operator": "Exists"}],
        "containers": [container],
        "volumes": [{"name": "scratch", "emptyDir": {}}],
    }
    labels = {"app": name}
    return {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}


def deployment(replicas: int, name: str = "web", pools: Sequence[str] = ("small",), **requests: str) -> dict:
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": {"replicas": replicas, **build_workload_spec(name, *pools, **(requests or {"cpu": "600m"}))},
    }


def list_group_nodes(cluster: Cluster, group: str = "small") -> list[str]:
    """Return the sorted names of the nodes in a node group."""
    found = cluster.get("nodes", "-l", f"argosy.dev/node-group={group}")["items"]
    return sorted(item["metadata"]["name"] for item in found)


def list_event_messages(cluster: Cluster, reason: str) -> list[str]:
    found = cluster.get("events", "-A", f"--field-selector=reason={reason}")["items"]
    return [item["message"] for item in found]


def nodes_reported_removed(cluster: Cluster) -> set[str]:
    """Return the nodes whose Events say that the autoscaler removed them."""
    found = cluster.get("events", "-A", "--field-selector=reason=ScaleDown")["items"]
    said = "node removed by cluster autoscaler"
    return {item["involvedObject"]["name"] for item in found if item["message"] == said}


def nodes_with_ready_pods(cluster: Cluster) -> list[str]:
    """Return the nodes that run Ready pods of the Deployment."""
    found = cluster.get("pods", "-n", NAMESPACE, "-l", "app=web")["items"]
    return sorted(
        pod["spec"]["nodeName"]
        for pod in found
        if any(item["type"] == "Ready" and item["status"] == "True" for item in pod["status"].get("conditions", ()))
    )


def assert_no_node_leftovers(cluster: Cluster) -> bool:
    """Assert that nothing of the group's nodes remains on the machine or in the cluster, and return True."""
    spaces = subprocess.run(["ip", "netns", "list"], capture_output=True, text=True, check=True).stdout
    found = [line for line in spaces.splitlines() if f"argosy-{cluster.name}-node-small" in line]
    found += [str(path) for path in (cluster.state / "nodes").glob("node-small-*")]
    found += [str(path) for path in Path("/sys/fs/cgroup").glob(f"*/argosy/{cluster.name}/node-small-*")]
    found += [str(path) for path in Path("/sys/fs/cgroup").glob(f"argosy/{cluster.name}/node-small-*")]
    found += [name for name in cluster.processes() if name.startswith("node-small-")]
    leases = cluster.get("leases", "-n", "kube-node-lease")["items"]
    found += [
        f"lease {meta.name(item)}: {item['metadata']}" for item in leases if meta.name(item).startswith("node-small-")
    ]
    assert found == []
    return True


def test_pending_pods_trigger_scale_up(small: Cluster) -> None:
    """The nodes are left running, so that the next test need not wait for new ones."""
    assert list_group_nodes(small) == []
    small.apply(deployment(3))
    small.eventually(lambda: len(list_group_nodes(small)) == 2, what="two nodes, the group's maximum")
    small.eventually(
        lambda: len(nodes_with_ready_pods(small)) == 2 and nodes_with_ready_pods(small) == list_group_nodes(small),
        what="a pod runs on each",
    )
    # Scale-up takes one step or two, because a scan may run between the pods' creations.
    assert min(list_event_messages(small, "TriggeredScaleUp")).startswith("pod triggered scale-up: [{small 0->")
    said = "pod didn't trigger scale-up: 1 max node group size reached, "
    said += "1 node(s) didn't match Pod's node affinity/selector"
    small.eventually(
        lambda: said in list_event_messages(small, "NotTriggerScaleUp"), what="the third pod is told why"
    )
    own = {"key": "pool", "value": "small", "effect": "NoSchedule"}
    node = list_group_nodes(small)[0]
    # The node controller removes the not-ready taint in its next sync.
    small.eventually(lambda: small.get("node", node)["spec"]["taints"], equals=[own])

    status = small.get("configmap", "cluster-autoscaler-status", "-n", "kube-system")["data"]["status"]
    assert "cloudProviderTarget: 2" in status


def unremovable_reasons(cluster: Cluster) -> list[str]:
    """Return the reasons, without pod names, why the autoscaler cannot remove the group's nodes."""
    status = cluster.get("configmap", "cluster-autoscaler-status", "-n", "kube-system")["data"]["status"]
    (group,) = (item for item in yaml.safe_load(status)["nodeGroups"] if item["name"] == "small")
    return [reason.partition(":")[0] for reason in group["scaleDown"].get("unremovable", {}).values()]


def test_scale_down_waits_for_volumes_and_pdbs_then_drains_nodes(small: Cluster) -> None:
    """Local volumes and then a PDB block scale-down; one of two nodes is removed once both allow it.
    Neither a DaemonSet nor killing the supervisor affects the result.
    """
    agents = {
        "apiVersion": "apps/v1",
        "kind": "DaemonSet",
        "metadata": {"name": "agent", "namespace": NAMESPACE},
        "spec": build_workload_spec("agent", "small", cpu="50m"),
    }
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"name": "web", "namespace": NAMESPACE},
        "spec": {"minAvailable": 2, "selector": {"matchLabels": {"app": "web"}}},
    }
    small.apply(agents, budget, deployment(2))
    small.eventually(lambda: len(nodes_with_ready_pods(small)) == 2, what="a node each")
    first = list_group_nodes(small)
    assert nodes_with_ready_pods(small) == first and len(first) == 2
    small.kill("supervisor")
    small.argosy("up", "--no-uplink")
    assert list_group_nodes(small) == first
    assert set(first) <= set(small.processes()), "taken over by the new supervisor"

    # Resize in place, because new pods could fit on one node and leave nothing to drain.
    pods = [meta.name(pod) for pod in small.get("pods", "-n", NAMESPACE, "-l", "app=web")["items"]]
    less = json.dumps({"spec": {"containers": [{"name": "app", "resources": {"requests": {"cpu": "300m"}}}]}})
    for pod in pods:
        small.kubectl("patch", "pod", pod, "-n", NAMESPACE, "--subresource=resize", "-p", less)
    small.eventually(lambda: unremovable_reasons(small), equals=["LocalStorageRequested"] * 2)
    safe = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes=scratch"
    small.kubectl("annotate", "pod", "-n", NAMESPACE, "-l", "app=web", safe)
    small.eventually(lambda: unremovable_reasons(small), equals=["NotEnoughPdb"] * 2)
    assert nodes_with_ready_pods(small) == first
    small.delete("pdb", "web", "-n", NAMESPACE)
    small.eventually(lambda: len(list_group_nodes(small)) == 1, what="one node is drained and goes")
    (kept,) = list_group_nodes(small)
    (gone,) = set(first) - {kept}
    small.eventually(lambda: nodes_with_ready_pods(small), equals=[kept] * 2, what="both pods run on the other")
    said = f"Scale-down: node {gone} removed with drain"
    small.eventually(lambda: said in list_event_messages(small, "ScaleDown"), what="it says so")
    small.kubectl("scale", "deployment/web", "-n", NAMESPACE, "--replicas=0")
    small.eventually(lambda: list_group_nodes(small) == [], what="no node of the group is left")
    small.eventually(lambda: assert_no_node_leftovers(small), what="nothing of the nodes is left")
    small.eventually(lambda: set(first) <= nodes_reported_removed(small), what="each node's end is told")


@pytest.mark.soak
def test_scale_up_picks_the_node_group_with_least_waste(small: Cluster) -> None:
    """Both pods fit either group. The first needs much CPU and little memory, and the second the opposite."""
    pools = ("small", "wide")
    small.apply(deployment(1, "counts", pools, cpu="900m", memory="100Mi"))
    small.eventually(lambda: len(list_group_nodes(small)), equals=1, what="a node with one CPU and much memory")
    small.wait("deployment/counts", "condition=Available", "-n", NAMESPACE)
    assert list_group_nodes(small, "wide") == []
    small.apply(deployment(1, "remembers", pools, cpu="200m", memory="300Mi"))
    small.eventually(lambda: len(list_group_nodes(small, "wide")), equals=1, what="a node with little memory")
    small.wait("deployment/remembers", "condition=Available", "-n", NAMESPACE)
    assert len(list_group_nodes(small)) == 1
