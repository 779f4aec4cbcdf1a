"""Performs the calls of argosy.v1.Api over the Kubernetes REST API, so that the client works with any cluster.

JSON responses are returned decoded, with the differences from gRPC removed: list items get their apiVersion and kind,
and objects lose the fields that the request asked to omit.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterator
from typing import Any, Final

import msgspec
import orjson

from argosy.objects import errors, meta
from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.sdk.caller import CALL_TIMEOUT_S, Response
from argosy.sdk.config.credentials import Credential
from argosy.sdk.decoding import decode_object
from argosy.sdk.resource import EVENT_TYPES, Event, EventType
from argosy.sdk.scopes import ResourceScopes
from argosy.sdk.transport import rest_requests
from argosy.sdk.transport.http_session import HttpSession, WebSocketPipe
from argosy.sdk.transport.rest_requests import RestRequest
from argosy.sdk.watch import initial_events_bookmark
from argosy.streaming import remotecommand
from argosy.tasks import background
from argosy.wire.rpc import MAX_MESSAGE_BYTES, Code, RpcError

Trim = Callable[[JsonObject], JsonObject]


class _WatchLine(msgspec.Struct, gc=False):
    type: str
    object: dict[str, Any]


_parse_object: Final = msgspec.json.Decoder(dict[str, Any]).decode
_parse_line: Final = msgspec.json.Decoder(_WatchLine).decode


class RestTransport:
    """Performs the SDK's API calls as Kubernetes REST requests, for servers that cannot be reached over gRPC."""

    def __init__(self, http: HttpSession, scopes: ResourceScopes) -> None:
        self.http = http
        self._scopes = scopes

    async def unary(self, credential: Credential, method: str, request: bytes, timeout_s: float | None) -> Response:
        """Perform a unary API call, such as a get or a create, as a REST request and return its response."""
        if method == "GetRaw":
            rest = rest_requests.raw_get(pb.RawRequest.FromString(request).path)
            body = await self.http.fetch(credential, "GET", rest.path, rest.headers, b"", timeout_s)
            return pb.Object(json=body).SerializeToString()
        message, rest = await self._translate(method, request)
        try:
            body = await self.http.fetch(credential, rest.method, rest.path, rest.headers, rest.body, timeout_s)
        except errors.ApiError as error:
            if error.code == 404 and not (error.status.get("details") or {}).get("name"):
                self._scopes.forget(message.target.group, message.target.version, message.target.resource)
            raise
        result = _decode_response(body)
        if method == "List":
            result["items"] = _typed_items(result)
            if (trim := await self._trimmer(message)) is not None:
                result["items"] = list(map(trim, result["items"]))
        return result

    def stream(
        self, credential: Credential, method: str, request: bytes | AsyncIterator[bytes]
    ) -> AsyncGenerator[Response, None]:
        """Perform a streaming API call, such as a watch, over REST and yield its responses."""
        if not isinstance(request, bytes):
            return self._command(credential, method.lower(), request)
        return {"Watch": self._watch, "Log": self._log, "Raw": self._raw}[method](credential, request)

    async def _translate(self, method: str, request: bytes) -> tuple[Any, RestRequest]:
        message = rest_requests.MESSAGES[method].FromString(request)
        target = message.target
        is_namespaced = bool(target.namespace) and await self._scopes.is_namespaced(
            target.group, target.version, target.resource
        )
        return message, rest_requests.translate(method, message, is_namespaced=is_namespaced)

    async def _trimmer(self, message: pb.ListRequest | pb.WatchRequest) -> Trim | None:
        """Return a function that strips each object as a list or watch request asks, or None if it wants whole
        objects.

        A request can ask for only metadata, or for objects without managedFields.
        """
        if not message.metadata_only:
            return _lean if message.without_managed_fields else None
        target = message.target
        kind = await self._scopes.kind(target.group, target.version, target.resource)
        api_version = f"{target.group}/{target.version}".lstrip("/")
        return lambda obj: meta.outline(obj) | {"apiVersion": api_version, "kind": kind}

    async def _watch(self, credential: Credential, request: bytes) -> AsyncGenerator[Response, None]:
        """Run a watch over REST, and yield each batch of events that arrives together as `{"events": ITERABLE}`."""
        message = pb.WatchRequest.FromString(request)
        if message.send_initial_events:
            yield {"events": await self._initial_events(credential, message)}
        _, rest = await self._translate("Watch", message.SerializeToString())
        trim = await self._trimmer(message)
        async with self.http.stream(credential, "GET", rest.path, rest.headers) as response:
            partial = b""
            while chunk := await response.content.readany():
                lines = chunk.split(b"\n")
                lines[0] = partial + lines[0]
                partial = lines.pop()
                if len(partial) > MAX_MESSAGE_BYTES:
                    raise errors.too_large(f"a watch event is larger than {MAX_MESSAGE_BYTES} bytes")
                yield {"events": _decode_events(lines, trim)}
            if partial.strip():
                raise RpcError(Code.UNAVAILABLE, "the watch ended in the middle of an event")

    async def _initial_events(self, credential: Credential, message: pb.WatchRequest) -> list[Event]:
        """List the current objects, and return them as ADDED events followed by a BOOKMARK.

        This emulates streaming lists, which many clusters lack. It also sets `message.resource_version` to the
        list's, so that the watch continues from there.
        """
        shared = ("target", "label_selector", "field_selector", "metadata_only", "without_managed_fields")
        request = pb.ListRequest(**{name: getattr(message, name) for name in shared})
        listed = await self.unary(credential, "List", request.SerializeToString(), CALL_TIMEOUT_S)
        assert not isinstance(listed, bytes)
        message.resource_version = meta.resource_version(listed)
        events = [Event(EventType.ADDED, item) for item in listed["items"]]
        return [*events, initial_events_bookmark(message.resource_version)]

    async def _log(self, credential: Credential, request: bytes) -> AsyncGenerator[Response, None]:
        _, rest = await self._translate("Log", request)
        async with self.http.stream(credential, "GET", rest.path, rest.headers) as response:
            while chunk := await response.content.readany():
                yield pb.Chunk(data=chunk).SerializeToString()

    async def _raw(self, credential: Credential, request: bytes) -> AsyncGenerator[Response, None]:
        message = pb.RawRequest.FromString(request)
        headers = {"accept-encoding": "identity"} | ({"content-type": rest_requests.JSON} if message.body else {})
        headers |= {header.name.lower(): header.value for header in message.headers}
        async with self.http.stream(
            credential, message.method, message.path, list(headers.items()), message.body, check=False
        ) as response:
            received = [
                pb.Header(name=name.decode("latin-1"), value=value.decode("utf-8", "replace"))
                for name, value in response.raw_headers
            ]
            yield pb.RawResponse(code=response.status, headers=received).SerializeToString()
            while chunk := await response.content.readany():
                yield pb.RawResponse(body=chunk).SerializeToString()

    async def _command(
        self, credential: Credential, subresource: str, frames: AsyncIterator[bytes]
    ) -> AsyncGenerator[Response, None]:
        """Run an exec or attach session over a WebSocket, whose messages start with their channel's number."""
        start = pb.ExecFrame.FromString(await anext(frames)).start
        start.target.subresource = subresource
        options = orjson.loads(start.options_json)
        path = rest_requests.with_query(rest_requests.resource_path(start.target, is_namespaced=True), options)
        # Version 4, the last that Kubernetes before 1.30 speaks, cannot close stdin.
        protocols = [remotecommand.PROTOCOL_V5, *(() if options["stdin"] else (remotecommand.PROTOCOL_V4,))]
        async with self.http.websocket(credential, path, protocols) as websocket:
            sending = background.spawn(_send_frames(frames, websocket, has_stdin=options["stdin"]), "exec input")
            status = b""
            try:
                while data := await websocket.read():
                    if data[0] == remotecommand.ERROR_CHANNEL:
                        status += data[1:]
                    else:
                        yield pb.ExecFrame(channel=data[0], data=data[1:]).SerializeToString()
            finally:
                sending.cancel()
                await asyncio.gather(sending, return_exceptions=True)
        if status:
            yield pb.ExecFrame(channel=remotecommand.ERROR_CHANNEL, data=status).SerializeToString()


