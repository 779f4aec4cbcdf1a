"""Serves argosy.v1.Api, the gRPC equivalent of the REST API that Argosy's components and SDK use.

Each call becomes a pipeline `Request`, and objects travel as JSON bytes. An error is a gRPC status whose trailing
metadata carries the Kubernetes Status.
"""

from __future__ import annotations

import contextlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import replace
from typing import Any, Final

import orjson
from google.protobuf.message import DecodeError

from argosy import logs
from argosy.control_plane.apiserver.access.audit.record import Record
from argosy.control_plane.apiserver.access.auth.attributes import Action
from argosy.control_plane.apiserver.access.auth.x509 import PemUsers, seen_at
from argosy.control_plane.apiserver.assembly import Parts
from argosy.control_plane.apiserver.background.aggregation.merged_discovery import MergedDiscovery
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.edges.rpc import watch_events
from argosy.control_plane.apiserver.edges.rpc.aggregated import GrpcAggregated
from argosy.control_plane.apiserver.edges.rpc.aggregated_calls import AggregatedCalls
from argosy.control_plane.apiserver.edges.rpc.audit import STATUS_KEY, Answering, GrpcAuditing, Streaming
from argosy.control_plane.apiserver.pipeline.body_limit import MAX_BODY_BYTES
from argosy.control_plane.apiserver.state.discovery import Discovery
from argosy.control_plane.apiserver.state.list_json import list_json
from argosy.control_plane.apiserver.state.request import (
    ListAnswer,
    ListOptions,
    ObjectAnswer,
    PatchType,
    Request,
    User,
    WatchAnswer,
    WriteOptions,
)
from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.pb import api_pb2 as pb
from argosy.wire.rpc import Call, Code, Methods, RpcError, count_within

SERVICE: Final = "/argosy.v1.Api/"
MESSAGE_BYTES: Final = 8 << 20
"""The target size of a message with many objects, far below the transport's limit."""
log = logs.get("apiserver.edges.rpc.api")

Handler = Callable[[bytes, User, Record | None], Awaitable[bytes]]
"""A unary handler. It takes the request message, the user and the audit record, and returns the response."""

_HTTP_VERBS: Final = {
    "Get": "GET",
    "GetRaw": "GET",
    "List": "GET",
    "Create": "POST",
    "Update": "PUT",
    "Patch": "PATCH",
    "Delete": "DELETE",
}
"""The HTTP method of each call's REST equivalent, so that both are counted in the same metrics."""

MAX_WRITE_BYTES: Final = MAX_BODY_BYTES + (1 << 20)
"""The size limit for requests with an object. It is above the pipeline's limit, whose error is more helpful."""
MAX_QUESTION_BYTES: Final = 1 << 20
"""The size limit for requests that carry no object. It is small because a message is read in full before
authorization.
"""
_WRITES: Final = ("Create", "Update", "Patch")
_ASKING: Final = ("Watch", "Log", "Exec")
_CODES: Final = {
    400: Code.INVALID_ARGUMENT,
    401: Code.UNAUTHENTICATED,
    403: Code.PERMISSION_DENIED,
    404: Code.NOT_FOUND,
    405: Code.UNIMPLEMENTED,
    409: Code.ABORTED,
    410: Code.OUT_OF_RANGE,
    413: Code.RESOURCE_EXHAUSTED,
    422: Code.INVALID_ARGUMENT,
    429: Code.RESOURCE_EXHAUSTED,
    501: Code.UNIMPLEMENTED,
    503: Code.UNAVAILABLE,
    504: Code.DEADLINE_EXCEEDED,
}
_PATCHES: Final = {
    pb.PatchRequest.JSON: PatchType.JSON,
    pb.PatchRequest.MERGE: PatchType.MERGE,
    pb.PatchRequest.STRATEGIC: PatchType.STRATEGIC,
    pb.PatchRequest.APPLY: PatchType.APPLY,
}


