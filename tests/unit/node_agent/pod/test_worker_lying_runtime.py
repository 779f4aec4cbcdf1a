"""Tests that pods are retried at a safe rate when the runtime reports wrong state."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import pytest

from argosy.node_agent.runtime.interface import ContainerState, ContainerStatus, Sandbox, SandboxConfig
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node

RuntimeFault = Callable[[Callable[..., Awaitable[Any]]], Callable[..., Awaitable[Any]]]


def override_fields(**lies: object) -> RuntimeFault:
    """Return a wrapper that overrides these fields in every result of a runtime call."""

    def wrap(real: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
        async def call(*arguments: object) -> Any:
            found: Sandbox | ContainerStatus | list[Any] = await real(*arguments)
            if isinstance(found, list):
                return [replace(item, **lies) for item in found]
            return replace(found, **lies)  # type: ignore[arg-type]

        return call

    return wrap


def return_empty(_real: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
    async def call(*_arguments: object) -> list[Any]:
        return []

    return call


RUNTIME_FAULTS: dict[str, dict[str, RuntimeFault]] = {
    "no address": {"sandbox_status": override_fields(ips=())},
    "no sandbox is ready": {"sandbox_status": override_fields(ready=False)},
    "no container is there": {"list_containers": return_empty},
    "nobody knows how containers are": {
        "list_containers": override_fields(state=ContainerState.UNKNOWN),
        "container_status": override_fields(state=ContainerState.UNKNOWN),
    },
    "started, and was not": {"start_container": return_empty},
}


async def count_created(world: World) -> int:
    """Return how many sandboxes and containers are created in the next minute."""
    runtime, count = world.runtime, world.runtime._count
    await asyncio.sleep(60)
    return runtime._count - count


@pytest.mark.parametrize("lie", RUNTIME_FAULTS)
@scene(run_on_node)
async def test_inconsistent_runtime_causes_bounded_retries(world: World, *, lie: str) -> None:
    real = {name: getattr(world.runtime, name) for name in RUNTIME_FAULTS[lie]}
    for name, wrap in RUNTIME_FAULTS[lie].items():
        setattr(world.runtime, name, wrap(real[name]))
    world.api.put("pods", make_pod())
    assert 1 <= await count_created(world) <= 12
    for name, method in real.items():
        setattr(world.runtime, name, method)
    await world.wait_until(lambda: world.condition("default/web", "Ready") == "True", limit_s=100)


@scene(run_on_node)
async def test_sandboxes_that_die_at_once_are_recreated_with_backoff(world: World) -> None:
    run = world.runtime.run_sandbox

    async def run_and_die(config: SandboxConfig) -> str:
        identity = await run(config)
        world.runtime.kill_sandbox(identity)
        return identity

    setattr(world.runtime, "run_sandbox", run_and_die)  # noqa: B010
    world.api.put("pods", make_pod())
    assert 3 <= await count_created(world) <= 12
