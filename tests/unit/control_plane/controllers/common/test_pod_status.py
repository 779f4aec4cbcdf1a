"""Tests for the pod status that controllers read and the conditions they write."""

from typing import Any

from argosy._kube.objects import conditions
from argosy._kube.objects.times import rfc3339
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.common import pod_status
from tests.support.scene import scene
from tests.unit.control_plane.controllers.world import World, pod, ready_status, run

TOLERANT: JsonObject = {"key": "k", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 60}


def running_pod(world: World, name: str = "web", **spec: Any) -> JsonObject:
    made = pod(name, node="n", spec={"tolerations": [TOLERANT], **spec}, **ready_status(world.host))
    made["status"]["startTime"] = rfc3339(world.host.clock.now())
    return made


@scene(run)
async def test_condition_written_from_a_stale_cache_keeps_newer_conditions(world: World) -> None:
    stale = world.api.put("pods", running_pod(world))
    later = {"type": "Ready", "status": "False", "reason": "ContainersNotReady"}
    world.api.change("pods", "default/web", {"status": {"conditions": [later]}})
    target = conditions.new_condition("DisruptionTarget", True, rfc3339(world.host.clock.now()))
    await pod_status.write_conditions(world.client.resource("", "v1", "pods"), stale, [target])
    found = world.api.all("pods")[0]
    assert conditions.is_true(found, "DisruptionTarget")
    assert not conditions.is_true(found, "Ready")