def rpc_error(error: ApiError) -> RpcError:
    metadata = {STATUS_KEY: orjson.dumps(error.status)}
    return RpcError(_CODES.get(error.code, Code.INTERNAL), error.message[:1024], metadata)


class GrpcApi:
    """The gRPC service. `trusted` is the user for callers without credentials, and is only for embedded servers."""

    def __init__(self, parts: Parts, config: Config, trusted: User | None = None) -> None:
        aggregation = parts.aggregation
        self._metrics = parts.metrics
        self._auditor = parts.auditor
        self._node_files = (config.ca, config.kubelet_certificate, config.kubelet_key)
        """The CA, client certificate and key files for connecting to kubelets."""
        self._pipeline = parts.pipeline
        self._authentication = parts.authentication
        self._custom = parts.custom
        own = Discovery(parts.resources, "")
        self._discovery = MergedDiscovery(own, aggregation.services, aggregation.documents)
        self._aggregated = GrpcAggregated(AggregatedCalls(aggregation, parts.authorization))
        self._pem = PemUsers()
        self._trusted = trusted

    def methods(self) -> Methods:
        unary: dict[str, Handler] = {
            "Get": self._get,
            "GetRaw": self._get_raw,
            "List": self._list,
            "Create": self._create,
            "Update": self._update,
            "Patch": self._patch,
            "Delete": self._delete,
        }
        guarded = {SERVICE + name: self._guard(name, handler) for name, handler in unary.items()}
        streams = {
            SERVICE + "Watch": self._watch,
            SERVICE + "Log": self._stream("Log"),
            SERVICE + "Exec": self._stream("Exec"),
        }
        methods = Methods(guarded, streams)
        if self._auditor is not None:
            context = self._pipeline.context
            methods = GrpcAuditing(self._auditor, self._user, context.host.rng, context.resources).methods(
                guarded, streams
            )
        most_bytes = {name: MAX_WRITE_BYTES if name in _WRITES else MAX_QUESTION_BYTES for name in (*unary, *_ASKING)}
        largest = {SERVICE + name: most for name, most in most_bytes.items()}
        return replace(methods, largest=largest, long=frozenset((SERVICE + "List", SERVICE + "GetRaw")))

    def _user(self, call: Call) -> User:
        """Authenticate a call. A token takes precedence over the client certificate, which gRPC requests from all."""
        token = call.metadata.get("authorization", "")
        if isinstance(token, str) and token:
            return self._authentication.user(None, token)
        certificate: User | None = None
        if call.peer_certificate:
            found, ends_s = self._pem.user(call.peer_certificate)
            certificate = seen_at(found, call.peer.rpartition(":")[0])
            self._metrics.certificate(ends_s - self._pipeline.context.host.clock.now())
        if certificate is None and self._trusted is not None:
            return self._trusted
        return self._authentication.user(certificate, "")

    def _caller(self, call: Call) -> User:
        """Return the user that a call runs as. Raises ApiError 401 if unauthenticated, and 501 for impersonation.

        Only REST supports impersonation, because call metadata holds one value per key, too few for a list of groups.
        """
        user = self._user(call)
        if call.metadata and any(key.lower().startswith("impersonate-") for key in call.metadata):
            raise errors.status_error(
                501, "NotImplemented", "impersonation is not supported over gRPC; use the REST API"
            )
        return user

    def _guard(self, name: str, handler: Handler) -> Answering:
        verb, clock = _HTTP_VERBS[name], self._pipeline.context.host.clock

        async def guarded(request: bytes, call: Call, record: Record | None = None) -> bytes:
            started, code = clock.monotonic(), 500
            try:
                answer = await handler(request, self._caller(call), record)
                code = 201 if name == "Create" else 200
                return answer
            except ApiError as error:
                code = error.code
                raise rpc_error(error) from None
            except RpcError:
                raise
            except Exception as error:
                log.exception("gRPC call failed", method=call.method)
                if record is not None:
                    record.panics(error)
                raise rpc_error(errors.internal(f"{type(error).__name__}")) from None
            finally:
                self._metrics.request(
                    verb, code, clock.monotonic() - started, served=name != "GetRaw" and code != 401
                )

        return guarded

    async def _request(self, verb: str, target: pb.Target, user: User, **rest: Any) -> Request:
        resources = self._pipeline.context.resources
        served = resources.get(target.group, target.version, target.resource)
        if served is None:
            await self._custom.settle()
            served = resources.get(target.group, target.version, target.resource)
        if served is None:
            raise errors.status_error(404, "NotFound", "the server could not find the requested resource")
        namespace = target.namespace if served.kind.namespaced else ""
        return Request(user, verb, served, namespace, target.name, target.subresource, **rest)

    async def _get(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.GetRequest, body)
        options = ListOptions(resource_version=message.resource_version)
        if remote := self._aggregated.remote(message.target):
            return await self._aggregated.object("get", remote, message.target, user, record=record, options=options)
        request = await self._request("get", message.target, user, options=options, audit=record)
        return await self._object(request)

    async def _get_raw(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.RawRequest, body)
        if message.path in ("/api", "/apis"):
            self._pipeline.authorization.check(Action(user, "get", path=message.path), record)
            found, _ = self._discovery.aggregated(message.path == "/api", "v2")
            return pb.Object(json=found).SerializeToString()
        return await self._aggregated.raw(message, user, record)

    async def _list(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.ListRequest, body)
        options = ListOptions(
            label_selector=message.label_selector,
            field_selector=message.field_selector,
            resource_version=message.resource_version,
            resource_version_match=message.resource_version_match,
            limit=message.limit,
            limit_bytes=message.limit_bytes,
            metadata_only=message.metadata_only,
            without_managed_fields=message.without_managed_fields,
            continue_=getattr(message, "continue"),
        )
        if remote := self._aggregated.remote(message.target):
            return await self._aggregated.list(remote, message.target, user, options, record)
        request = await self._request("list", message.target, user, options=options, audit=record)
        result = await self._pipeline.call(request)
        assert isinstance(result, ListAnswer)
        if record is not None and record.wants_answer:
            record.answers(list_json(result))
        served, version = result.served, result.served.api_version
        if options.metadata_only:
            items = [entry.outline(version) for entry in result.entries]
        elif options.without_managed_fields:
            items = [watch_events.lean(entry.form(served.convert, version)[0]) for entry in result.entries]
        else:
            items = [entry.form(served.convert, version)[1] for entry in result.entries]
        answer = pb.ObjectList(
            items=items,
            resource_version=result.resource_version,
            remaining_item_count=result.remaining or 0,
        )
        setattr(answer, "continue", result.continue_)
        return answer.SerializeToString()

    async def _create(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.CreateRequest, body)
        options = _options(message.options)
        if remote := self._aggregated.remote(message.target):
            return await self._aggregated.object(
                "create", remote, message.target, user, record=record, body=message.json, write=options
            )
        request = await self._request("create", message.target, user, body=message.json, write=options, audit=record)
        return await self._object(request)

    async def _update(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.UpdateRequest, body)
        options = _options(message.options)
        if remote := self._aggregated.remote(message.target):
            return await self._aggregated.object(
                "update", remote, message.target, user, record=record, body=message.json, write=options
            )
        request = await self._request("update", message.target, user, body=message.json, write=options, audit=record)
        return await self._object(request)

    async def _patch(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.PatchRequest, body)
        kind = _PATCHES.get(message.type)
        if kind is None:
            raise errors.bad_request("unknown patch type")
        write = _options(message.options, message.force)
        if remote := self._aggregated.remote(message.target):
            return await self._aggregated.object(
                "patch", remote, message.target, user, record=record, body=message.body, patch=kind, write=write
            )
        request = await self._request(
            "patch", message.target, user, body=message.body, patch_type=kind, write=write, audit=record
        )
        return await self._object(request)

    async def _delete(self, body: bytes, user: User, record: Record | None) -> bytes:
        message = _parse(pb.DeleteRequest, body)
        options = ListOptions(
            label_selector=message.label_selector,
            field_selector=message.field_selector,
            limit=message.limit,
            continue_=getattr(message, "continue"),
        )
        verb = "delete" if message.target.name else "deletecollection"
        if remote := self._aggregated.remote(message.target):
            return await self._aggregated.object(
                verb, remote, message.target, user, record=record, body=message.options_json, options=options
            )
        request = await self._request(
            verb, message.target, user, body=message.options_json, options=options, audit=record
        )
        return await self._object(request)

    async def _object(self, request: Request) -> bytes:
        result = await self._pipeline.call(request)
        assert not isinstance(result, WatchAnswer)
        content = list_json(_within_message(result)) if isinstance(result, ListAnswer) else result.raw
        if request.audit is not None:
            request.audit.answers(content, result.obj if isinstance(result, ObjectAnswer) else None)
        return pb.Object(json=content, warnings=request.warnings).SerializeToString()

    async def _watch(
        self, requests: AsyncIterator[bytes], call: Call, record: Record | None = None
    ) -> AsyncIterator[bytes]:
        try:
            message = _parse(pb.WatchRequest, await anext(requests, b""))
            options = ListOptions(
                label_selector=message.label_selector,
                field_selector=message.field_selector,
                resource_version=message.resource_version,
                resource_version_match="NotOlderThan" if message.send_initial_events else "",
                allow_bookmarks=message.allow_bookmarks or message.send_initial_events,
                metadata_only=message.metadata_only,
                without_managed_fields=message.without_managed_fields,
                send_initial_events=True if message.send_initial_events else None,
                fail_early=True,
            )
            if remote := self._aggregated.remote(message.target):
                user = self._caller(call)
                async for message_out in self._aggregated.watch(remote, message.target, user, options, record):
                    yield message_out
                return
            request = await self._request("watch", message.target, self._caller(call), options=options, audit=record)
            result = await self._pipeline.call(request)
        except ApiError as error:
            raise rpc_error(error) from None
        assert isinstance(result, WatchAnswer)
        if record is not None:
            record.starts(200)
        counted = self._pipeline.served.event_counter(request)
        async with contextlib.aclosing(result.batches) as batches:  # type: ignore[type-var]
            async for batch in batches:
                for events in watch_events.messages(request, batch, counted, MESSAGE_BYTES):
                    yield events

    def _stream(self, name: str) -> Streaming:
        """Return the handler for Log or Exec, which imports its dependencies on the first call."""

        async def handle(
            requests: AsyncIterator[bytes], call: Call, record: Record | None = None
        ) -> AsyncIterator[bytes]:
            from argosy.control_plane.apiserver.edges.rpc.pod_streams import GrpcStreams
            from argosy.control_plane.apiserver.edges.streaming.dial import Dialer

            streams = GrpcStreams(self._pipeline, Dialer(*self._node_files))
            try:
                if not self._node_files[1]:
                    detail = f"{name} needs the flags --kubelet-certificate and --kubelet-key"
                    raise errors.status_error(501, "NotImplemented", detail)
                user = self._caller(call)
                answer = streams.log if name == "Log" else streams.exec
                async for chunk in answer(requests, user, record):
                    yield chunk
            except ApiError as error:
                raise rpc_error(error) from None
            except DecodeError:
                raise rpc_error(errors.bad_request("the request is not a valid protobuf message")) from None

        return handle


def _within_message(result: ListAnswer) -> ListAnswer:
    """Truncate a deletecollection result to fit in one message, counting the omitted items in `remaining`."""
    count = count_within((len(entry.raw) for entry in result.entries), MESSAGE_BYTES)
    left = len(result.entries) - count
    return replace(result, entries=result.entries[:count], remaining=left) if left else result


def _options(message: pb.WriteOptions, force: bool = False) -> WriteOptions:
    return WriteOptions(message.dry_run, message.field_manager, message.field_validation or "Ignore", force or None)


def _parse(kind: Any, body: bytes) -> Any:
    try:
        return kind.FromString(body)
    except DecodeError:
        raise errors.bad_request("the request is not a valid protobuf message") from None
