"""Tests for scheduling pods with PVCs: volume node affinity, reserved volumes, and writes before binding."""

import asyncio
from typing import Any

import pytest

from argosy._base.host import Host
from argosy._base.well_known import HOSTNAME_LABEL
from argosy._kube.objects import conditions, meta, storage
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run


def make_pvc(name: str, class_name: str = "local", *, volume: str = "", **spec: Any) -> JsonObject:
    notes = {storage.BIND_COMPLETED_ANNOTATION: "yes"} if volume else {}
    full = {
        "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}},
        "storageClassName": class_name, "volumeName": volume, **spec,
    }  # fmt: skip
    metadata = {"name": name, "namespace": "default", "uid": f"claim-{name}", "annotations": notes}
    return {"metadata": metadata, "spec": full, "status": {"phase": "Bound" if volume else "Pending"}}


def volume(name: str, at: str = "", class_name: str = "local", **fields: Any) -> JsonObject:
    spec: JsonObject = {
        "capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": class_name,
        **fields.pop("spec", {}),
    }  # fmt: skip
    if at:
        spec["nodeAffinity"] = storage.local_node_affinity(at)
    return {"metadata": {"name": name, "uid": name, **fields}, "spec": spec, "status": {"phase": "Available"}}


def storage_class(name: str, mode: str = storage.WAIT_FOR_FIRST_CONSUMER, **fields: Any) -> JsonObject:
    return {
        "metadata": {"name": name}, "provisioner": storage.NO_PROVISIONER, "volumeBindingMode": mode, **fields,
    }  # fmt: skip


def pod_with_pvcs(name: str, *claims: str, **spec: Any) -> JsonObject:
    volumes = [{"name": each, "persistentVolumeClaim": {"claimName": each}} for each in claims]
    return pod(name, volumes=volumes, **spec)


def scheduling_message(api: FakeApi, name: str) -> str:
    condition = conditions.get(api.pod(name), "PodScheduled")
    return str((condition or {}).get("message", ""))


def bind(api: FakeApi, name: str, volume_name: str) -> None:
    """Bind a PVC to a volume, as the volume binder does."""
    held = api.objects["persistentvolumeclaims", f"default/{name}"]
    if ("persistentvolumes", volume_name) not in api.objects:
        api.put("persistentvolumes", volume(volume_name, spec={"claimRef": {"namespace": "default", "name": name}}))
    notes = {**meta.annotations(held), storage.BIND_COMPLETED_ANNOTATION: "yes"}
    api.put(
        "persistentvolumeclaims",
        {
            **held,
            "metadata": {**held["metadata"], "annotations": notes},
            "spec": {**held["spec"], "volumeName": volume_name},
            "status": {"phase": "Bound"},
        },
    )


