"""Reads the result of a Task's pod and selects its branches. Upstream: chaos-mesh `pkg/workflow/task`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

import orjson

from argosy._kube.cel.branch_conditions import evaluate
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client

MAX_OUTPUT_BYTES: Final = 128 << 10
"""The output is stored in the node's status, where escaping can make it several times longer."""


async def select_branches(client: Client, pod: JsonObject, branches: Sequence[JsonObject]) -> JsonObject:
    """Return the `conditionalBranchesStatus` of a Task whose pod has ended. Raises ApiError or ValueError."""
    container = meta.spec(pod)["containers"][0]["name"]
    states = [each["state"] for each in meta.status(pod).get("containerStatuses") or () if each["name"] == container]
    if not states or not states[0].get("terminated"):
        raise ValueError(f"the pod {meta.name(pod)} ended without an exit code; delete it to run it again")
    exit_code, output = states[0]["terminated"]["exitCode"], await read_output(client, pod, container)
    if len(output) > MAX_OUTPUT_BYTES and any("stdout" in each["expression"] for each in branches):
        raise ValueError(f"the pod {meta.name(pod)} printed more than {MAX_OUTPUT_BYTES >> 10} KiB")
    stdout = output[:MAX_OUTPUT_BYTES].decode(errors="replace").strip()
    results = [
        {
            "target": each["target"],
            "evaluationResult": str(evaluate(each["expression"], exit_code, stdout)),
        }
        for each in branches
    ]
    return {"branches": results, "context": [orjson.dumps({"exitCode": exit_code, "stdout": stdout}).decode()]}


async def read_output(client: Client, pod: JsonObject, container: str) -> bytes:
    """Return a container's log, cut one byte after the limit. Raises ApiError."""
    chunks = client.pods.log_chunks(
        meta.name(pod), namespace=meta.namespace(pod), container=container, limit_bytes=MAX_OUTPUT_BYTES + 1
    )
    return b"".join([chunk async for chunk in chunks])
