"""Tests for how scheduler profiles affect pod placement."""

import asyncio
import json
from typing import Any

import pytest

from argosy._base.host import Host
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.framework.test_volume_claims import (
    make_pvc,
    pod_with_pvcs,
    scheduling_message,
    storage_class,
    volume,
)
from tests.unit.control_plane.scheduler.test_scheduler import owner, replica_set
from tests.unit.control_plane.scheduler.test_scheduler_waking import GATE, REQUIRED, TAINT, WEB, ZONE, web_affinity
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run

GPU = "example.com/gpu"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
IN_ZONE = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["1"]}]}
ZONE_PREFERENCE = [{"weight": 1, "preference": IN_ZONE}]
LIKES_WEB = {"podAffinity": {PREFERRED: [{"weight": 9, "podAffinityTerm": web_affinity("x")["x"][REQUIRED][0]}]}}
SMALL, LARGE = node("small", labels={ZONE: "1"}), node("large", "8", "16Gi", labels={ZONE: "2"})
REQUESTS = {"cpu": "1", "memory": "2Gi"}


def arguments(name: str, **given: Any) -> JsonObject:
    return {"pluginConfig": [{"name": name, "args": given}]}


def strategy(kind: str, **more: Any) -> JsonObject:
    return arguments("NodeResourcesFit", scoringStrategy={"type": kind, **more})


def ratio(*points: tuple[int, int], **more: Any) -> JsonObject:
    shape = [{"utilization": used, "score": score} for used, score in points]
    return strategy("RequestedToCapacityRatio", requestedToCapacityRatio={"shape": shape}, **more)


def disable_plugin(point: str, name: str) -> JsonObject:
    return {"plugins": {point: {"disabled": [{"name": name}]}}}


def spread(**given: Any) -> JsonObject:
    constraint = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", **given}
    return arguments("PodTopologySpread", defaultingType="List", defaultConstraints=[constraint])


def gpus(name: str, count: int) -> JsonObject:
    return node(name, extra={GPU: str(count)})


