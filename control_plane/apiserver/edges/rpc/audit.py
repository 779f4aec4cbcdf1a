"""Audits argosy.v1.Api calls as their equivalent REST requests, so that one audit policy covers both.

`api.py` wraps its handlers with this module if auditing is enabled. Events have REST's requestURI and HTTP status
codes.
"""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from types import TracebackType
from typing import Any, Final, Protocol
from urllib.parse import quote, urlencode

import orjson

from argosy.control_plane.apiserver.access.audit.auditor import Auditor
from argosy.control_plane.apiserver.access.audit.record import HEADER, Origin, Record
from argosy.control_plane.apiserver.access.auth.attributes import Action, selected_value
from argosy.control_plane.apiserver.state import api_paths
from argosy.control_plane.apiserver.state.request import User
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.host import Rng
from argosy.objects.errors import ApiError
from argosy.pb import api_pb2 as pb
from argosy.wire.rpc import Call, Methods, RpcError, Stream, Unary

STATUS_KEY: Final = "argosy-status-bin"
"""The key of the trailing metadata entry that carries an error's Status."""
MESSAGES: Final[dict[str, Any]] = {
    "Get": pb.GetRequest,
    "GetRaw": pb.RawRequest,
    "List": pb.ListRequest,
    "Create": pb.CreateRequest,
    "Update": pb.UpdateRequest,
    "Patch": pb.PatchRequest,
    "Delete": pb.DeleteRequest,
    "Watch": pb.WatchRequest,
    "Log": pb.LogRequest,
    "Exec": pb.ExecFrame,
}
STREAMS: Final = {"Log": ("get", "log"), "Exec": ("create", "exec")}
"""The verb and subresource of each pod streaming call."""
_QUERY: Final = {
    "label_selector": "labelSelector",
    "field_selector": "fieldSelector",
    "resource_version": "resourceVersion",
    "resource_version_match": "resourceVersionMatch",
    "limit": "limit",
    "continue": "continue",
    "allow_bookmarks": "allowWatchBookmarks",
    "send_initial_events": "sendInitialEvents",
    "field_manager": "fieldManager",
    "field_validation": "fieldValidation",
    "force": "force",
}
"""The REST query parameter for each field of the request messages and of WriteOptions."""


class Answering(Protocol):
    """A unary handler that also receives its call's audit record."""

    def __call__(self, request: bytes, call: Call, record: Record | None = None) -> Awaitable[bytes]: ...


class Streaming(Protocol):
    """A streaming handler that also receives its call's audit record."""

    def __call__(
        self, requests: AsyncIterator[bytes], call: Call, record: Record | None = None
    ) -> AsyncIterator[bytes]: ...


class GrpcAuditing:
    """Wraps gRPC handlers with auditing. `user_of` authenticates a call, or raises ApiError 401."""

    def __init__(self, auditor: Auditor, user_of: Callable[[Call], User], rng: Rng, resources: Resources) -> None:
        self._auditor, self._user_of, self._rng, self._resources = auditor, user_of, rng, resources

    def methods(self, unary: Mapping[str, Answering], streams: Mapping[str, Streaming]) -> Methods:
        return Methods(
            {name: self._unary(handler) for name, handler in unary.items()},
            {name: self._stream(handler) for name, handler in streams.items()},
        )

    def _unary(self, handler: Answering) -> Unary:
        async def audited(request: bytes, call: Call) -> bytes:
            record = self._begin(request, call)
            if record is None:
                return await handler(request, call)
            with _Ending(record, 201 if call.method.endswith("/Create") else 200):
                return await handler(request, call, record)

        return audited

    def _stream(self, handler: Streaming) -> Stream:
        async def audited(requests: AsyncIterator[bytes], call: Call) -> AsyncIterator[bytes]:
            first = await anext(requests, b"")
            record = self._begin(first, call)
            async with contextlib.aclosing(handler(_again(first, requests), call, record)) as answers:  # type: ignore[type-var]
                if record is None:
                    async for answer in answers:
                        yield answer
                    return
                with _Ending(record, 200):
                    async for answer in answers:
                        record.starts(200)
                        yield answer

        return audited

    def _begin(self, body: bytes, call: Call) -> Record | None:
        """Start the call's audit record.

        Return None if the call is not audited, or if its message or credentials are invalid, which the handler
        reports.
        """
        from google.protobuf.message import DecodeError

        name = call.method.rpartition("/")[2]
        try:
            message = MESSAGES[name].FromString(body)
        except DecodeError:
            return None
        if name != "GetRaw":
            self._drop_namespace(message.start.target if name == "Exec" else message.target)
        try:
            user: User | None = self._user_of(call)
        except ApiError:
            user = None
        action, version, uri = _describe_call(name, message, user or User(""))

        def origin() -> Origin:
            metadata = call.metadata
            return Origin(
                uri(),
                str(metadata.get(HEADER.lower()) or self._rng.uuid()),
                version,
                _address(call.peer),
                str(metadata.get("user-agent", "")),
                name in ("Watch", *STREAMS),
            )

        record = self._auditor.begin(action, origin)
        if record is None:
            return None
        if user is None:
            record.turns_away("Authentication failed, attempted: bearer")
            return None
        record.receives()
        return record

    def _drop_namespace(self, target: Any) -> None:
        """Clear the namespace of a cluster-scoped target, so that it is audited the same way as it is authorized."""
        served = self._resources.get(target.group, target.version, target.resource)
        if served is not None and not served.kind.namespaced:
            target.namespace = ""


