"""Tests for the kubelet's health checks and their metrics."""

import asyncio

from argosy.node_agent.kubelet_api.healthz import STALE_S, Healthz
from tests.scene import scene
from tests.unit.node_agent.node_world import World, play


@scene(play)
async def test_checks_are_counted_by_their_result(world: World) -> None:
    assert world.agent is not None
    health = Healthz(world.agent.relister, world.host.clock)
    assert health.answer() == (200, "ok")
    world.runtime.is_up = False
    await asyncio.sleep(STALE_S + 1)
    assert health.answer()[0] == 500
    lines = health.metrics.text().decode().splitlines()
    assert 'kubernetes_healthcheck{name="syncloop",type="healthz"} 0' in lines
    assert 'kubernetes_healthchecks_total{name="ping",status="success",type="healthz"} 2' in lines
    assert 'kubernetes_healthchecks_total{name="syncloop",status="error",type="healthz"} 1' in lines