async def _send_frames(frames: AsyncIterator[bytes], websocket: WebSocketPipe, *, has_stdin: bool) -> None:
    with contextlib.suppress(ConnectionError):  # The reader reports the lost connection.
        async for serialized in frames:
            frame = pb.ExecFrame.FromString(serialized)
            if has_stdin or frame.channel == remotecommand.RESIZE_CHANNEL:
                await websocket.write(bytes((frame.channel,)) + frame.data)


def _decode_response(body: bytes) -> JsonObject:
    try:
        return _parse_object(body)  # For a long list, this is faster than orjson and needs less memory.
    except (msgspec.DecodeError, UnicodeError):
        return decode_object(body)


def _decode_events(lines: list[bytes], trim: Trim | None) -> Iterator[Event]:
    """Yield the events in these lines of a watch. Raises ApiError for an ERROR event or a malformed line."""
    for line in lines:
        try:
            event = _parse_line(line)
        except (msgspec.DecodeError, UnicodeError):
            if not line.strip():
                continue
            raise errors.internal(f"the watch sent a line that is not a JSON event: {line[:80]!r}") from None
        if (kind := EVENT_TYPES.get(event.type)) is None:
            unknown = errors.internal(f"the watch sent an event of the unknown type {event.type[:80]!r}")
            raise errors.ApiError(event.object) if event.type == "ERROR" else unknown
        yield Event(kind, event.object if trim is None or kind is EventType.BOOKMARK else trim(event.object))


def _lean(obj: JsonObject) -> JsonObject:
    meta.metadata(obj).pop("managedFields", None)
    return obj


def _typed_items(listed: JsonObject) -> list[JsonObject]:
    """Return a list's items with their apiVersion and kind, which REST omits for built-in resources."""
    items: list[JsonObject] = listed.get("items") or []
    if items and "kind" not in items[0]:
        api_version, kind = listed.get("apiVersion", ""), listed.get("kind", "").removesuffix("List")
        for item in items:
            item["apiVersion"], item["kind"] = api_version, kind
    return items
