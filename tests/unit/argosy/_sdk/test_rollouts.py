"""Tests `wait_for_rollout` against the real controllers, in virtual time."""

import asyncio

import pytest

from argosy import ApiError, Client
from argosy.testing import SimulatedCluster

KINDS = ("Deployment", "StatefulSet", "DaemonSet")


def workload(kind: str, image: str, pod: dict | None = None, **spec: object) -> dict:
    containers = [{"name": "main", "image": image}]
    template = {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": containers, **(pod or {})}}
    spec |= {"selector": {"matchLabels": {"app": "web"}}, "template": template}
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "web"}, "spec": spec}


def wait(cluster: SimulatedCluster, kind: str, **options: float) -> dict:
    return cluster.ask(lambda client: client.kind(kind).wait_for_rollout("web", **options))


@pytest.mark.parametrize("kind", KINDS)
def test_a_broken_update_fails_with_its_cause_and_a_good_one_completes(simulated_cluster, kind: str) -> None:
    cluster = simulated_cluster
    for image in ("web:1", "web:2"):
        cluster.apply(workload(kind, image))
        wait(cluster, kind)
        pods = [pod for pod in cluster.get("pods")["items"] if "deletionTimestamp" not in pod["metadata"]]
        assert {(pod["spec"]["containers"][0]["image"], pod["status"]["phase"]) for pod in pods} == {
            (image, "Running")
        }
    cluster.set_pod_behavior(never_ready=True)
    cluster.apply(workload(kind, "broken"))
    with pytest.raises(ApiError, match=r"pod web-\S+ has the container main, which runs but is not ready") as caught:
        wait(cluster, kind)
    assert caught.value.reason == ("ProgressDeadlineExceeded" if kind == "Deployment" else "Timeout")


@pytest.mark.parametrize(
    ("kind", "pod", "cause"),
    [
        ("Deployment", {"nodeSelector": {"disk": "ssd"}}, "is not scheduled: Unschedulable: .*selector"),
        ("Deployment", {"serviceAccountName": "nobody"}, 'a pod cannot be created: .*"nobody" not found'),
        ("StatefulSet", {"serviceAccountName": "nobody"}, 'last warning: FailedCreate: .*"nobody" not found'),
    ],
)
def test_the_error_says_why_no_pod_runs(simulated_cluster, kind: str, pod: dict, cause: str) -> None:
    simulated_cluster.apply(workload(kind, "web", pod))
    with pytest.raises(ApiError, match=f"is not complete after 20 s: .*{cause}"):
        wait(simulated_cluster, kind, timeout_s=20)


def test_a_partition_limits_the_rollout_and_on_delete_has_none(simulated_cluster) -> None:
    strategy = {"rollingUpdate": {"partition": 1}}
    for image in ("web:1", "web:2"):
        simulated_cluster.apply(workload("StatefulSet", image, replicas=2, updateStrategy=strategy))
        status = wait(simulated_cluster, "StatefulSet")["status"]
    assert (status["updatedReplicas"], status["readyReplicas"]) == (1, 2)
    simulated_cluster.apply(workload("DaemonSet", "web", updateStrategy={"type": "OnDelete"}))
    with pytest.raises(ApiError, match="its strategy is OnDelete"):
        wait(simulated_cluster, "DaemonSet")


def test_a_deleted_workload_ends_the_wait(simulated_cluster) -> None:
    async def delete_while_waiting(client: Client) -> None:
        waiting = asyncio.create_task(client.deployments.wait_for_rollout("web"))
        await asyncio.sleep(5)
        await client.deployments.delete("web")
        await waiting

    simulated_cluster.apply(workload("Deployment", "web", paused=True))
    with pytest.raises(ApiError, match="the Deployment was deleted"):
        simulated_cluster.ask(delete_while_waiting)
