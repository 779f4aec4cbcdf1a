"""Tests that pods are placed only on nodes that declare the features they need."""

import asyncio

from argosy._base.host import Host
from argosy.control_plane.scheduler.scheduler import Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run


@scene(run)
async def test_a_pod_waits_until_a_node_declares_its_feature(
    api: FakeApi, _scheduler: Scheduler, _host: Host
) -> None:
    api.put("nodes", node("n"))
    needy = pod("needy")
    needy["spec"]["containers"][0]["restartPolicyRules"] = [{"action": "RestartAllContainers"}]
    api.put("pods", needy)
    api.put("pods", pod("plain"))
    await asyncio.sleep(1)
    assert (api.node_of("needy"), api.node_of("plain")) == ("", "n")
    upgraded = node("n")
    upgraded["status"]["declaredFeatures"] = ["RestartAllContainersOnContainerExits"]
    api.put("nodes", upgraded)
    await asyncio.sleep(5)
    assert api.node_of("needy") == "n"
