"""Tests for PDBs: which pods count, eviction responses, and disruptions that never happen."""

from typing import Any

import pytest

from argosy._faults.simulation.core.virtual import EPOCH_S
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.disruption import controller as disruption
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.world import deployment, pod, template

PDBS = "poddisruptionbudgets.policy"
RUNNING = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}


def make_pdb(**spec: Any) -> JsonObject:
    metadata = {"name": "web", "namespace": "default"}
    selector = {"matchLabels": {"app": "web"}}
    return {
        "apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": metadata,
        "spec": {"selector": selector, **spec},
    }  # fmt: skip


async def status(cluster: Cluster) -> JsonObject:
    found = await cluster.get(PDBS, "default/web")
    assert found is not None
    return meta.status(found)


async def evict(cluster: Cluster, name: str, **options: Any) -> None:
    eviction = {
        "apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name, "namespace": "default"},
        "deleteOptions": options,
    }  # fmt: skip
    await cluster.resource("pods").create(eviction, name=name, subresource="eviction")


@scene(run)
async def test_evicted_pod_gets_the_disruption_target_condition(cluster: Cluster) -> None:
    cluster.start_controllers("disruption-controller")
    await cluster.settle(1)
    await cluster.create("pods", pod("web", node="a"))
    await cluster.patch("pods", "default/web", {"status": RUNNING}, "status")
    with pytest.raises(ApiError, match="UID in the precondition"):
        await evict(cluster, "web", preconditions={"uid": "other"})
    untouched = await cluster.get("pods", "default/web")
    assert untouched is not None and conditions.get(untouched, "DisruptionTarget") is None
    await evict(cluster, "web", dryRun=["All"])
    untouched = await cluster.get("pods", "default/web")
    assert untouched is not None and conditions.get(untouched, "DisruptionTarget") is None
    version = meta.resource_version(untouched)
    await evict(cluster, "web", preconditions={"resourceVersion": version})
    gone = await cluster.get("pods", "default/web")
    assert gone is not None and meta.is_deleting(gone)
    target = conditions.get(gone, "DisruptionTarget")
    assert target is not None
    assert (target["status"], target["reason"], target["message"]) == (
        "True", "EvictionByEvictionAPI", "Eviction API: evicting",
    )  # fmt: skip


@scene(run)
async def test_eviction_respects_the_pdb_and_fails_with_multiple_pdbs(cluster: Cluster) -> None:
    cluster.start_controllers("disruption-controller")
    await cluster.settle(1)
    for name in ("a", "b"):
        await cluster.create("pods", pod(name, node="a"))
        await cluster.patch("pods", f"default/{name}", {"status": RUNNING}, "status")
    await cluster.create(PDBS, make_pdb(minAvailable=1))
    await cluster.settle(5)
    # Pods in disruptedPods are subtracted at once, even if an admin adds them through /status.
    now = rfc3339(cluster.host.clock.now())
    await cluster.patch(PDBS, "default/web", {"status": {"disruptedPods": {"b": now}}}, "status")
    await cluster.settle(5)
    found = await status(cluster)
    assert (found["disruptedPods"], found["disruptionsAllowed"]) == ({"b": now}, 0)
    with pytest.raises(ApiError, match="would violate the pod's disruption budget"):
        await evict(cluster, "a")
    await cluster.patch(PDBS, "default/web", {"status": {"disruptedPods": None}}, "status")
    await cluster.settle(5)

    other = make_pdb(minAvailable=1)
    other["metadata"]["name"] = "other"
    await cluster.create(PDBS, other)
    with pytest.raises(ApiError, match=r"^This pod has more than one PodDisruptionBudget") as refused:
        await evict(cluster, "a")
    assert refused.value.code == 500
    await cluster.delete(PDBS, "default/other")
    await evict(cluster, "a")


