"""TCP probes against a real port."""

from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult
from argosy.node_agent.pod.probes.tcp_probe import probe_tcp
from tests.support.scene import real_time, scene
from tests.unit.node_agent.pod.probe_cases import SUBJECT, probe_against_response


@scene(real_time)
async def test_tcp_outcomes() -> None:
    async def use(port: int) -> ProbeResult:
        return await probe_tcp({"port": port}, SUBJECT, 2.0)

    result = await probe_against_response(b"x", use)
    assert result.outcome is ProbeOutcome.SUCCESS
    closed: list[int] = []

    async def note(port: int) -> ProbeResult:
        closed.append(port)
        return ProbeResult(ProbeOutcome.UNKNOWN)

    await probe_against_response(b"x", note)
    refused = await probe_tcp({"port": closed[0]}, SUBJECT, 2.0)
    assert refused.outcome is ProbeOutcome.FAILURE
    assert refused.message == f"dial tcp 127.0.0.1:{closed[0]}: connect: connection refused"