WEB_POD_OPTIONS = {"labels": WEB, "owner": owner("web"), **REQUESTS}
WEB_ON_LARGE = pod("web", labels=WEB, nodeName="large")
CASES: dict[str, tuple[JsonObject, list[JsonObject], dict[str, Any], tuple[str, str]]] = {
    "MostAllocated": (strategy("MostAllocated"), [SMALL, LARGE], REQUESTS, ("large", "small")),
    "a rising shape": (ratio((0, 0), (100, 10)), [SMALL, LARGE], REQUESTS, ("large", "small")),
    "a shape with a peak": (
        ratio((0, 0), (25, 10), (50, 0)),
        [SMALL, LARGE, node("tiny", "2", "4Gi")],
        REQUESTS,
        ("large", "small"),
    ),
    "devices are packed": (
        strategy("MostAllocated", resources=[{"name": GPU, "weight": 5}, {"name": "cpu"}]),
        [
            node("small", "2", "4Gi", extra={GPU: "8"}),
            node("large", extra={GPU: "2"}),
            node("huge", "8", "16Gi", extra={GPU: "8"}),
        ],
        {**REQUESTS, "extra": {GPU: "1"}},
        ("huge", "large"),
    ),
    "devices are balanced": (
        arguments("NodeResourcesBalancedAllocation", resources=[{"name": name} for name in ("cpu", "memory", GPU)]),
        [node("large", "4200m", "8600Mi", extra={GPU: "1"}), gpus("small", 4)],
        {**REQUESTS, "extra": {GPU: "1"}},
        ("large", "small"),
    ),
    "a weight": (
        {"plugins": {"score": {"enabled": [{"name": "NodeResourcesFit", "weight": 50}]}}},
        [SMALL, LARGE],
        {**REQUESTS, "affinity": {"nodeAffinity": {PREFERRED: ZONE_PREFERENCE}}},
        ("small", "large"),
    ),
    "a score is off": (
        disable_plugin("score", "NodeAffinity"),
        [SMALL, LARGE],
        {**REQUESTS, "affinity": {"nodeAffinity": {PREFERRED: ZONE_PREFERENCE}}},
        ("small", "large"),
    ),
    "a filter is off": (disable_plugin("filter", "TaintToleration"), [node("a", taints=TAINT)], {}, ("", "a")),
    "off everywhere": (disable_plugin("multiPoint", "NodeResourcesFit"), [SMALL], {"cpu": "9"}, ("", "small")),
    "no scores": (disable_plugin("score", "*"), [SMALL, LARGE], {"cpu": "5"}, ("large", "large")),
    "no gates": (disable_plugin("preEnqueue", "SchedulingGates"), [SMALL], {"schedulingGates": GATE}, ("", "small")),
    "no preemption": (
        disable_plugin("postFilter", "DefaultPreemption"),
        [SMALL, pod("low", "4", nodeName="small")],
        {"cpu": "4", "priority": 1},
        ("small", ""),
    ),
    "an ignored resource": (
        arguments("NodeResourcesFit", ignoredResources=[GPU]),
        [SMALL],
        {"extra": {GPU: "1"}},
        ("", "small"),
    ),
    "an ignored group": (
        arguments("NodeResourcesFit", ignoredResourceGroups=["example.com"]),
        [SMALL],
        {"extra": {GPU: "1"}},
        ("", "small"),
    ),
    "cpu is never ignored": (
        arguments("NodeResourcesFit", ignoredResources=["cpu"]),
        [SMALL],
        {"cpu": "9"},
        ("", ""),
    ),
    "added affinity": (
        arguments("NodeAffinity", addedAffinity={REQUIRED: {"nodeSelectorTerms": [IN_ZONE]}}),
        [SMALL, LARGE],
        REQUESTS,
        ("large", "small"),
    ),
    "an added wish": (
        arguments("NodeAffinity", addedAffinity={PREFERRED: ZONE_PREFERENCE}),
        [SMALL, LARGE],
        REQUESTS,
        ("large", "small"),
    ),
    "a default constraint": (
        spread(),
        [node("small", pods=0, labels={ZONE: "1"}), LARGE, WEB_ON_LARGE],
        WEB_POD_OPTIONS,
        ("large", ""),
    ),
    "no default constraints": (
        arguments("PodTopologySpread", defaultingType="List"),
        [SMALL, LARGE, WEB_ON_LARGE],
        WEB_POD_OPTIONS,
        ("small", "large"),
    ),
    "others' needs weigh nothing": (
        arguments("InterPodAffinity", hardPodAffinityWeight=0),
        [SMALL, LARGE, pod("x", nodeName="small", affinity=web_affinity("podAffinity"))],
        {"labels": WEB, **REQUESTS},
        ("small", "large"),
    ),
    "others' wishes are ignored": (
        arguments("InterPodAffinity", ignorePreferredTermsOfExistingPods=True),
        [SMALL, LARGE, pod("x", nodeName="small", affinity=LIKES_WEB)],
        {"labels": WEB, **REQUESTS},
        ("small", "large"),
    ),
    "one candidate is enough": (
        arguments("DefaultPreemption", minCandidateNodesAbsolute=1),
        [node("a"), node("b"), pod("x", "4", nodeName="a", priority=2), pod("y", "4", nodeName="b")],
        {"cpu": "4", "priority": 9},
        ("b", "a"),
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_profile_changes_placement_from_the_default(case: str) -> None:
    profile, there, spec, expected = CASES[case]
    file = "profiles: " + json.dumps([{"schedulerName": "default-scheduler"}, {"schedulerName": "other", **profile}])
    found = []

    async def place(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
        api.put("replicasets", replica_set("web"))
        for obj in there:
            api.put(f"{obj['kind'].lower()}s", obj)
        api.put("pods", pod("p", **spec, schedulerName="other" if found else "default-scheduler"))
        await asyncio.sleep(5)
        found.append(api.node_of("p"))

    run(place, file)
    run(place, file)
    assert tuple(found) == expected


@scene(run, "profiles: [{schedulerName: one}, {schedulerName: two}]")
async def test_profiles_share_nodes_and_emit_events_under_their_own_names(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", SMALL)
    for name in ("one", "two", "default-scheduler"):
        api.put("pods", pod(name, "3", schedulerName=name))
    await asyncio.sleep(1)
    events = [obj for (plural, _), obj in api.objects.items() if plural == "events"]
    assert {(obj["reportingController"], obj["reason"]) for obj in events} == {
        ("one", "Scheduled"),
        ("two", "FailedScheduling"),
    }


@scene(run, "percentageOfNodesToScore: 50\nprofiles: " + json.dumps([strategy("MostAllocated")]))
async def test_only_a_sample_of_many_nodes_is_scored(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    for number in range(240):
        api.put("nodes", node(f"n{number}"))
    for number in range(12):
        api.put("pods", pod(f"p{number}", "200m", "400Mi"))
    await asyncio.sleep(1)
    assert 1 < len(api.nodes_of_pods()) < 12


@scene(run, "profiles: " + json.dumps([arguments("VolumeBinding", bindTimeoutSeconds=7)]))
async def test_volume_binding_timeout_comes_from_the_profile(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", SMALL)
    api.put("storageclasses", storage_class("local", provisioner="example.com/slow"))
    api.put("persistentvolumeclaims", make_pvc("data"))
    api.put("pods", pod_with_pvcs("p", "data"))
    await asyncio.sleep(7.5)
    assert "context deadline exceeded" in scheduling_message(api, "p")


@scene(run, "profiles: " + json.dumps([disable_plugin("filter", "*")]))
async def test_pvcs_must_exist_even_with_filters_disabled(api: FakeApi, _scheduler: Scheduler, _host: Host) -> None:
    api.put("nodes", SMALL)
    api.put("pods", pod_with_pvcs("p", "data"))
    await asyncio.sleep(2)
    assert 'persistentvolumeclaim "data" not found' in scheduling_message(api, "p")
    api.put("persistentvolumes", volume("disk", "elsewhere"))
    api.put("persistentvolumeclaims", make_pvc("data", volume="disk"))
    await asyncio.sleep(2)
    assert api.node_of("p") == "small"
