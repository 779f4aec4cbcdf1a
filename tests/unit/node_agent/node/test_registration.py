"""Tests for how the kubelet maintains its Node object and Lease."""

import asyncio

from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import unavailable
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.hollow.hollow_agent import HollowFacts
from argosy.node_agent.node.node_status import SignalLevel
from argosy.node_agent.node.pressure import NODEFS_SIGNAL
from tests.support.scene import scene
from tests.unit.node_agent.node_world import NODE, World, make_pod, run_on_node


@scene(run_on_node)
async def test_pressure_condition_stays_for_the_transition_period(world: World) -> None:
    assert world.agent is not None
    facts = world.agent.machine.facts
    assert isinstance(facts, HollowFacts)

    def short() -> bool:
        return conditions.is_true(world.api.one("nodes", NODE) or {}, "DiskPressure")

    facts.levels = {NODEFS_SIGNAL: SignalLevel(1, 100)}
    await world.wait_until(short)
    facts.levels = {NODEFS_SIGNAL: SignalLevel(50, 100)}
    await asyncio.sleep(280)
    assert short()
    await world.wait_until(lambda: not short(), limit_s=60)


@scene(run_on_node)
async def test_a_node_with_an_agent_is_registered_and_leased(world: World) -> None:
    node = world.api.one("nodes", NODE)
    assert node is not None
    assert meta.labels(node)["kubernetes.io/hostname"] == NODE
    assert node["status"]["capacity"]["cpu"] == "4" and node["status"]["allocatable"]["memory"] == "8Gi"
    types = {item["type"]: item["status"] for item in node["status"]["conditions"]}
    assert types == {"MemoryPressure": "False", "DiskPressure": "False", "PIDPressure": "False", "Ready": "True"}
    await world.wait_until(lambda: world.api.one("leases", f"kube-node-lease/{NODE}"))
    lease = world.api.one("leases", f"kube-node-lease/{NODE}")
    assert lease is not None and lease["spec"]["leaseDurationSeconds"] == 40
    node = world.api.one("nodes", NODE)
    assert node is not None
    owner = {"apiVersion": "v1", "kind": "Node", "name": NODE, "uid": node["metadata"]["uid"]}
    assert lease["metadata"]["ownerReferences"] == [owner], "or it would outlive its node"
    first = lease["spec"]["renewTime"]
    await asyncio.sleep(11)
    renewed = world.api.one("leases", f"kube-node-lease/{NODE}")
    assert renewed is not None and renewed["spec"]["renewTime"] > first


@scene(run_on_node, start=False)
async def test_registration_makes_no_redundant_writes(world: World) -> None:
    world.api.pod_cidr = ""
    world.start()
    await asyncio.sleep(5)
    world.api.assign_pod_cidr(NODE, "10.244.1.0/24")
    await world.wait_until(lambda: conditions.is_true(world.api.one("nodes", NODE) or {}, "Ready"))
    writes = [call[:2] for call in world.api.calls if call[1] != "events"]
    assert writes == [("create", "nodes"), ("create", "leases"), ("patch", "nodes")]


@scene(run_on_node, start=False)
async def test_existing_lease_gets_the_node_as_owner(world: World) -> None:
    world.api.put("leases", {"metadata": {"name": NODE, "namespace": "kube-node-lease"}, "spec": {}})
    world.start()
    await world.wait_until(lambda: (world.api.one("leases", f"kube-node-lease/{NODE}") or {})["spec"])
    lease, node = world.api.one("leases", f"kube-node-lease/{NODE}"), world.api.one("nodes", NODE)
    assert lease is not None and node is not None
    assert [item["uid"] for item in lease["metadata"]["ownerReferences"]] == [node["metadata"]["uid"]]


@scene(run_on_node)
async def test_a_lease_is_not_made_while_its_node_is_gone(world: World) -> None:
    """Such a Lease would have no owner and never be deleted."""
    await world.wait_until(lambda: world.api.one("leases", f"kube-node-lease/{NODE}"))
    world.api.remove("nodes", NODE)
    world.api.remove("leases", f"kube-node-lease/{NODE}")
    await world.wait_until(lambda: world.api.one("leases", f"kube-node-lease/{NODE}"), limit_s=400)
    lease, node = world.api.one("leases", f"kube-node-lease/{NODE}"), world.api.one("nodes", NODE)
    assert lease is not None and node is not None, "the agent registers again before"
    assert [item["uid"] for item in lease["metadata"]["ownerReferences"]] == [node["metadata"]["uid"]]


@scene(run_on_node)
async def test_extended_resources_added_by_others_are_kept_and_allocatable(world: World) -> None:
    world.api.change("nodes", NODE, {"status": {"capacity": {"example.com/gpu": "2"}}})
    await world.wait_until(
        lambda: meta.status(world.api.one("nodes", NODE))["allocatable"].get("example.com/gpu") == "2"
    )
    limits = {"limits": {"example.com/gpu": "2"}}
    world.api.put("pods", make_pod(containers=[{"name": "main", "image": "busybox:1", "resources": limits}]))
    await world.wait_for_ready("default/web")
    world.api.change("nodes", NODE, {"status": {"capacity": {"example.com/gpu": None}}})
    await world.wait_until(lambda: "example.com/gpu" not in meta.status(world.api.one("nodes", NODE))["allocatable"])


@scene(run_on_node)
async def test_a_ready_node_stays_ready_while_its_agent_starts_again(world: World) -> None:
    before = conditions.get(world.api.one("nodes", NODE) or {}, "Ready") or {}
    await world.stop()
    await asyncio.sleep(5)
    world.start()
    await asyncio.sleep(30)
    after = conditions.get(world.api.one("nodes", NODE) or {}, "Ready") or {}
    assert (after["status"], after["lastTransitionTime"]) == ("True", before["lastTransitionTime"])
    assert world.events("Rebooted") == []


@scene(run_on_node)
async def test_reboot_event_is_emitted_once_despite_status_write_failures(world: World) -> None:
    await world.stop()
    world.api.change("nodes", NODE, {"status": {"nodeInfo": {"bootID": "former"}}})
    check, refusals = world.api._check, [unavailable("later")] * 3

    def refuse(verb: str, resource: str, obj: JsonObject) -> None:
        if resource == "nodes" and refusals:
            raise refusals.pop()
        check(verb, resource, obj)

    setattr(world.api, "_check", refuse)  # noqa: B010
    world.start()
    await asyncio.sleep(30)
    (event,) = [event for event in world.api.all("events") if event["reason"] == "Rebooted"]
    assert (event["message"], event["count"]) == (f"Node {NODE} has been rebooted, boot id: hollow", 1)
    assert not refusals


@scene(run_on_node)
async def test_events_name_the_api_version_of_nodes_and_pods(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    about = [event["involvedObject"] for event in world.api.all("events")]
    assert {(item["apiVersion"], item["kind"]) for item in about} == {("v1", "Node"), ("v1", "Pod")}


@scene(run_on_node)
async def test_a_node_that_has_no_provider_id_gets_one_and_keeps_it(world: World) -> None:
    for given in ("argosy:///first", "argosy:///second"):
        await world.stop()
        await world.start(provider_id=given).registration.registered.wait()
        assert meta.spec(world.api.one("nodes", NODE) or {}).get("providerID") == "argosy:///first"