class _Ending:
    """A context manager that completes an audit record with the outcome of the call."""

    def __init__(self, record: Record, code: int) -> None:
        self._record, self._code = record, code

    def __enter__(self) -> None: ...

    def __exit__(
        self, _kind: type[BaseException] | None, failure: BaseException | None, _trace: TracebackType | None
    ) -> None:
        if failure is None:
            self._record.completes(self._code)
        elif isinstance(failure, RpcError) and STATUS_KEY in failure.metadata:
            error = ApiError(orjson.loads(failure.metadata[STATUS_KEY]))
            self._record.fails(error)
            self._record.completes(error.code)
        else:
            # The client disconnected.
            self._record.completes(0)


async def _again(first: bytes, requests: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    yield first
    async for request in requests:
        yield request


def _describe_call(name: str, message: Any, user: User) -> tuple[Action, str, Callable[[], str]]:
    """Return a call's authorization attributes, its API version, and a function that builds its REST URI."""
    if name == "GetRaw":
        found = api_paths.parse(message.path.partition("?")[0], tails=True)
        if found is None:
            return Action(user, "get", path=message.path.partition("?")[0]), "", lambda: str(message.path)
        verb = "get" if found.name or found.subresource else "list"
        action = Action(user, verb, found.group, found.resource, found.subresource, found.namespace, found.name)
        return action, found.version, lambda: str(message.path)
    options = message
    if name == "Exec":
        options = message.start
    target = options.target
    verb, subresource = STREAMS.get(name, (name.lower(), target.subresource))
    if name == "Delete" and not target.name:
        verb = "deletecollection"
    namespace, named = target.namespace, target.name
    if target.resource == "namespaces" and not target.group:
        namespace = named
    elif verb in ("list", "watch") and not named:
        named = selected_value(message.field_selector, "metadata.name")
    action = Action(user, verb, target.group, target.resource, subresource, namespace, named)
    return action, target.version, lambda: _uri(name, options, subresource)


def _uri(name: str, message: Any, subresource: str) -> str:
    target = message.target
    parts = ["/apis", target.group, target.version] if target.group else ["/api", target.version]
    if target.namespace:
        parts += ["namespaces", target.namespace]
    parts += [part for part in (target.resource, target.name, subresource) if part]
    query: list[tuple[str, str]] = [("watch", "true")] if name == "Watch" else []
    if name in STREAMS:
        # Include the options, since readers of an audit log want to know what was run in a container.
        from argosy.control_plane.apiserver.edges.rpc.pod_streams import query_of

        with contextlib.suppress(ApiError):
            query += [(key, value) for key, values in query_of(message.options_json).items() for value in values]
    else:
        for source in (message, getattr(message, "options", None)):
            for field in source.DESCRIPTOR.fields if source is not None else ():
                value = getattr(source, field.name)
                if value and field.name in _QUERY:
                    query.append((_QUERY[field.name], str(value).lower() if value is True else str(value)))
                elif value is True and field.name == "dry_run":
                    query.append(("dryRun", "All"))
    path = "/".join([parts[0], *(quote(part, safe="") for part in parts[1:])])
    return f"{path}?{urlencode(query)}" if query else path


def _address(peer: str) -> tuple[str, ...]:
    """Return the IP of a `host:port` peer as a tuple, which is empty for a Unix socket."""
    host = peer.rpartition(":")[0].strip("[]")
    return (host,) if host else ()