@pytest.mark.parametrize(("policy", "goes"), [("AlwaysAllow", True), ("IfHealthyBudget", False), (None, False)])
@scene(run)
async def test_unhealthy_pod_eviction_follows_the_pdb_policy(
    cluster: Cluster, *, policy: str | None, goes: bool
) -> None:
    """If the application is already disrupted, unhealthy pods can be evicted only if the policy allows it."""
    cluster.start_controllers("disruption-controller")
    await cluster.settle(1)
    for name, ready in (("good", True), ("bad", False)):
        await cluster.create("pods", pod(name, node="a"))
        state = RUNNING if ready else {"phase": "Running"}
        await cluster.patch("pods", f"default/{name}", {"status": state}, "status")
    spec = {} if policy is None else {"unhealthyPodEvictionPolicy": policy}
    await cluster.create(PDBS, make_pdb(minAvailable=2, **spec))
    await cluster.settle(5)
    if goes:
        await evict(cluster, "bad")
    else:
        with pytest.raises(ApiError) as refused:
            await evict(cluster, "bad")
        assert refused.value.code == 429
        [cause] = refused.value.status["details"]["causes"]
        assert cause["message"] == "The disruption budget web needs 2 healthy pods and has 1 currently"
    with pytest.raises(ApiError):
        await evict(cluster, "good")


@scene(run)
async def test_stale_disruption_target_is_cleared_after_two_minutes(cluster: Cluster) -> None:
    cluster.start_controllers("disruption-controller")
    await cluster.settle(1)
    for name, reason in (("spared", "PreemptionByScheduler"), ("by-node", "TerminationByKubelet")):
        await cluster.create("pods", pod(name, node="a"))
        now = "2027-01-15T08:00:02Z"
        target = {"type": "DisruptionTarget", "status": "True", "reason": reason, "lastTransitionTime": now}
        await cluster.patch("pods", f"default/{name}", {"status": {"conditions": [target]}}, "status")

    async def targets() -> list[bool]:
        return [conditions.is_true(each, "DisruptionTarget") for each in await cluster.list("pods")]

    await cluster.settle(110)
    assert await targets() == [True, True]
    await cluster.settle(15)
    assert await targets() == [True, False]


@scene(run)
async def test_binding_clears_nominated_node_name(cluster: Cluster) -> None:
    cluster.start_controllers("serviceaccount-controller")
    await cluster.settle(1)
    await cluster.create("pods", pod("web"))
    await cluster.patch("pods", "default/web", {"status": {"nominatedNodeName": "a"}}, "status")
    binding = {
        "apiVersion": "v1", "kind": "Binding", "metadata": {"name": "web", "namespace": "default"},
        "target": {"apiVersion": "v1", "kind": "Node", "name": "a"},
    }  # fmt: skip
    await cluster.resource("pods").create(binding, name="web", subresource="binding")
    bound = await cluster.get("pods", "default/web")
    assert bound is not None and bound["spec"]["nodeName"] == "a"
    assert "nominatedNodeName" not in bound["status"]


def test_time_until_a_disruption_target_condition_is_stale() -> None:
    def marked(**parts: Any) -> JsonObject:
        target = {"type": "DisruptionTarget", "status": "True", "lastTransitionTime": "2027-01-15T08:00:00Z"}
        return pod("p", status={"phase": "Running", "conditions": [{**target, **parts.pop("target", {})}]}, **parts)

    assert disruption.seconds_until_stale(marked(), EPOCH_S + 100) == 20
    assert disruption.seconds_until_stale(marked(), EPOCH_S + 1000) == 0
    assert disruption.seconds_until_stale(marked(target={"status": "False"}), EPOCH_S) is None
    assert (
        disruption.seconds_until_stale(marked(metadata={"deletionTimestamp": "2027-01-15T08:00:00Z"}), EPOCH_S)
        is None
    )
    assert disruption.seconds_until_stale(pod("p"), EPOCH_S) is None


