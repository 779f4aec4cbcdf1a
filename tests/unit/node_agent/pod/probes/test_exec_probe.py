"""Tests for exec probes."""

from argosy.node_agent.pod.probes.exec_probe import probe_exec
from argosy.node_agent.pod.probes.probe import Subject
from argosy.node_agent.runtime.interface import ExecResult
from tests.scene import scene
from tests.unit.node_agent.node_world import World, make_pod, play


@scene(play)
async def test_a_command_may_name_the_variables_that_the_spec_gives(world: World) -> None:
    world.api.put("pods", make_pod())
    await world.running("default/web")
    (running,) = await world.runtime.list_containers()
    world.runtime.execs["check 8080 $(OTHER)"] = ExecResult(0, b"expanded", b"")
    subject = Subject({}, {"name": "main", "env": [{"name": "PORT", "value": "8080"}]}, running.id, ())
    result = await probe_exec(world.runtime, {"command": ["check", "$(PORT)", "$(OTHER)"]}, subject, 1)
    assert result.message == "expanded"
