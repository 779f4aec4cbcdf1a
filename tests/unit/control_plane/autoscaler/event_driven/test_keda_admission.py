"""Tests for KEDA's admission checks, against an in-memory API."""

from typing import Any

import pytest

from argosy._kube.objects.times import rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.controller import Context, run_controllers
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven.keda_admission import KedaAdmission
from argosy.control_plane.autoscaler.event_driven.scaled_objects.keda import KedaController
from tests.support.scene import scene
from tests.unit.control_plane.autoscaler.event_driven.scaled_objects.test_keda import CPU, REDIS, scaled_object
from tests.unit.control_plane.controllers.world import World, deployment, run

NAMED = {**REDIS, "name": "queue"}


async def find_denial(admission: KedaAdmission, item: JsonObject, **request: Any) -> str:
    response = (await admission.review({"request": {"object": item, **request}}))["response"]
    return "" if response["allowed"] else response["status"]["message"]


def with_modifiers(**modifiers: str) -> JsonObject:
    return scaled_object(triggers=[NAMED], advanced={"scalingModifiers": modifiers})


@pytest.mark.parametrize(
    ("item", "words"),
    [
        (scaled_object(triggers=[CPU], minReplicaCount=1), "doesn't have the cpu request defined"),
        (scaled_object(triggers=[CPU, REDIS], scaleTargetRef={"name": "gone"}), '"gone" not found'),
        (scaled_object(scaleTargetRef={"name": "web", "kind": "Deploymnet"}), "no matches for kind"),
        (scaled_object(triggers=[NAMED, NAMED]), "defined multiple times"),
        (scaled_object(idleReplicaCount=0), "IdleReplicaCount=0 must be less than MinReplicaCount=0"),
        (scaled_object("n" * 55), "is 64 characters long"),
        (scaled_object(triggers=[CPU], fallback={"replicas": 1}), "that is not cpu or memory"),
        (scaled_object(fallback={"behavior": "scalingModifiers"}), "requires scalingModifiers.formula"),
        (scaled_object(triggers=[{"type": "cpu", "metadata": {"type": "Utilization"}}]), "use 'metricType'"),
        (scaled_object(triggers=[{"type": "cron", "metadata": {"start": "@daily"}}]), "does not accept descriptors"),
        (with_modifiers(target="1"), "Formula is mandatory"),
        (with_modifiers(formula="queue"), "target is empty"),
        (with_modifiers(formula="queue", target="0"), "error validating target"),
        (with_modifiers(formula="qeueu", target="1"), "error validating formula"),
        ({**scaled_object(triggers=[NAMED, NAMED]), "kind": "ScaledJob"}, "defined multiple times"),
        (
            {"kind": "TriggerAuthentication", "spec": {"podIdentity": {"provider": "aws", "externalID": "a"}}},
            "requires roleArn",
        ),
    ],
)
@scene(run)
async def test_mistake_is_rejected_unless_it_was_stored_so(world: World, *, item: JsonObject, words: str) -> None:
    world.api.put("deployments", deployment())
    admission = KedaAdmission(world.client)
    assert words in await find_denial(admission, item)
    for spec in (item["spec"], {**item["spec"], "maxReplicaCount": 7}):
        assert not await find_denial(admission, {**item, "spec": spec}, oldObject=item)


@scene(run)
async def test_cpu_trigger_needs_a_request_from_somewhere_and_a_minimum(world: World) -> None:
    world.api.put("deployments", deployment())
    admission, item = KedaAdmission(world.client), scaled_object(triggers=[CPU], minReplicaCount=1)
    assert await find_denial(admission, item, oldObject=scaled_object())
    assert not await find_denial(admission, item, dryRun=True)
    limits = [{"type": "Container", "defaultRequest": {"cpu": "100m"}}]
    world.api.put("limitranges", {"metadata": {"name": "a", "namespace": "default"}, "spec": {"limits": limits}})
    assert not await find_denial(admission, item)
    assert "minReplica is 0" in await find_denial(admission, scaled_object(triggers=[CPU]))
    assert not await find_denial(
        admission, scaled_object(triggers=[CPU, REDIS], idleReplicaCount=0, minReplicaCount=0)
    )


@scene(run)
async def test_rival_autoscalers_are_rejected_unless_kedas_operator_runs(world: World) -> None:
    admission = KedaAdmission(world.client)
    world.api.put("scaledobjects", scaled_object("first"))
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "api"}
    hpa = {"metadata": {"name": "own", "namespace": "default"}, "spec": {"scaleTargetRef": target}}
    world.api.put("horizontalpodautoscalers", hpa)
    context = Context(Config(api_servers=("api:6444",)), world.host, world.client)
    world.start(run_controllers(context, [KedaController], lambda made: setattr(admission, "controller", made[0])))
    await world.settle(1)

    def for_workload(name: str, hpa_name: str, **notes: str) -> JsonObject:
        advanced = {"horizontalPodAutoscalerConfig": {"name": hpa_name}}
        return scaled_object("second", notes, scaleTargetRef={"name": name}, advanced=advanced)

    assert not await find_denial(admission, scaled_object("first"))
    assert "by the ScaledObject 'first'" in await find_denial(admission, scaled_object("second"))
    assert "the HPA 'keda-hpa-first'" in await find_denial(admission, for_workload("db", "keda-hpa-first"))
    assert "by the hpa 'own'" in await find_denial(admission, for_workload("api", "own"))
    transfer = {"scaledobject.keda.sh/transfer-hpa-ownership": "true"}
    assert not await find_denial(admission, for_workload("api", "own", **transfer))
    spec = {"holderIdentity": "keda", "renewTime": rfc3339_micro(world.host.clock.now())}
    world.api.put("leases", {"metadata": {"name": "operator.keda.sh", "namespace": "keda"}, "spec": spec})
    await world.settle(1)
    assert not await find_denial(admission, scaled_object("second"))
