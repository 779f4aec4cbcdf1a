"""Runs admission for the CONNECT operation, so that webhooks can deny exec, attach, port-forward and proxy."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from argosy.control_plane.apiserver.pipeline.admission.chain import AdmissionAttributes, AdmissionOperation
from argosy.control_plane.apiserver.pipeline.pipeline import RequestPipeline
from argosy.control_plane.apiserver.state.request import ApiRequest
from argosy.objects.types import JsonObject

OPTIONS_KINDS: Final = {
    "exec": "PodExecOptions",
    "attach": "PodAttachOptions",
    "portforward": "PodPortForwardOptions",
}
_FLAGS: Final = ("stdin", "stdout", "stderr", "tty")


async def admit_proxy(pipeline: RequestPipeline, request: ApiRequest, path: str) -> None:
    """Run admission for a proxy request. `path` is the part after `proxy`. Raises ApiError if it is denied."""
    options: JsonObject = {"kind": f"{request.resource.kind.kind}ProxyOptions", "apiVersion": "v1", "path": path}
    await pipeline.context.admission.admit(AdmissionAttributes(AdmissionOperation.CONNECT, request, options, None))


async def admit_pod_connect(
    pipeline: RequestPipeline, request: ApiRequest, query: Mapping[str, Sequence[str]]
) -> None:
    """Run admission for exec, attach or port-forward, with options from `query`. Raises ApiError if it is denied."""
    kind = OPTIONS_KINDS.get(request.subresource)
    if kind is not None:
        options = _options(kind, query)
        await pipeline.context.admission.admit(
            AdmissionAttributes(AdmissionOperation.CONNECT, request, options, None)
        )


def _options(kind: str, query: Mapping[str, Sequence[str]]) -> JsonObject:
    options: JsonObject = {"kind": kind, "apiVersion": "v1"}
    for name in _FLAGS:
        if name in query:
            options[name] = (query[name] or ("",))[-1].lower() not in ("0", "false")
    if query.get("container"):
        options["container"] = query["container"][-1]
    if "command" in query:
        options["command"] = list(query["command"])
    if "ports" in query:
        texts = [text for value in query["ports"] for text in value.split(",")]
        options["ports"] = [int(text) for text in texts if text.isascii() and text.isdigit()]
    return options
