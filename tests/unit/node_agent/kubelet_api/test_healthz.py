"""Tests for the kubelet's health checks and their metrics."""

import asyncio

from argosy.node_agent.kubelet_api.healthz import MAX_RELIST_AGE_S, Healthz
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, run_on_node


@scene(run_on_node)
async def test_checks_are_counted_by_their_result(world: World) -> None:
    assert world.agent is not None
    health = Healthz(world.agent.relister, world.host.clock)
    assert health.check_health() == (200, "ok")
    world.runtime.is_up = False
    await asyncio.sleep(MAX_RELIST_AGE_S + 1)
    assert health.check_health()[0] == 500
    lines = health.metrics.render().decode().splitlines()
    assert 'kubernetes_healthcheck{name="syncloop",type="healthz"} 0' in lines
    assert 'kubernetes_healthchecks_total{name="ping",status="success",type="healthz"} 2' in lines
    assert 'kubernetes_healthchecks_total{name="syncloop",status="error",type="healthz"} 1' in lines
