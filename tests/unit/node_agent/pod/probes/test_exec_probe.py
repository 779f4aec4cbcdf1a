"""Tests for exec probes."""

from unittest.mock import AsyncMock

from argosy.node_agent.pod.probes.exec_probe import probe_exec
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeTarget
from argosy.node_agent.runtime.interface import ExecResult, RuntimeFailure
from tests.support.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, run_on_node


@scene(run_on_node)
async def test_a_command_may_name_the_variables_that_the_spec_gives(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.wait_for_ready("default/web")
    (running,) = await world.runtime.list_containers()
    world.runtime.exec_results["check 8080 $(OTHER)"] = ExecResult(0, b"expanded", b"")
    subject = ProbeTarget({}, {"name": "main", "env": [{"name": "PORT", "value": "8080"}]}, running.id, ())
    result = await probe_exec(world.runtime, {"command": ["check", "$(PORT)", "$(OTHER)"]}, subject, 1)
    assert result.message == "expanded"


@scene(run_on_node)
async def test_a_missing_command_named_timeout_is_not_a_timeout(world: World, *, monkeypatch) -> None:
    async def fail(*_arguments: object) -> ExecResult:
        raise RuntimeFailure('exec: "timeout": executable file not found in $PATH')

    monkeypatch.setattr(world.runtime, "exec_sync", fail)
    result = await probe_exec(world.runtime, {"command": ["timeout", "1", "true"]}, ProbeTarget({}, {}, "id", ()), 1)
    assert result.outcome is ProbeOutcome.UNKNOWN


@scene(run_on_node)
async def test_the_probe_of_a_frozen_container_fails(world: World, *, monkeypatch) -> None:
    subject = ProbeTarget({}, {}, "id", ())
    for refusal in ("the container `id` is paused", "cannot exec in a paused container"):
        failure = RuntimeFailure(f"OCI runtime exec failed: {refusal}: unknown")
        monkeypatch.setattr(world.runtime, "exec_sync", AsyncMock(side_effect=failure))
        result = await probe_exec(world.runtime, {"command": ["true"]}, subject, 1)
        assert result.outcome is ProbeOutcome.FAILURE
