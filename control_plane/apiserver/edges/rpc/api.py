"""Serves argosy.v1.Api, the gRPC equivalent of the REST API that Argosy's components and SDK use.

Each call becomes a pipeline `ApiRequest`, and objects travel as JSON bytes. An error is a gRPC status whose trailing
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
from argosy.control_plane.apiserver.access.audit.record import AuditRecord
from argosy.control_plane.apiserver.access.auth.attributes import AuthzAttributes
from argosy.control_plane.apiserver.access.auth.x509 import CertificateUserCache, with_node_address
from argosy.control_plane.apiserver.assembly import ServerComponents
from argosy.control_plane.apiserver.background.aggregation.merged_discovery import MergedDiscovery
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.edges.rpc import watch_events
from argosy.control_plane.apiserver.edges.rpc.aggregated import AggregatedGrpcHandler
from argosy.control_plane.apiserver.edges.rpc.aggregated_calls import GrpcToRestProxy
from argosy.control_plane.apiserver.edges.rpc.audit import (
    STATUS_METADATA_KEY,
    AuditedStreamHandler,
    AuditedUnaryHandler,
    GrpcAuditor,
)
from argosy.control_plane.apiserver.pipeline.body_limit import MAX_BODY_BYTES
from argosy.control_plane.apiserver.state.discovery import DiscoveryDocuments
from argosy.control_plane.apiserver.state.list_json import list_json
from argosy.control_plane.apiserver.state.request import (
    ApiRequest,
    ListOptions,
    ListResult,
    ObjectResult,
    PatchType,
    User,
    WatchResult,
    WriteOptions,
)
from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.pb import api_pb2 as pb
from argosy.wire.rpc import Call, Code, Methods, RpcError, count_within

METHOD_PREFIX: Final = "/argosy.v1.Api/"
TARGET_MESSAGE_BYTES: Final = 8 << 20
"""The target size of a message with many objects, far below the transport's limit."""
log = logs.get("apiserver.edges.rpc.api")

UnaryHandler = Callable[[bytes, User, AuditRecord | None], Awaitable[bytes]]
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

MAX_WRITE_REQUEST_BYTES: Final = MAX_BODY_BYTES + (1 << 20)
"""The size limit for requests with an object. It is above the pipeline's limit, whose error is more helpful."""
MAX_OTHER_REQUEST_BYTES: Final = 1 << 20
"""The size limit for requests that carry no object. It is small because a message is read in full before
authorization.
"""
_WRITES: Final = ("Create", "Update", "Patch")
_STREAMING_METHODS: Final = ("Watch", "Log", "Exec")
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


def to_rpc_error(error: ApiError) -> RpcError:
    metadata = {STATUS_METADATA_KEY: orjson.dumps(error.status)}
    return RpcError(_CODES.get(error.code, Code.INTERNAL), error.message[:1024], metadata)


