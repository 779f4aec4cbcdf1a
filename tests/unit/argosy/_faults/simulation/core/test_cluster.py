"""Tests a simulated cluster with the objects of real charts, its recording, and how it reports failures."""

import asyncio
from collections import Counter
from pathlib import Path

import pytest

from argosy._base import logs
from argosy._base.well_known import ZONE_LABEL
from argosy._diagnosis.recording import file, recording_dir
from argosy._diagnosis.recording.history import History
from argosy._faults.simulation.core import virtual
from argosy._faults.simulation.core.cluster import SimulatedCluster
from argosy._faults.simulation.core.failures import SimulationError
from argosy._faults.simulation.core.settings import ClusterSettings, Hooks, PodBehavior
from argosy._faults.simulation.scenario import NodeGroup
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._servers.lookup.resource_names import NODES, PERSISTENT_VOLUMES, PODS
from tests.support.scene import scene, virtual_time
from tests.unit.argosy._faults.simulation.core.manifests import build_object, build_template, build_workload, create


def build_chart() -> list[JsonObject]:
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claims = [
        {"metadata": {"name": "data"}, "spec": claim},
        {"metadata": {"name": "logs"}, "spec": {**claim, "storageClassName": "gp3"}},
    ]
    apart = {"topologyKey": ZONE_LABEL, "labelSelector": {"matchLabels": {"app": "web"}}}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
    web = build_template("web", affinity=affinity, priorityClassName="high", serviceAccountName="web")
    job = {"spec": {"template": build_template("report", restartPolicy="Never")}}
    return [
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 10},
        build_object("v1", "ServiceAccount", "web"),
        # A real API server would decode an object of this size in a thread.
        build_object("v1", "Secret", "large", stringData={"dashboard": "x" * 300_000}),
        build_object("v1", "Service", "web", spec={"type": "LoadBalancer", "ports": [{"port": 80}]}),
        build_workload("Deployment", "web", web, replicas=3),
        build_workload("DaemonSet", "agent"),
        build_workload("StatefulSet", "db", replicas=2, volumeClaimTemplates=claims),
        build_object("batch/v1", "CronJob", "report", spec={"schedule": "*/2 * * * *", "jobTemplate": job}),
    ]


def behavior_of(pod: JsonObject) -> PodBehavior:
    return PodBehavior(run_time_s=20 if meta.labels(pod)["app"] == "report" else None)


def test_pods_of_a_chart_start_and_are_recorded(tmp_path: Path) -> None:
    group = NodeGroup(name="pool", initial_size=1, min_size=1, max_size=3, boot_s=20)
    settings = ClusterSettings(node_groups=[group], recording=str(tmp_path / "run.jsonl"))

    async def main() -> set[str]:
        async with SimulatedCluster(settings, Hooks(pod_behavior=behavior_of)) as cluster:
            client = cluster.client()
            await create(client, *build_chart())
            await asyncio.sleep(180)
            pods = cluster.informer(PODS).list()
            ready = Counter(meta.labels(pod)["app"] for pod in pods if conditions.is_true(pod, "Ready"))
            assert ready == {"web": 3, "agent": 3, "db": 2}
            assert [meta.status(job)["succeeded"] for job in (await client.jobs.list()).items] == [1]
            assert meta.status(await client.services.get("web", namespace="default"))["loadBalancer"]["ingress"]
            zones = {meta.name(node): meta.labels(node)[ZONE_LABEL] for node in cluster.informer(NODES).list()}
            for volume in cluster.informer(PERSISTENT_VOLUMES).list():
                pod = cluster.informer(PODS).get(f"default/{meta.spec(volume)['claimRef']['name'][5:]}")
                assert zones[meta.spec(pod)["nodeName"]] in str(meta.spec(volume)["nodeAffinity"])
            return {meta.name(pod) for pod in pods}

    names = virtual.run(main())
    recording = file.read_recording(tmp_path / "run.jsonl")
    recorded = History(recording).objects_at(settings.start_unix_s + 210)
    assert {meta.name(obj) for obj in recorded.values() if obj["kind"] == "Pod"} == names


@scene(virtual_time)
async def test_lost_node_pods_are_evicted_after_their_toleration_and_the_lost_zone_gets_no_nodes() -> None:
    group = NodeGroup(name="pool", initial_size=2, min_size=2, max_size=3, cpus=1, zones=("a", "b"), boot_s=20)
    async with SimulatedCluster(ClusterSettings(node_groups=[group])) as cluster:
        await create(cluster.client(), build_workload("Deployment", "web", build_template("web", "1"), replicas=2))
        await asyncio.sleep(10)
        cluster.nodes.set_zone_available("a", False)
        cluster.nodes.lose_node("pool-1")
        await asyncio.sleep(335)
        assert not any(map(meta.is_deleting, cluster.informer(PODS).list()))
        await asyncio.sleep(65)
        ready = [pod for pod in cluster.informer(PODS).list() if conditions.is_true(pod, "Ready")]
        assert [cluster.nodes.machines[meta.spec(pod)["nodeName"]].zone for pod in ready] == ["b", "b"]
        cluster.nodes.restore_node("pool-1")
        await asyncio.sleep(1)
        assert cluster.informer(PODS).list() == ready


def test_logged_exception_fails_the_run_at_once_but_an_unreachable_webhook_does_not() -> None:
    rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["secrets"]}
    hook = {"name": "a.example.com", "clientConfig": {"url": "https://127.0.0.1:1"}, "rules": [rule]}
    webhooks = [{**hook, "admissionReviewVersions": ["v1"], "sideEffects": "None"}]
    kind = ("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration")

    async def main() -> None:
        async with SimulatedCluster(ClusterSettings(seed=5)) as cluster:
            await create(cluster.client(), build_object(*kind, "down", webhooks=webhooks))
            await asyncio.sleep(1)
            with pytest.raises(ApiError, match="a simulated cluster has no network"):
                await create(cluster.client(), build_object("v1", "Secret", "s"))
            logs.get("component").error_with_traceback("caught", KeyError("x"))
            await asyncio.sleep(3600)
            pytest.fail("the run continued")

    with pytest.raises(SimulationError, match=r"seed 5 failed after 31\.\d+ s: component: caught") as raised:
        virtual.run(main())
    assert isinstance(raised.value.__cause__, KeyError)


def test_a_recording_drops_its_oldest_history_at_the_size_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(recording_dir, "DEFAULT_LIMIT_BYTES", recording_dir.MIN_LIMIT_BYTES)
    saved = tmp_path / "run.jsonl"

    async def main() -> None:
        async with SimulatedCluster(ClusterSettings(recording=str(saved)), Hooks()) as cluster:
            client = cluster.client()
            for number in range(60):
                await create(client, build_object("v1", "ConfigMap", f"map-{number}", data={"text": "a " * 25_000}))
                await asyncio.sleep(1)
                await client.configmaps.delete(f"map-{number}", namespace="default")

    virtual.run(main())
    text = saved.read_text()
    assert '"map-59"' in text and '"map-0"' not in text
