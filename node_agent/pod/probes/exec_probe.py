"""The exec probe, which runs a command in the container and succeeds on exit code 0."""

import re

from argosy._diagnosis.pod_facts import ProbeResponse
from argosy._kube.objects.types import JsonObject
from argosy._kube.variables import expand_variables
from argosy.node_agent.pod.probes.probe import ProbeOutcome, ProbeResult, ProbeTarget
from argosy.node_agent.runtime.interface import TIMEOUT, UNAVAILABLE, Runtime, RuntimeFailure

MAX_OUTPUT_BYTES = 10 << 10
_FROZEN = re.compile(r"container `\w+` is paused|cannot exec in a paused container")
"""How crun and runc refuse to run a command in a frozen container. The CRI has no error code for it."""


async def probe_exec(runtime: Runtime, action: JsonObject, subject: ProbeTarget, timeout_s: float) -> ProbeResult:
    """Run an exec probe's command in the container. It succeeds on exit code 0, and fails on another code or a
    timeout.
    """
    given = {item["name"]: str(item.get("value") or "") for item in subject.container.get("env") or []}
    command = [expand_variables(str(word), given) for word in action.get("command") or []]
    try:
        done = await runtime.exec_sync(subject.container_id, command, timeout_s)
    except RuntimeFailure as failure:
        shown = " ".join(command)
        if failure.reason == TIMEOUT:
            return ProbeResult(ProbeOutcome.FAILURE, f'command timed out: "{shown}" timed out after {timeout_s:g}s')
        if _FROZEN.search(failure.message):
            # An unknown result is discarded, which would keep a container ready and alive throughout a pause fault.
            return ProbeResult(ProbeOutcome.FAILURE, f'"{shown}" cannot run because the container is paused')
        if failure.reason == UNAVAILABLE:
            return ProbeResult(ProbeOutcome.UNKNOWN, failure.message)
        return ProbeResult(ProbeOutcome.UNKNOWN, f"rpc error: code = Unknown desc = {failure.message}")
    text = (done.stdout + done.stderr)[:MAX_OUTPUT_BYTES].decode("utf-8", "replace")
    if done.exit_code == 0:
        return ProbeResult(ProbeOutcome.SUCCESS, text)
    return ProbeResult(ProbeOutcome.FAILURE, text, response=ProbeResponse(done.exit_code, ""))