@scene(run)
async def test_a_bound_claim_ties_its_pod_to_the_volumes_node(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    for number in range(3):
        api.put("nodes", node(f"node-{number}"))
    api.put("persistentvolumes", volume("v", "node-1"))
    api.put("persistentvolumes", volume("elsewhere", "node-9"))
    api.put("persistentvolumeclaims", make_pvc("c", volume="v"))
    api.put("persistentvolumeclaims", make_pvc("far", volume="elsewhere"))
    api.put("persistentvolumeclaims", make_pvc("lost", volume="gone"))
    for name, claims in (("p", ("c",)), ("far", ("far",)), ("both", ("c", "far")), ("lost", ("lost",))):
        api.put("pods", pod_with_pvcs(name, *claims))
    await asyncio.sleep(1)
    assert api.node_of("p") == "node-1"
    assert scheduling_message(api, "far").startswith(
        "0/3 nodes are available: 3 node(s) didn't match PersistentVolume's node affinity."
    )
    assert api.node_of("both") == ""
    assert "3 node(s) unavailable due to one or more pvc(s) bound to non-existent pv(s)" in scheduling_message(
        api, "lost"
    )


@scene(run)
async def test_pods_wait_for_claims_that_are_not_ready(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("now", storage.IMMEDIATE_BINDING))
    api.put("persistentvolumeclaims", make_pvc("unbound", "now"))
    deleting = make_pvc("deleting", volume="v")
    deleting["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"
    api.put("persistentvolumeclaims", deleting)
    api.put("persistentvolumes", volume("v"))
    api.put("pods", pod_with_pvcs("p1", "unbound"))
    api.put("pods", pod_with_pvcs("p2", "missing"))
    api.put("pods", pod_with_pvcs("p3", "deleting"))
    api.put("pods", pod("p4", volumes=[{"name": "s", "ephemeral": {"volumeClaimTemplate": {}}}]))
    await asyncio.sleep(1)
    first = "0/1 nodes are available: "
    assert scheduling_message(api, "p1").startswith(
        first + "pod has unbound immediate PersistentVolumeClaims. preemption:"
    )
    assert scheduling_message(api, "p2").startswith(first + 'persistentvolumeclaim "missing" not found.')
    assert scheduling_message(api, "p3").startswith(first + 'persistentvolumeclaim "deleting" is being deleted.')
    assert scheduling_message(api, "p4").startswith(first + "waiting for ephemeral volume controller to create the")
    bind(api, "unbound", "v")
    api.put("persistentvolumeclaims", make_pvc("missing", volume="v"))
    await asyncio.sleep(5)
    assert (api.node_of("p1"), api.node_of("p2"), api.node_of("p3")) == ("a", "a", "")


@scene(run)
async def test_available_pvs_are_reserved_once_and_prebound_before_the_pod(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    for number in range(3):
        api.put("nodes", node(f"node-{number}"))
    api.put("storageclasses", storage_class("local"))
    for number in range(2):
        api.put("persistentvolumes", volume(f"v{number}", f"node-{number}"))
    for number in range(3):
        api.put("persistentvolumeclaims", make_pvc(f"c{number}"))
        api.put("pods", pod_with_pvcs(f"p{number}", f"c{number}"))
    await asyncio.sleep(1)
    assert api.nodes_of_pods() == {}, "the claims are not bound yet"
    kept = {name: meta.spec(api.objects["persistentvolumes", name])["claimRef"]["name"] for name in ("v0", "v1")}
    assert len(set(kept.values())) == 2
    (late,) = {"c0", "c1", "c2"} - set(kept.values())
    assert "3 node(s) didn't find available persistent volumes to bind" in scheduling_message(
        api, late.replace("c", "p")
    )
    for name, who in kept.items():
        bind(api, who, name)
    await asyncio.sleep(1)
    for name, who in kept.items():
        assert api.node_of(who.replace("c", "p")) == name.replace("v", "node-")
    api.put("persistentvolumes", volume("v2", "node-2"))
    await asyncio.sleep(12)
    assert meta.spec(api.objects["persistentvolumes", "v2"])["claimRef"]["name"] == late


@scene(run)
async def test_selected_node_is_set_on_pvcs_that_need_provisioning(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    api.put("nodes", node("b", cpu="1"))
    terms = [{"matchLabelExpressions": [{"key": HOSTNAME_LABEL, "values": ["b"]}]}]
    api.put("storageclasses", storage_class("made", provisioner="example.com/x"))
    api.put("storageclasses", storage_class("b-only", provisioner="example.com/x", allowedTopologies=terms))
    api.put("persistentvolumeclaims", make_pvc("c", "made"))
    api.put("persistentvolumeclaims", make_pvc("d", "b-only"))
    api.put("pods", pod_with_pvcs("p", "c", cpu="2"))
    api.put("pods", pod_with_pvcs("q", "d"))
    await asyncio.sleep(1)
    chosen = {name: storage.selected_node(api.objects["persistentvolumeclaims", f"default/{name}"]) for name in "cd"}
    assert chosen == {"c": "a", "d": "b"}
    assert api.nodes_of_pods() == {}
    bind(api, "c", "made-c")
    bind(api, "d", "made-d")
    await asyncio.sleep(1)
    assert (api.node_of("p"), api.node_of("q")) == ("a", "b")


@scene(run, parallel_binds=2, bind_timeout_s=30.0)
async def test_stuck_provisioning_does_not_block_other_pods(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("made", provisioner="example.com/x"))
    for number in range(4):
        api.put("persistentvolumeclaims", make_pvc(f"c{number}", "made"))
        api.put("pods", pod_with_pvcs(f"p{number}", f"c{number}"))
    await asyncio.sleep(1)
    api.put("pods", pod("plain"))
    await asyncio.sleep(1)
    assert api.node_of("plain") == "a"
    await asyncio.sleep(40)
    assert any("binding volumes: context deadline exceeded" in text for text in api.event_texts("FailedScheduling"))


@scene(run)
async def test_read_write_once_pod_and_zones(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", node("a", labels={"topology.kubernetes.io/zone": "east"}))
    api.put("nodes", node("b", labels={"topology.kubernetes.io/zone": "west"}))
    api.put("persistentvolumes", volume("one"))
    api.put("persistentvolumes", volume("zoned", labels={"topology.kubernetes.io/zone": "west__north"}))
    api.put("persistentvolumeclaims", make_pvc("single", volume="one", accessModes=["ReadWriteOncePod"]))
    api.put("persistentvolumeclaims", make_pvc("zoned", volume="zoned"))
    api.put("pods", pod_with_pvcs("first", "single"))
    api.put("pods", pod_with_pvcs("west", "zoned"))
    await asyncio.sleep(1)
    api.put("pods", pod_with_pvcs("second", "single"))
    await asyncio.sleep(1)
    assert api.node_of("first") and api.node_of("west") == "b"
    assert (
        "2 node(s) unavailable due to PersistentVolumeClaim with ReadWriteOncePod access mode"
        in scheduling_message(api, "second")
    )
    api.remove("pods", "default/first")
    await asyncio.sleep(5)
    assert api.node_of("second")


@scene(run)
async def test_pv_node_affinity_matches_the_hostname_label_not_the_node_name(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a", cpu="64", labels={"kubernetes.io/hostname": "b"}))
    api.put("nodes", node("b", labels={"kubernetes.io/hostname": "a"}))
    api.put("persistentvolumes", volume("disk", "a"))
    api.put("persistentvolumeclaims", make_pvc("data", volume="disk"))
    api.put("pods", pod_with_pvcs("p", "data"))
    await asyncio.sleep(1)
    assert api.node_of("p") == "b"


@pytest.mark.parametrize(
    ("labels", "fits"),
    [
        ({}, True),
        ({"topology.kubernetes.io/zone": "1"}, True),
        ({"topology.kubernetes.io/zone": "2"}, False),
        ({"topology.kubernetes.io/region": "1"}, False),
        ({"topology.kubernetes.io/zone": "1", "failure-domain.beta.kubernetes.io/zone": "2"}, False),
    ],
)
@scene(run)
async def test_pv_zone_is_read_from_the_deprecated_beta_label(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, labels: JsonObject, fits: bool
) -> None:
    api.put("nodes", node("a", labels=labels))
    api.put("persistentvolumes", volume("disk", labels={"failure-domain.beta.kubernetes.io/zone": "1"}))
    api.put("persistentvolumeclaims", make_pvc("data", volume="disk"))
    api.put("pods", pod_with_pvcs("p", "data"))
    await asyncio.sleep(1)
    assert bool(api.node_of("p")) == fits


@scene(run)
async def test_read_write_once_pod_holder_is_preempted_by_higher_priority(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    api.put("nodes", node("b"))
    api.put("persistentvolumes", volume("one"))
    api.put("persistentvolumeclaims", make_pvc("single", volume="one", accessModes=["ReadWriteOncePod"]))
    api.put("pods", pod("bystander", nodeName="a"))
    api.put("pods", pod_with_pvcs("low", "single", nodeName="b"))
    await asyncio.sleep(1)
    api.put("pods", pod_with_pvcs("high", "single", priority=10))
    await asyncio.sleep(1)
    assert api.event_texts("Preempted") == ["Preempted by pod uid-high on node b"]


@scene(run)
async def test_a_claim_that_a_pod_names_twice_needs_one_volume(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    api.put("storageclasses", storage_class("local"))
    api.put("persistentvolumes", volume("v", "a"))
    api.put("persistentvolumeclaims", make_pvc("c"))
    api.put("pods", pod("p", volumes=[{"name": name, "persistentVolumeClaim": {"claimName": "c"}} for name in "xy"]))
    await asyncio.sleep(1)
    bind(api, "c", "v")
    await asyncio.sleep(1)
    assert api.node_of("p") == "a"
