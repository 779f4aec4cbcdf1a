"""Tests that the kubelet cleans up orphaned pod resources and nothing else."""

import asyncio

from argosy._kube.objects import meta
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


@scene(run_on_node)
async def test_stale_pod_list_does_not_clean_up_a_starting_pod(world: World) -> None:
    """The kubelet stopped before the sandbox existed, and its first list after restarting lacks the pod."""
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    uid = meta.uid(world.pod("default/web") or {})
    await world.stop()
    world.runtime.crash()
    world.api.lagging = True
    agent, cleared = world.start(), []
    setattr(agent.machine.cgroups, "pod_uids", lambda: [uid])  # noqa: B010
    setattr(agent.machine.cgroups, "remove", cleared.append)  # noqa: B010
    await asyncio.sleep(90)
    assert cleared == []
