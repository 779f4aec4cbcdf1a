"""Test that added nodes get their settings, the shared volumes and the images' digests, and that these last.

The tests build on each other.
"""

import json
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from argosy.deploy.images import archive_contents, builtin, oci
from argosy.testing import Cluster

TAG = "registry.invalid/app:1"
CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "10Mi"}}},
}


def build_writers(image: str) -> dict:
    """Return a DaemonSet whose pods each write a file with their node's name to the shared volume."""
    container = {
        "name": "main",
        "image": image,
        "imagePullPolicy": "Never",
        "command": ["sh", "-c", "touch /data/$NODE; exec sleep 100000"],
        "env": [{"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
        "securityContext": {"runAsUser": 1000},
    }
    pod = {
        "terminationGracePeriodSeconds": 0,
        "tolerations": [{"key": "team", "operator": "Exists"}],
        "containers": [container],
        "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    }
    labels = {"app": "writer"}
    spec = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    return {"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "writer"}, "spec": spec}


def await_files(cluster: Cluster, *names: str) -> None:
    """Wait until the pod on every node sees exactly these files."""

    def are_seen() -> bool:
        nodes = {node["metadata"]["name"] for node in cluster.get("nodes")["items"]}
        # The pod of a removed node stays until it is garbage-collected.
        pods = [
            pod["metadata"]["name"] for pod in cluster.get("pods")["items"] if pod["spec"].get("nodeName") in nodes
        ]
        seen = [tuple(cluster.kubectl_result("exec", pod, "--", "ls", "/data").stdout.split()) for pod in pods]
        return seen == [names] * len(nodes)

    cluster.eventually(are_seen)


@pytest.fixture(scope="module")
def own(cluster_kubectl: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """Yield a cluster whose pods run a loaded image by its digest, and write to a shared volume."""
    archive = tmp_path_factory.mktemp("added") / "image.tar"
    (busybox,) = (image for image in builtin.build_images() if builtin.BUSYBOX_IMAGE_NAMES[0] in image.names)
    archive.write_bytes(oci.build_archive([replace(busybox, names=[TAG])]))
    digest = archive_contents.select_images(str(archive))[0].build.target["digest"]
    cluster = Cluster.start(nodes=1, stores=1, kubectl=cluster_kubectl)
    try:
        cluster.load_image(archive)
        cluster.apply(CLAIM, build_writers(f"{TAG}@{digest}"))
        await_files(cluster, "node-1")
        yield cluster
    finally:
        cluster.stop()


def test_an_added_node_has_its_settings_the_volume_and_the_image(own: Cluster, tmp_path_factory) -> None:
    mounted = tmp_path_factory.mktemp("mounted")
    (mounted / "note").write_text("hello")
    labels = {"team": "a", "node-role.kubernetes.io/worker": ""}
    own.add_node("late", labels=labels, taints=["team=a:NoSchedule"], mounts=[f"{mounted}:/mnt/in:ro"])
    node = own.get("node", "late")
    assert labels.items() <= node["metadata"]["labels"].items()
    assert node["spec"]["taints"] == [{"key": "team", "value": "a", "effect": "NoSchedule"}]
    said = own.argosy("node exec", "late", "--", "sh", "-c", "cat /mnt/in/note; touch /mnt/in/new", check=False)
    assert said.startswith("hello") and "Read-only file system" in said
    await_files(own, "late", "node-1")
    for each in json.loads(own.argosy("image list", "-o", "json"))["nodes"]:
        (image,) = (image for image in each["images"] if TAG in image["names"])
        assert (image["digests"], len(image["loaded_digests"])) == ([], 1)


def test_the_volume_outlives_the_node_that_made_it(own: Cluster) -> None:
    own.argosy("node remove", "node-1")
    await_files(own, "late", "node-1")


def test_a_backup_and_a_template_have_the_volume(own: Cluster, tmp_path: Path) -> None:
    own.argosy("backup", tmp_path / "backup")
    own.argosy("template save", own.name, timeout_s=180.0)  # This also restarts the cluster.
    try:
        await_files(own, "late", "node-1")
        own.argosy("stop")
        for command in (("restore", tmp_path / "backup"), ("up", "--template", own.name)):
            (directory := tmp_path / command[0]).mkdir()
            copy = Cluster(f"{own.name}-2", directory / "kubeconfig", own.kubectl_binary)
            try:
                copy.argosy(*command, timeout_s=180.0)
                await_files(copy, "late", "node-1")
            finally:
                copy.stop()
            assert not copy.state.exists()
    finally:
        subprocess.run([sys.executable, "-m", "argosy.cli", "template", "remove", own.name], check=True)


def test_a_lost_volume_is_noticed_and_any_node_reclaims_one(own: Cluster) -> None:
    own.argosy("stop")
    (volume,) = (own.state / "shared-volumes").iterdir()
    shutil.rmtree(volume)
    assert f"{volume} is missing" in own.argosy("start", check=False)
    own.argosy("start", "--accept-loss", volume, timeout_s=180.0)
    await_files(own, "late")
    own.delete("daemonset/writer")
    own.delete("pvc/data")
    own.eventually(lambda: not own.get("pv")["items"])
    assert not volume.exists()