class GrpcApi:
    """The gRPC service. `trusted` is the user for callers without credentials, and is only for embedded servers."""

    def __init__(self, parts: ServerComponents, config: Config, default_user: User | None = None) -> None:
        aggregation = parts.aggregation
        self._metrics = parts.metrics
        self._auditor = parts.auditor
        self._kubelet_tls_files = (config.ca, config.kubelet_certificate, config.kubelet_key)
        """The CA, client certificate and key files for connecting to kubelets."""
        self._pipeline = parts.pipeline
        self._authentication = parts.authentication
        self._custom = parts.crd_controller
        own = DiscoveryDocuments(parts.resources, "")
        self._discovery = MergedDiscovery(own, aggregation.services, aggregation.documents)
        self._aggregated = AggregatedGrpcHandler(GrpcToRestProxy(aggregation, parts.authorization))
        self._pem = CertificateUserCache()
        self._default_user = default_user

    def methods(self) -> Methods:
        unary: dict[str, UnaryHandler] = {
            "Get": self._get,
            "GetRaw": self._get_raw,
            "List": self._list,
            "Create": self._create,
            "Update": self._update,
            "Patch": self._patch,
            "Delete": self._delete,
        }
        guarded = {METHOD_PREFIX + name: self._guard(name, handler) for name, handler in unary.items()}
        streams = {
            METHOD_PREFIX + "Watch": self._watch,
            METHOD_PREFIX + "Log": self._stream("Log"),
            METHOD_PREFIX + "Exec": self._stream("Exec"),
        }
        methods = Methods(guarded, streams)
        if self._auditor is not None:
            context = self._pipeline.context
            methods = GrpcAuditor(self._auditor, self._user, context.host.rng, context.resources).wrap_handlers(
                guarded, streams
            )
        most_bytes = {
            name: MAX_WRITE_REQUEST_BYTES if name in _WRITES else MAX_OTHER_REQUEST_BYTES
            for name in (*unary, *_STREAMING_METHODS)
        }
        largest = {METHOD_PREFIX + name: most for name, most in most_bytes.items()}
        return replace(methods, largest=largest, long=frozenset((METHOD_PREFIX + "List", METHOD_PREFIX + "GetRaw")))

    def _user(self, call: Call) -> User:
        """Authenticate a call. A token takes precedence over the client certificate, which gRPC requests from all."""
        token = call.metadata.get("authorization", "")
        if isinstance(token, str) and token:
            return self._authentication.authenticate(None, token)
        certificate: User | None = None
        if call.peer_certificate:
            found, ends_s = self._pem.user_and_expiry(call.peer_certificate)
            certificate = with_node_address(found, call.peer.rpartition(":")[0])
            self._metrics.observe_certificate_expiry(ends_s - self._pipeline.context.host.clock.now())
        if certificate is None and self._default_user is not None:
            return self._default_user
        return self._authentication.authenticate(certificate, "")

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

    def _guard(self, name: str, handler: UnaryHandler) -> AuditedUnaryHandler:
        verb, clock = _HTTP_VERBS[name], self._pipeline.context.host.clock

        async def guarded(request: bytes, call: Call, record: AuditRecord | None = None) -> bytes:
            started, code = clock.monotonic(), 500
            try:
                response = await handler(request, self._caller(call), record)
                code = 201 if name == "Create" else 200
                return response
            except ApiError as error:
                code = error.code
                raise to_rpc_error(error) from None
            except RpcError:
                raise
            except Exception as error:
                log.exception("gRPC call failed", method=call.method)
                if record is not None:
                    record.emit_panic(error)
                raise to_rpc_error(errors.internal(f"{type(error).__name__}")) from None
            finally:
                self._metrics.observe_request(
                    verb, code, clock.monotonic() - started, served=name != "GetRaw" and code != 401
                )

        return guarded

    async def _request(self, verb: str, target: pb.Target, user: User, **rest: Any) -> ApiRequest:
        resources = self._pipeline.context.resources
        served = resources.get(target.group, target.version, target.resource)
        if served is None:
            await self._custom.catch_up()
            served = resources.get(target.group, target.version, target.resource)
        if served is None:
            error = errors.status_error(404, "NotFound", "the server could not find the requested resource")
            if self._pipeline.unserved_hook is not None:
                names = target.group, target.resource, target.subresource, target.namespace, target.name
                self._pipeline.unserved_hook(AuthzAttributes(user, verb, *names), "", error)
            raise error
        namespace = target.namespace if served.kind.namespaced else ""
        return ApiRequest(user, verb, served, namespace, target.name, target.subresource, **rest)

    async def _get(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
        message = _parse(pb.GetRequest, body)
        options = ListOptions(resource_version=message.resource_version)
        if remote := self._aggregated.find_api(message.target):
            return await self._aggregated.request_object(
                "get", remote, message.target, user, record=record, options=options
            )
        request = await self._request("get", message.target, user, options=options, audit_record=record)
        return await self._object(request)

    async def _get_raw(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
        message = _parse(pb.RawRequest, body)
        if message.path in ("/api", "/apis"):
            self._pipeline.authorization.require_allowed(AuthzAttributes(user, "get", path=message.path), record)
            found, _ = self._discovery.aggregated_json(message.path == "/api", "v2")
            return pb.Object(json=found).SerializeToString()
        return await self._aggregated.get_raw(message, user, record)

    async def _list(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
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
        if remote := self._aggregated.find_api(message.target):
            return await self._aggregated.list(remote, message.target, user, options, record)
        request = await self._request("list", message.target, user, options=options, audit_record=record)
        result = await self._pipeline.handle(request)
        assert isinstance(result, ListResult)
        if record is not None and record.logs_response_body:
            record.set_response_body(list_json(result))
        served, version = result.resource, result.resource.api_version
        if options.metadata_only:
            items = [entry.metadata_json(version) for entry in result.entries]
        elif options.without_managed_fields:
            items = [
                watch_events.json_without_managed_fields(entry.in_version(served.conversion, version)[0])
                for entry in result.entries
            ]
        else:
            items = [entry.in_version(served.conversion, version)[1] for entry in result.entries]
        response = pb.ObjectList(
            items=items,
            resource_version=result.resource_version,
            remaining_item_count=result.remaining_item_count or 0,
        )
        setattr(response, "continue", result.continue_)
        return response.SerializeToString()

    async def _create(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
        message = _parse(pb.CreateRequest, body)
        options = _options(message.options)
        if remote := self._aggregated.find_api(message.target):
            return await self._aggregated.request_object(
                "create", remote, message.target, user, record=record, body=message.json, write=options
            )
        request = await self._request(
            "create", message.target, user, body=message.json, write_options=options, audit_record=record
        )
        return await self._object(request)

    async def _update(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
        message = _parse(pb.UpdateRequest, body)
        options = _options(message.options)
        if remote := self._aggregated.find_api(message.target):
            return await self._aggregated.request_object(
                "update", remote, message.target, user, record=record, body=message.json, write=options
            )
        request = await self._request(
            "update", message.target, user, body=message.json, write_options=options, audit_record=record
        )
        return await self._object(request)

    async def _patch(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
        message = _parse(pb.PatchRequest, body)
        kind = _PATCHES.get(message.type)
        if kind is None:
            raise errors.bad_request("unknown patch type")
        write = _options(message.options, message.force)
        if remote := self._aggregated.find_api(message.target):
            return await self._aggregated.request_object(
                "patch", remote, message.target, user, record=record, body=message.body, patch=kind, write=write
            )
        request = await self._request(
            "patch",
            message.target,
            user,
            body=message.body,
            patch_type=kind,
            write_options=write,
            audit_record=record,
        )
        return await self._object(request)

    async def _delete(self, body: bytes, user: User, record: AuditRecord | None) -> bytes:
        message = _parse(pb.DeleteRequest, body)
        options = ListOptions(
            label_selector=message.label_selector,
            field_selector=message.field_selector,
            limit=message.limit,
            continue_=getattr(message, "continue"),
        )
        verb = "delete" if message.target.name else "deletecollection"
        if remote := self._aggregated.find_api(message.target):
            return await self._aggregated.request_object(
                verb, remote, message.target, user, record=record, body=message.options_json, options=options
            )
        request = await self._request(
            verb, message.target, user, body=message.options_json, options=options, audit_record=record
        )
        return await self._object(request)

    async def _object(self, request: ApiRequest) -> bytes:
        result = await self._pipeline.handle(request)
        assert not isinstance(result, WatchResult)
        content = list_json(_truncate_to_message(result)) if isinstance(result, ListResult) else result.raw
        if request.audit_record is not None:
            request.audit_record.set_response_body(content, result.obj if isinstance(result, ObjectResult) else None)
        return pb.Object(json=content, warnings=request.warnings).SerializeToString()

    async def _watch(
        self, requests: AsyncIterator[bytes], call: Call, record: AuditRecord | None = None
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
            if remote := self._aggregated.find_api(message.target):
                user = self._caller(call)
                async for message_out in self._aggregated.watch(remote, message.target, user, options, record):
                    yield message_out
                return
            request = await self._request(
                "watch", message.target, self._caller(call), options=options, audit_record=record
            )
            result = await self._pipeline.handle(request)
        except ApiError as error:
            raise to_rpc_error(error) from None
        assert isinstance(result, WatchResult)
        if record is not None:
            record.emit_response_started(200)
        counted = self._pipeline.request_metrics.event_counter(request)
        async with contextlib.aclosing(result.batches) as batches:  # type: ignore[type-var]
            async for batch in batches:
                for events in watch_events.encode_event_batch(request, batch, counted, TARGET_MESSAGE_BYTES):
                    yield events

    def _stream(self, name: str) -> AuditedStreamHandler:
        """Return the handler for Log or Exec, which imports its dependencies on the first call."""

        async def handle(
            requests: AsyncIterator[bytes], call: Call, record: AuditRecord | None = None
        ) -> AsyncIterator[bytes]:
            from argosy.control_plane.apiserver.edges.rpc.pod_streams import GrpcPodStreams
            from argosy.control_plane.apiserver.edges.streaming.dial import KubeletDialer

            streams = GrpcPodStreams(self._pipeline, KubeletDialer(*self._kubelet_tls_files))
            try:
                if not self._kubelet_tls_files[1]:
                    detail = f"{name} needs the flags --kubelet-certificate and --kubelet-key"
                    raise errors.status_error(501, "NotImplemented", detail)
                user = self._caller(call)
                response = streams.stream_log if name == "Log" else streams.exec
                async for chunk in response(requests, user, record):
                    yield chunk
            except ApiError as error:
                raise to_rpc_error(error) from None
            except DecodeError:
                raise to_rpc_error(errors.bad_request("the request is not a valid protobuf message")) from None

        return handle


def _truncate_to_message(result: ListResult) -> ListResult:
    """Truncate a deletecollection result to fit in one message, counting the omitted items in
    `remaining_item_count`.
    """
    count = count_within((len(entry.raw) for entry in result.entries), TARGET_MESSAGE_BYTES)
    left = len(result.entries) - count
    return replace(result, entries=result.entries[:count], remaining_item_count=left) if left else result


def _options(message: pb.WriteOptions, force: bool = False) -> WriteOptions:
    return WriteOptions(message.dry_run, message.field_manager, message.field_validation or "Ignore", force or None)


def _parse(kind: Any, body: bytes) -> Any:
    try:
        return kind.FromString(body)
    except DecodeError:
        raise errors.bad_request("the request is not a valid protobuf message") from None
