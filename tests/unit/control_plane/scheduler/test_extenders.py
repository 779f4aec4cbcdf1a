"""Tests for scheduler extenders: their requests, the effect of their responses, and which pods wait for them."""

import asyncio
import json
from collections.abc import Callable
from typing import Any

import pytest

from argosy._base.host import Host
from argosy._kube.objects.types import JsonObject
from argosy._wire.http import Request, Response
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import scheduling_message
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run

GPU = "example.com/gpu"
ONE_GPU = {GPU: "1"}
MANAGES = {"managedResources": [{"name": GPU, "ignoredByScheduler": True}]}


def extender(*verbs: str, host: str = "one", **more: Any) -> JsonObject:
    named = {f"{verb}Verb": verb for verb in verbs}
    return {"urlPrefix": f"http://{host}/", "nodeCacheCapable": True, "weight": 1, **named, **more}


def file(*extenders: JsonObject) -> str:
    return f"extenders: {json.dumps(extenders)}"


def serve(api: FakeApi, answer: Callable[[Any], Any], host: str = "one", takes_s: float = 0) -> list[JsonObject]:
    """Serve a fake extender, and return the list to which its requests are appended."""
    asked: list[JsonObject] = []

    async def handle(request: Request) -> Response:
        asked.append(question := json.loads(request.body))
        await asyncio.sleep(takes_s)
        given = answer(question)
        return given if isinstance(given, Response) else Response(200, {}, json.dumps(given).encode())

    api.http.serve(f"{host}:80", handle)
    return asked


def accept(question: JsonObject) -> JsonObject:
    return {"NodeNames": question["NodeNames"]}


def nodes(api: FakeApi) -> None:
    for name, cpu in (("a", "16"), ("b", "8"), ("c", "4")):
        api.put("nodes", node(name, cpu))