@scene(run)
async def test_pdb_status_tracks_allowed_disruptions_and_evictions_consume_them(cluster: Cluster) -> None:
    cluster.start_controllers("deployment-controller", "replicaset-controller", "disruption-controller")
    cluster.start_kubelet("a")
    await cluster.settle(1)
    await cluster.create("deployments.apps", deployment(replicas=4))
    await cluster.create(PDBS, make_pdb(maxUnavailable="25%"))
    await cluster.settle(10)

    async def numbers() -> tuple[int, int, int, int]:
        found = await cluster.get(PDBS, "default/web")
        assert found is not None
        fields = ("expectedPods", "desiredHealthy", "currentHealthy", "disruptionsAllowed")
        return tuple(found["status"].get(field, 0) for field in fields)  # type: ignore[return-value]

    assert await numbers() == (4, 3, 4, 1)
    victim = (await cluster.list("pods"))[0]
    eviction = {
        "apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": {"name": meta.name(victim), "namespace": "default"},
    }  # fmt: skip
    await cluster.resource("pods").create(eviction, name=meta.name(victim), subresource="eviction")
    await cluster.settle(0.5)
    assert (await numbers())[3] == 0
    await cluster.settle(10)
    assert await numbers() == (4, 3, 4, 1)
    await cluster.patch("deployments.apps", "default/web", {"spec": {"replicas": 8}})
    await cluster.settle(10)
    assert await numbers() == (8, 6, 8, 2)
    await cluster.patch("deployments.apps", "default/web", {"spec": {"template": template("broken:1")}})
    await cluster.settle(20)
    assert await numbers() == (8, 6, 8, 2)


def test_expected_and_desired_healthy_counts_follow_the_pdb_spec() -> None:
    pods = [pod(f"p{number}") for number in range(5)]
    assert disruption.expected_and_desired_pods({"minAvailable": 2}, pods, {}) == (5, 2)
    assert disruption.expected_and_desired_pods({"minAvailable": "50%"}, pods, {"u": 5}) == (5, 3)
    assert disruption.expected_and_desired_pods({"maxUnavailable": "50%"}, pods, {"u": 3, "v": 2}) == (5, 2)
    assert disruption.expected_and_desired_pods({"maxUnavailable": 9}, pods, {"u": 5}) == (5, 0)
    assert disruption.expected_and_desired_pods({"maxUnavailable": 1}, pods, {}) == (0, 0)


@scene(run)
async def test_empty_selector_covers_every_pod_and_foreign_conditions_are_kept(cluster: Cluster) -> None:
    await cluster.create("serviceaccounts", {"metadata": {"name": "default", "namespace": "default"}})
    await cluster.create("pods", pod("web", node="a"))
    await cluster.patch("pods", "default/web", {"status": RUNNING}, "status")
    await cluster.create(PDBS, make_pdb(selector={}, minAvailable=1))
    theirs = conditions.new_condition("Reviewed", True, rfc3339(EPOCH_S), "ByHand", "yes")
    await cluster.patch(PDBS, "default/web", {"status": {"conditions": [theirs]}}, "status")
    cluster.start_controllers("disruption-controller")
    await cluster.settle()
    assert (await status(cluster))["currentHealthy"] == 1 and theirs in (await status(cluster))["conditions"]
    with pytest.raises(ApiError, match="would violate"):
        await evict(cluster, "web")


@scene(run)
async def test_eviction_blocked_by_a_failed_pdb_sync_reports_the_cause(cluster: Cluster) -> None:
    cluster.start_controllers("disruption-controller")
    await cluster.create(PDBS, make_pdb(maxUnavailable=1))
    await cluster.settle()
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "gone", "uid": "1", "controller": True}
    await cluster.create("pods", pod("web", node="a", metadata={"ownerReferences": [owner]}))
    await cluster.patch("pods", "default/web", {"status": RUNNING}, "status")
    await cluster.settle()
    with pytest.raises(ApiError) as refused:
        await evict(cluster, "web")
    [cause] = refused.value.status["details"]["causes"]
    assert cause["message"] == (
        "The disruption budget web does not allow evicting pods currently because it failed sync: "
        'found no controllers for pod "web"'
    )
