"""Log and Exec over gRPC: authorised as on REST, then `streaming.node` talks to the node agent.

`api.py` registers the two; it loads this module only when one of them is called.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Any, Final

import orjson

from argosy import background
from argosy.control_plane.apiserver.access.audit.record import Record
from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.edges.streaming import connect_admission, pods
from argosy.control_plane.apiserver.edges.streaming import node as nodes
from argosy.control_plane.apiserver.edges.streaming.dial import Dialer
from argosy.control_plane.apiserver.pipeline.pipeline import Pipeline, path_not_found
from argosy.control_plane.apiserver.state.request import Request, User
from argosy.objects import errors, meta
from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.streaming import remotecommand

MAX_OPTIONS_BYTES: Final = 1 << 20
REFUSAL_S: Final = 0.5
"""How long a refusal waits for what the client is still writing."""


class GrpcStreams:
    def __init__(self, pipeline: Pipeline, dialer: Dialer) -> None:
        self._pipeline = pipeline
        self._dialer = dialer

    async def _target(
        self, target: pb.Target, user: User, subresource: str, verb: str, record: Record | None
    ) -> tuple[JsonObject, JsonObject | None]:
        """(pod, its node). Raises ApiError 403, 404."""
        context = self._pipeline.context
        served = context.resources.require("", "pods")
        action = Action(user, verb, "", "pods", subresource, target.namespace, target.name)
        self._pipeline.authorization.check(action, record)
        if (target.group, target.resource) != ("", "pods"):
            raise path_not_found()
        pod = (await context.newest(Request(user, verb, served, target.namespace, target.name))).obj
        node = context.resources.require("", "nodes").cache.get(str(meta.spec(pod).get("nodeName", "")))
        return pod, node.obj if node is not None else None

    async def log(
        self, requests: AsyncIterator[bytes], user: User, record: Record | None = None
    ) -> AsyncIterator[bytes]:
        """Chunks of a container's log. Raises ApiError."""
        message = pb.LogRequest.FromString(await anext(requests, b""))
        pod, node = await self._target(message.target, user, "log", "get", record)
        chunks = nodes.open_log(self._dialer, pod, node, query_of(message.options_json))
        async with contextlib.aclosing(chunks):
            async for chunk in chunks:
                yield pb.Chunk(data=chunk).SerializeToString()

    async def exec(
        self, requests: AsyncIterator[bytes], user: User, record: Record | None = None
    ) -> AsyncIterator[bytes]:
        """Frames of a command's channels; the last is its Status on channel 3. Raises ApiError."""
        try:
            running = await self._begin(requests, user, record)
        except errors.ApiError:
            await _read_on(requests)
            raise
        incoming = background.spawn(_forward(requests, running), "exec input")
        try:
            async with contextlib.aclosing(running.output()) as output:
                async for channel, data in output:
                    yield pb.ExecFrame(channel=channel, data=data).SerializeToString()
        finally:
            incoming.cancel()
            await asyncio.gather(incoming, return_exceptions=True)
            await running.close()

    async def _begin(self, requests: AsyncIterator[bytes], user: User, record: Record | None) -> nodes.Command:
        """Raises ApiError."""
        first = pb.ExecFrame.FromString(await anext(requests, b""))
        if not first.HasField("start"):
            raise errors.bad_request("the first frame of Exec names the target and the options")
        pod, node = await self._target(first.start.target, user, "exec", "create", record)
        query, target = query_of(first.start.options_json), first.start.target
        served = self._pipeline.context.resources.require("", "pods")
        request = Request(user, "create", served, target.namespace, target.name, "exec", audit=record)
        await connect_admission.admit(self._pipeline, request, query)
        options = pods.command_options(pod, query, command=True)
        if node is None:
            raise errors.not_found("", "nodes", str(meta.spec(pod).get("nodeName", "")))
        return await nodes.open_exec(self._dialer, pod, node, options)


async def _read_on(requests: AsyncIterator[bytes]) -> None:
    """Until the client has written all, or for a while: a write that is under way when a status comes hides it from
    users of gRPC's own library (grpc/grpc#36066)."""
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(REFUSAL_S):
            async for _ in requests:
                pass


async def _forward(requests: AsyncIterator[bytes], running: nodes.Command) -> None:
    """The client's frames to the command; its end is the end of standard input."""
    async for body in requests:
        frame = pb.ExecFrame.FromString(body)
        await running.send(frame.channel, frame.data)
    await running.send(remotecommand.CLOSE, bytes((remotecommand.STDIN,)))


def query_of(options: bytes) -> dict[str, list[str]]:
    """PodLogOptions or PodExecOptions as the query parameters that REST has for them. Raises ApiError 400."""
    if len(options) > MAX_OPTIONS_BYTES:
        raise errors.too_large("the options are too large")
    try:
        given: Any = orjson.loads(options) if options else {}
    except orjson.JSONDecodeError as error:
        raise errors.bad_request(f"the options are no JSON: {error}") from None
    if not isinstance(given, dict):
        raise errors.bad_request("the options must be an object")
    query: dict[str, list[str]] = {}
    for name, value in given.items():
        if name in ("apiVersion", "kind") or value is None:
            continue
        values = value if isinstance(value, list) else [value]
        query[name] = [str(item).lower() if isinstance(item, bool) else str(item) for item in values]
    return query