@scene(run, file(extender("filter", host="two", ignorable=True), extender("filter", nodeCacheCapable=False)))
async def test_filter_extenders_are_chained_and_ignorable_ones_run_last(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    nodes(api)
    api.put("nodes", node("full", pods=0))
    first = serve(api, lambda question: {"nodes": {"items": question["Nodes"]["items"][1:]}})
    second = serve(api, lambda _: {"nodenames": ["c"]}, "two")
    api.put("pods", pod("p"))
    await asyncio.sleep(1)
    assert [item["metadata"]["name"] for item in first[0]["Nodes"]["items"]] == ["a", "b", "c"]
    assert (second[0]["NodeNames"], second[0]["Pod"]["metadata"]["name"], api.node_of("p")) == (["b", "c"], "p", "c")


@pytest.mark.parametrize(("weight", "where"), [(1, "a"), (3, "c")])
def test_extender_score_is_scaled_by_ten_times_its_weight(weight: int, where: str) -> None:
    async def place(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
        nodes(api)
        serve(api, lambda _: [{"Host": "c", "Score": 1}, {"host": "unknown", "score": 10}])
        api.put("pods", pod("p", "3", "4Gi"))
        await asyncio.sleep(1)
        assert api.node_of("p") == where

    run(place, file(extender("prioritize", weight=weight), extender("prioritize", host="away")))


@scene(run, file(extender("filter")))
async def test_extender_reasons_are_reported_and_node_annotations_trigger_a_retry(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    nodes(api)
    serve(api, lambda _: {"FailedNodes": {"a": "busy"}, "FailedAndUnresolvableNodes": {"b": "no card"}})
    api.put("pods", pod("p"))
    await asyncio.sleep(30)
    assert scheduling_message(api, "p") == (
        "0/3 nodes are available: 1 busy, 1 no card, 1 node(s) weren't accepted by an extender. preemption: "
        "0/3 nodes are available: 1 No preemption victims found for incoming pod, "
        "2 Preemption is not helpful for scheduling."
    )
    serve(api, accept)
    noted = node("c")
    noted["metadata"]["annotations"] = {"cards": "1"}
    api.put("nodes", noted)
    await asyncio.sleep(0.1)
    assert api.node_of("p")


@pytest.mark.parametrize(
    ("answer", "message"),
    [
        ({"Error": "no licence"}, "no licence"),
        (Response(503, {}, b""), "failed filter with extender at URL http://one/filter, code 503"),
        (Response(200, {}, b"<html>"), "invalid response"),
        ([1], "expected dict, got list"),
        ({"Nodes": {"items": [7]}}, "invalid response"),
        ({"NodeNames": ["z"]}, 'claims a filtered node "z"'),
    ],
)
@scene(run, file(extender("filter", **MANAGES), extender("filter", ignorable=True)))
async def test_extender_failure_blocks_the_pod_unless_ignorable(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, answer: object, message: str
) -> None:
    nodes(api)
    serve(api, lambda _: answer)
    api.put("pods", pod("gpu", extra=ONE_GPU))
    api.put("pods", pod("plain"))
    await asyncio.sleep(0.5)
    assert message in scheduling_message(api, "gpu") and api.node_of("plain")
    serve(api, accept)
    await asyncio.sleep(1)
    assert api.node_of("gpu")


@scene(run, file(extender("filter", httpTimeout="3s", **MANAGES), extender("filter", host="two")), parallel_binds=1)
async def test_slow_extender_delays_only_its_own_pods_in_priority_order(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    nodes(api)
    asked = serve(api, accept, takes_s=60)
    serve(api, accept, "two")
    for number in range(3):
        api.put("pods", pod(f"gpu-{number}", extra=ONE_GPU, priority=number + 1))
    api.put("pods", pod("plain"))
    await asyncio.sleep(0.1)
    assert api.node_of("plain") and [question["Pod"]["metadata"]["name"] for question in asked] == ["gpu-2"]
    await asyncio.sleep(3)
    assert (
        "no response within 3 s" in scheduling_message(api, "gpu-2")
        and asked[1]["Pod"]["metadata"]["name"] == "gpu-1"
    )


@scene(run, file(extender("filter", **MANAGES)))
async def test_capacity_taken_during_an_extender_call_is_not_assigned_twice(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    serve(api, accept, takes_s=2)
    api.put("pods", pod("gpu", "3", extra=ONE_GPU))
    await asyncio.sleep(1)
    api.put("pods", pod("plain", "3"))
    await asyncio.sleep(2)
    assert api.node_of("plain") == "a" and "1 Insufficient cpu" in scheduling_message(api, "gpu")


@scene(run, file(extender("filter")))
async def test_cluster_events_during_an_extender_call_are_not_lost(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    serve(api, lambda question: {"NodeNames": question["NodeNames"][1:]}, takes_s=2)
    api.put("pods", pod("p"))
    await asyncio.sleep(1)
    api.put("nodes", node("b"))
    await asyncio.sleep(5)
    assert api.node_of("p") == "b"
    api.put("pods", pod("deleted"))
    await asyncio.sleep(1)
    api.remove("pods", "default/deleted")
    await asyncio.sleep(30)
    assert api.bindings == 1


@scene(run, file(extender("bind", **MANAGES)), parallel_binds=1)
async def test_bind_extender_binds_its_own_pods_without_blocking_others(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("a"))
    asked = serve(api, lambda _: {"Error": "not yet"}, takes_s=2)
    api.put("pods", pod("gpu", extra=ONE_GPU))
    api.put("pods", pod("plain"))
    await asyncio.sleep(0.1)
    assert api.node_of("plain") and asked == [
        {"PodName": "gpu", "PodNamespace": "default", "PodUID": "uid-gpu", "Node": "a"}
    ]
    await asyncio.sleep(2)
    assert "not yet" in scheduling_message(api, "gpu")
    again = serve(api, lambda _: {})
    await asyncio.sleep(30)
    assert (len(again), api.bindings) == (1, 1)


@pytest.mark.parametrize(
    ("victims", "deleted", "message"),
    [
        ({"b": {"Pods": [{"UID": "uid-on-b"}]}}, ["on-b"], ""),
        ({}, [], "preemption: no candidate node for preemption"),
        ({"b": {"Pods": []}}, [], 'expected at least one victim pod on node "b"'),
        ({"b": {"Pods": [{"UID": "uid-on-a"}]}}, [], "but the pod is not found on that node"),
    ],
)
@scene(run, file(extender("preempt")))
async def test_preempt_extender_has_the_final_say_on_victims(
    api: FakeApi, _scheduler: Scheduler, _host: Host, *, victims: JsonObject, deleted: list[str], message: str
) -> None:
    for priority, name in enumerate("ab"):
        api.put("nodes", node(name))
        api.put("pods", pod(f"on-{name}", "4", nodeName=name, priority=priority))
    asked = serve(api, lambda _: {"NodeNameToMetaVictims": victims})
    api.put("pods", pod("p", "4", priority=9))
    await asyncio.sleep(5)
    assert asked[0]["NodeNameToMetaVictims"]["a"] == {"Pods": [{"UID": "uid-on-a"}], "NumPDBViolations": 0}
    assert (
        api.deletions == deleted
        and message in scheduling_message(api, "p")
        and api.node_of("p") == ("b" if deleted else "")
    )


@scene(run, file(extender("filter", host="cards.kube-system.svc")))
async def test_extender_url_with_a_service_name_resolves_to_its_endpoint(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    nodes(api)
    api.put("pods", pod("p"))
    await asyncio.sleep(0.5)
    assert "the Service kube-system/cards has no ready endpoint" in scheduling_message(api, "p")
    serve(api, accept, "10.244.0.9")
    metadata = {"name": "cards-1", "namespace": "kube-system", "labels": {"kubernetes.io/service-name": "cards"}}
    api.put("endpointslices", {"metadata": metadata, "endpoints": [{"addresses": ["10.244.0.9"]}]})
    await asyncio.sleep(1)
    assert api.node_of("p")
