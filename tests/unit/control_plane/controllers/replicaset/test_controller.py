"""Tests that a ReplicaSet keeps the desired number of its own pods, even with a stale cache."""

import pytest

from argosy._kube.objects import conditions, errors, meta
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.common import pod_status
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, pod, ready_status, replica_set, run

NAME = "replicaset-controller"


@scene(run)
async def test_replicaset_creates_and_deletes_pods_with_status_and_events(world: World) -> None:
    world.start_controllers(NAME)
    world.start_kubelet()
    world.api.put("replicasets", replica_set())
    await world.settle()
    made = world.api.all("pods")
    assert len(made) == 3
    assert all(meta.name(each).startswith("web-") for each in made)
    assert made[0]["metadata"]["ownerReferences"][0] | {"uid": ""} == {
        "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "",
        "controller": True, "blockOwnerDeletion": True,
    }  # fmt: skip
    found = world.api.one("replicasets", "default/web")
    assert found is not None
    assert found["status"] == {
        "replicas": 3, "readyReplicas": 3, "availableReplicas": 3, "fullyLabeledReplicas": 3,
        "terminatingReplicas": 0, "observedGeneration": 1,
    }  # fmt: skip
    assert sorted(world.events("SuccessfulCreate")) == sorted(f"Created pod: {meta.name(each)}" for each in made)
    world.api.change("replicasets", "default/web", {"spec": {"replicas": 1}})
    await world.settle()
    assert len(world.api.all("pods")) == 1
    assert len(world.events("SuccessfulDelete")) == 2


@scene(run)
async def test_a_lost_pod_is_replaced_and_a_finished_one_too(world: World) -> None:
    world.start_controllers(NAME)
    world.start_kubelet()
    world.api.put("replicasets", replica_set(replicas=2))
    await world.settle()
    first, second = world.names("pods")
    world.api.remove("pods", f"default/{first}")
    world.api.change("pods", f"default/{second}", {"status": {"phase": "Failed"}})
    await world.settle()
    assert len([each for each in world.api.all("pods") if pod_status.is_active(each)]) == 2
    assert first not in world.names("pods")


@scene(run)
async def test_lagging_watch_does_not_create_extra_pods(world: World) -> None:
    """The pods' watch is held back while status writes keep waking the controller."""
    manager = world.start_controllers(NAME)
    await world.settle()
    with world.delay_pod_events(manager):
        world.api.put("replicasets", replica_set())
        for number in range(10):
            await world.settle()
            world.api.change("replicasets", "default/web", {"metadata": {"annotations": {"touched": str(number)}}})
        assert len(world.api.all("pods")) == 3
    await world.settle()
    assert len(world.api.all("pods")) == 3


@scene(run)
async def test_it_adopts_orphans_and_releases_what_no_longer_matches(world: World) -> None:
    world.api.put("pods", pod("orphan", node="node-1", **ready_status(world.host)))
    world.api.put("pods", pod("stranger", labels={"app": "other"}))
    world.start_controllers(NAME)
    world.api.put("replicasets", replica_set(replicas=2))
    await world.settle()
    orphan = world.api.one("pods", "default/orphan")
    assert orphan is not None and meta.controller_of(orphan) is not None
    stranger = world.api.one("pods", "default/stranger")
    assert stranger is not None and meta.controller_of(stranger) is None
    assert len(world.api.all("pods")) == 3
    world.api.change("pods", "default/orphan", {"metadata": {"labels": {"app": "debug"}}})
    await world.settle()
    orphan = world.api.one("pods", "default/orphan")
    assert orphan is not None and meta.controller_of(orphan) is None
    assert len(world.api.all("pods")) == 4


@scene(run)
async def test_a_set_that_was_deleted_meanwhile_adopts_nothing(world: World) -> None:
    manager = world.start_controllers(NAME)
    world.api.put("replicasets", replica_set(replicas=0))
    await world.settle()
    [controller] = manager.controllers
    controller._sets._remove = lambda _key, _last: None  # type: ignore[attr-defined]
    world.api.remove("replicasets", "default/web")
    world.api.put("pods", pod("orphan", node="node-1"))
    await world.settle()
    orphan = world.api.one("pods", "default/orphan")
    assert orphan is not None and meta.controller_of(orphan) is None


@scene(run)
async def test_create_failures_back_off_and_replica_failure_clears_on_recovery(world: World) -> None:
    quota = errors.forbidden("", "pods", "web-x", "exceeded quota")
    world.api.fail = lambda verb, resource, _obj: quota if (verb, resource) == ("create", "pods") else None
    world.start_controllers(NAME)
    world.start_kubelet()
    world.api.put("replicasets", replica_set(replicas=100))
    await world.settle(2)
    assert len([call for call in world.api.calls if call[:2] == ("create", "pods")]) < 15
    found = world.api.one("replicasets", "default/web")
    assert found is not None
    failed = conditions.get(found, "ReplicaFailure")
    assert failed is not None
    assert (failed["reason"], failed["message"]) == ("FailedCreate", quota.message)
    assert world.events("FailedCreate") == [f"Error creating: {quota.message}"]
    world.api.fail = lambda _verb, _resource, _obj: None
    await world.settle(20)
    found = world.api.one("replicasets", "default/web")
    assert found is not None
    assert conditions.get(found, "ReplicaFailure") is None
    assert found["status"]["readyReplicas"] == 100


@scene(run)
async def test_available_only_after_min_ready_seconds(world: World) -> None:
    world.start_controllers(NAME)
    world.start_kubelet()
    world.api.put("replicasets", replica_set(replicas=1, minReadySeconds=30))
    await world.settle(10)
    found = world.api.one("replicasets", "default/web")
    assert found is not None and "availableReplicas" not in found["status"]
    await world.settle(30)
    found = world.api.one("replicasets", "default/web")
    assert found is not None and found["status"]["availableReplicas"] == 1


@scene(run)
async def test_a_replication_controller_is_served_by_the_same_code(world: World) -> None:
    world.start_controllers("replicationcontroller-controller")
    world.start_kubelet()
    made = replica_set()
    made |= {"apiVersion": "v1", "kind": "ReplicationController"}
    made["spec"]["selector"] = {"app": "web"}
    world.api.put("pods", pod("stray", labels={"app": "web"}, node="node-1"))
    world.api.put("replicationcontrollers", made)
    await world.settle()
    mine = world.api.all("pods")
    assert len(mine) == 3 and "stray" in world.names("pods")
    assert {(meta.controller_of(each) or {})["kind"] for each in mine} == {"ReplicationController"}
    assert {each["source"]["component"] for each in world.api.all("events")} == {"replication-controller"}
    world.api.change("pods", "default/stray", {"metadata": {"labels": {"app": "free"}}})
    await world.settle()
    found = world.api.one("replicationcontrollers", "default/web")
    assert found is not None and found["status"]["readyReplicas"] == 3
    assert meta.controller_of(world.api.one("pods", "default/stray") or {}) is None
    world.api.change("replicationcontrollers", "default/web", {"spec": {"replicas": 0}})
    await world.settle()
    assert world.names("pods") == ["stray"]


@scene(run)
async def test_stuck_terminating_pod_is_replaced(world: World) -> None:
    world.start_controllers("replicaset-controller")
    world.api.put("replicasets", replica_set(replicas=2))
    await world.settle(2)
    stuck = world.api.all("pods")[0]
    metadata = {"deletionTimestamp": rfc3339(world.host.clock.now()), "finalizers": ["example.com/never"]}
    world.api.change("pods", meta.key(stuck), {"metadata": metadata})
    await world.settle(5)
    assert len([each for each in world.api.all("pods") if pod_status.is_active(each)]) == 2
    assert meta.status(world.api.all("replicasets")[0])["terminatingReplicas"] == 1


@pytest.mark.parametrize(
    ("namespace", "wrong"), [("other", {}), ("default", {"name": "a"}), ("default", {"kind": "A"})]
)
@scene(run)
async def test_pod_matching_only_the_owner_uid_is_not_counted(
    world: World, *, namespace: str, wrong: JsonObject
) -> None:
    owner = meta.owner_reference(world.api.put("replicasets", replica_set(replicas=1)))
    world.api.put("pods", pod("stray", metadata={"namespace": namespace, "ownerReferences": [{**owner, **wrong}]}))
    world.start_controllers("replicaset-controller")
    await world.settle()
    assert len(world.api.all("pods")) == 2


@scene(run)
async def test_min_ready_seconds_is_tracked_per_pod(world: World) -> None:
    world.start_controllers("replicaset-controller")
    world.api.put("replicasets", replica_set(minReadySeconds=10))
    await world.settle(1)
    for each in world.api.all("pods"):
        world.api.change("pods", meta.key(each), ready_status(world.host))
        await world.settle(3)
    seen = []
    for _ in range(3):
        await world.settle(1.5)
        seen.append(meta.status(world.api.all("replicasets")[0]).get("availableReplicas"))
        await world.settle(1.5)
    assert seen == [1, 2, 3]


@scene(run)
async def test_a_replication_controller_does_not_count_terminating_pods(world: World) -> None:
    world.start_controllers("replicationcontroller-controller")
    made = {**replica_set(selector={"app": "web"}), "apiVersion": "v1", "kind": "ReplicationController"}
    world.api.put("replicationcontrollers", made)
    await world.settle()
    status = meta.status(world.api.all("replicationcontrollers")[0])
    assert status["replicas"] == 3 and "terminatingReplicas" not in status
