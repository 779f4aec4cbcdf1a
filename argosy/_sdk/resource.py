"""The client's handle for one API resource, with the operations on its objects."""

import contextlib
import functools
from collections.abc import AsyncGenerator, AsyncIterator, Iterable, Iterator, Mapping, Sequence
from enum import Enum
from types import EllipsisType
from typing import TYPE_CHECKING, Any, Final

import orjson

from argosy._base.pb import api_pb2 as pb
from argosy._kube.objects import errors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk import targets
from argosy._sdk.builtin_resources import IS_NAMESPACED
from argosy._sdk.caller import CALL_TIMEOUT_S, RequestSender, Response
from argosy._sdk.decoding import older_collections_postponed
from argosy._sdk.listing import pager
from argosy._sdk.listing.responses import as_batch, decode_events, decode_page
from argosy._sdk.listing.selection import Selection, deletion_selectors, field_selector, label_selector, pod_selectors
from argosy._sdk.results import Event, ObjectList
from argosy._sdk.writing import partial_objects, write_log
from argosy._sdk.writing.encoding import build_delete_options, encode_json
from argosy._sdk.writing.patches import check_patch

if TYPE_CHECKING:
    from datetime import datetime

    from argosy._sdk.pod_logs.lines import LogLine
    from argosy._sdk.port_forward import PortForward
    from argosy._sdk.raw_response import Params, RawResponse
    from argosy._sdk.watch import ObjectPredicate

LIST_BYTES: Final = 8 << 20
"""The maximum size of one list response. Messages and connections have size limits, and an informer's first list must
not block other requests such as a Lease renewal.
"""


class PatchType(Enum):
    """The format of a patch: JSON Patch, JSON merge patch, strategic merge patch or server-side apply."""

    JSON = pb.PatchRequest.JSON
    MERGE = pb.PatchRequest.MERGE
    STRATEGIC = pb.PatchRequest.STRATEGIC
    APPLY = pb.PatchRequest.APPLY


class Resource:
    """A handle for one API resource, such as `client.deployments`. Its methods raise `ApiError` on failure.

    Objects are plain dictionaries. Without a `namespace`, calls use the client's, except that lists and watches cover
    all namespaces. `labels` and `fields` are selectors in kubectl's syntax, such as `app=web`, or mappings, such as
    `{"app": "web"}`. A name that is empty, `.` or `..`, or contains `/` or `%`, is rejected before anything is sent.
    """

    def __init__(
        self,
        client: RequestSender,
        group: str,
        version: str,
        plural: str,
        *,
        metadata_only: bool = False,
        lean: bool = False,
    ) -> None:
        self._client = client
        self.group = group
        self.version = version
        self.plural = plural
        self._metadata_only = metadata_only
        self._lean = lean
        self._annotated_metadata_only = False

    def metadata_only(self, *, annotations: bool = False) -> Resource:
        """Return a handle whose lists and watches contain only apiVersion, kind and metadata, without managedFields.

        Annotations, which can hold a copy of the whole object, are included only with `annotations`. An aggregated
        API may still return whole objects. `update` reads what such an object lacks, so `patch` is cheaper. It
        recognizes the object by the field `metadata.argosyOmitted`, which is never sent.
        """
        handle = Resource(
            self._client, self.group, self.version, self.plural, metadata_only=not annotations, lean=annotations
        )
        handle._annotated_metadata_only = annotations
        return handle

    def lean(self) -> Resource:
        """Return a handle whose lists and watches omit managedFields, which are often half of an object.

        Updating such an object leaves its managedFields intact. An aggregated API may still return them.
        """
        if self._metadata_only or self._annotated_metadata_only:
            return self
        return Resource(self._client, self.group, self.version, self.plural, lean=True)

    @property
    def client(self) -> RequestSender:
        """The client through which this resource handle sends its requests."""
        return self._client

    async def pause(self, seconds: float) -> None:
        """Sleep before a retry. If no API server was reachable, wake as soon as one responds to another request."""
        await self._client.pause(seconds)

    def target(self, name: str = "", namespace: str = "", subresource: str = "") -> pb.Target:
        """Build the protobuf message that tells the API server which collection, object or subresource a request is
        for.
        """
        return pb.Target(
            group=self.group,
            version=self.version,
            resource=self.plural,
            namespace=namespace,
            name=name,
            subresource=subresource,
        )

    async def _namespace(self, given: str) -> str:
        return given or await self._client.default_namespace(self.group, self.version, self.plural)

    async def _object_target(self, name: str, namespace: str, subresource: str = "") -> pb.Target:
        return self._checked_target(name, namespace or await self._namespace(""), subresource)

    def _checked_target(self, name: str, namespace: str, subresource: str = "") -> pb.Target:
        """Return the target of a call that names one object. Raises ApiError if it could reach anything else."""
        try:
            targets.check_object_target(self.group, self.plural, name, namespace, subresource)
        except errors.ApiError as error:
            if self._client.namespace:
                raise
            # Only components' clients have no namespace. They follow references in users' objects, and must treat
            # one that cannot exist as missing instead of retrying it forever.
            raise errors.status_error(404, "NotFound", error.message) from None
        return self.target(name, namespace, subresource)

    async def _encode(self, obj: Any, subresource: str, *, is_apply: bool = False) -> bytes:
        """Encode an object, adding its apiVersion and kind where Kubernetes does not take them from the path."""
        needs_type = is_apply or (self.group, self.plural) not in IS_NAMESPACED
        lacks_type = isinstance(obj, dict) and not (obj.get("apiVersion") and obj.get("kind"))
        if needs_type and lacks_type and subresource in ("", "status"):
            kind = obj.get("kind") or await self._client.kind_of(self.group, self.version, self.plural)
            api_version = obj.get("apiVersion") or f"{self.group}/{self.version}".lstrip("/")
            obj = {**obj, "apiVersion": api_version, "kind": kind} if kind else obj
        return encode_json(partial_objects.without_mark(obj))

    def _object(self, response: Response) -> JsonObject:
        if not isinstance(response, bytes):
            return response
        message = pb.Object.FromString(response)
        if message.warnings:
            self._client.warn(message.warnings)
        return self._client.parse_json(message.json)

    async def _write(self, method: str, request: bytes) -> JsonObject:
        response = self._object(await self._client.call(method, request, read=False))
        write_log.record(response, is_deletion=method == "Delete")
        return response

    async def get(self, name: str, *, namespace: str = "", subresource: str = "") -> JsonObject:
        """Return an object, or one of its subresources. Raises ApiError 404 if it does not exist."""
        request = pb.GetRequest(target=await self._object_target(name, namespace, subresource))
        return self._object(await self._client.call("Get", request.SerializeToString(), read=True))

    async def exists(self, name: str, *, namespace: str = "") -> bool:
        """Return whether an object exists. Other failures than its absence raise ApiError."""
        try:
            await self.get(name, namespace=namespace)
        except errors.ApiError as error:
            if error.code != 404:
                raise
            return False
        return True

    async def list(
        self,
        *,
        namespace: str = "",
        labels: Selection = "",
        fields: Selection = "",
        resource_version: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> ObjectList:
        """List the objects that match the selectors.

        Without `limit`, all pages are fetched. With `limit`, one page is returned, which can have fewer items if they
        are large; pass its `continue_` to get the next.
        """
        fetch = functools.partial(self._list_page, namespace, label_selector(labels), field_selector(fields))
        if limit:
            listed = await fetch(resource_version, limit, continue_)
        else:
            # Components, whose clients have no namespace, tune the collector themselves.
            with older_collections_postponed() if self._client.namespace else contextlib.nullcontext():
                listed = await pager.list_all(fetch, resource_version, continue_)
        if self._metadata_only or self._annotated_metadata_only:
            partial_objects.mark(listed.items, has_annotations=self._annotated_metadata_only)
        return listed

    async def _list_page(
        self, namespace: str, labels: str, fields: str, resource_version: str, limit: int, continue_: str
    ) -> ObjectList:
        request = pb.ListRequest(
            target=self.target(namespace=namespace),
            label_selector=labels,
            field_selector=fields,
            resource_version=resource_version,
            limit=limit,
            limit_bytes=LIST_BYTES,
            metadata_only=self._metadata_only,
            without_managed_fields=self._lean,
            annotated_metadata_only=self._annotated_metadata_only,
        )
        setattr(request, "continue", continue_)
        body = await self._client.call("List", request.SerializeToString(), read=True)
        return await decode_page(self._client, body)

    async def watch(
        self,
        *,
        namespace: str = "",
        labels: Selection = "",
        fields: Selection = "",
        resource_version: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
    ) -> AsyncIterator[Event]:
        """Yield the events after `resource_version`, or the current state and then changes if it is empty.

        This is a single watch, which ends when the server closes it; `follow` reconnects. Raises ApiError
        410 if the version is too old.
        """
        messages = self._watch(namespace, labels, fields, resource_version, bookmarks, initial_events)
        async with contextlib.aclosing(messages):
            async for message in messages:
                # Decoding each event only when it is needed keeps it in the CPU's cache and spares the collector.
                for event in self._events(message):
                    yield event

    async def watch_batches(
        self,
        *,
        namespace: str = "",
        labels: Selection = "",
        fields: Selection = "",
        resource_version: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
    ) -> AsyncIterator[Sequence[Event]]:
        """Watch as `watch` does, but yield events that arrive together as one batch."""
        messages = self._watch(namespace, labels, fields, resource_version, bookmarks, initial_events)
        async with contextlib.aclosing(messages):
            async for message in messages:
                for batch in self._batches(message):
                    yield batch

    def _watch(
        self,
        namespace: str = "",
        labels: Selection = "",
        fields: Selection = "",
        resource_version: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
    ) -> AsyncGenerator[Response]:
        request = pb.WatchRequest(
            target=self.target(namespace=namespace),
            label_selector=label_selector(labels),
            field_selector=field_selector(fields),
            resource_version=resource_version,
            allow_bookmarks=bookmarks,
            send_initial_events=initial_events,
            metadata_only=self._metadata_only,
            without_managed_fields=self._lean,
            annotated_metadata_only=self._annotated_metadata_only,
        )
        return self._client.stream("Watch", request.SerializeToString())

    def _batches(self, message: Response) -> Iterator[Sequence[Event]]:
        return as_batch(self._events(message))

    def _events(self, message: Response) -> Iterable[Event]:
        """Return a watch message's events, which are decoded one at a time. An ERROR event raises ApiError."""
        events = decode_events(self._client, message) if isinstance(message, bytes) else message["events"]
        return map(self._mark_partial, events) if self._metadata_only or self._annotated_metadata_only else events

    def _mark_partial(self, event: Event) -> Event:
        partial_objects.mark([event.object], has_annotations=self._annotated_metadata_only)
        return event

    def follow(
        self, *, namespace: str = "", labels: Selection = "", fields: Selection = "", bookmarks: bool = False
    ) -> AsyncIterator[Event]:
        """Yield the current objects as ADDED events and then every change, reconnecting as needed.

        A broken watch resumes where it stopped, on another API server if necessary. If that point has expired, a new
        list is compared with the known state and the differences are yielded as events. With `bookmarks`, each list
        is followed by a BOOKMARK with the annotation `k8s.io/initial-events-end`.

        Raises ApiError after failing for the client's `patience_s`, or at once for a permanent error or when the
        client is closed. After a disconnection, 403 does not count as permanent, because a starting server sends it.
        """
        from argosy._sdk import watch as following

        return following.Follower(self, namespace, labels, fields, self._client.patience_s).events(
            bookmarks=bookmarks
        )

    async def wait(
        self,
        name: str,
        *,
        namespace: str = "",
        condition: str | Sequence[str] = "",
        until: ObjectPredicate | None = None,
        deleted: bool = False,
        timeout_s: float = 60.0,
    ) -> JsonObject:
        """Wait for an object to reach a state and return it. The object need not exist yet.

        Pass exactly one of these, or ValueError is raised:

        - `condition`, such as `Ready` or `Ready=False`, or a list of which any one is enough. A condition from an
          older generation does not count.
        - `until`, a function that takes the object and returns true when it is as wanted. It may be async.
        - `deleted=True`, which also accepts a replacement with the same name. The result is the last known state, or
          `{}`.

        Raises ApiError 504 after `timeout_s`, with the last state seen. Raises 409 at once if a Job or pod has
        finished without the state, and 404 if the object is deleted, unless its controller reuses the name.
        """
        from argosy._sdk import watch as following

        checks = following.build_wait_target(condition, until, deleted)
        if not self._client.namespace:
            namespace = namespace or "default"  # A watch without a namespace would cover all of them.
        target = await self._object_target(name, namespace)
        return await following.wait_for_object(self, name, target.namespace, checks, timeout_s)

    async def wait_for_rollout(self, name: str, *, namespace: str = "", timeout_s: float = 660.0) -> JsonObject:
        """Wait for a Deployment, StatefulSet or DaemonSet as `kubectl rollout status` does, and return it.

        Raises ApiError 504, which says what the pods are waiting for, at a Deployment's progress deadline or after
        `timeout_s`. Raises 404 if the workload is missing, and 400 for other kinds and the strategy `OnDelete`.
        """
        from argosy._sdk import rollouts

        return await rollouts.wait_for_rollout(
            self, name, namespace or self._client.namespace or "default", timeout_s
        )

    async def list_pods(self, name: str, *, namespace: str = "") -> Sequence[JsonObject]:
        """Return the pods that a workload or Service selects, or those on a node. Raises ApiError 400 for others."""
        obj = await self.get(name, namespace=namespace)
        labels, fields = pod_selectors(obj)
        pods = Resource(self._client, "", "v1", "pods")
        return (await pods.list(namespace=meta.namespace(obj), labels=labels, fields=fields)).items

    def follow_logs(
        self,
        name: str,
        *,
        namespace: str = "",
        container: str = "",
        since_time: datetime | str | None = None,
        tail_lines: int | None = None,
    ) -> AsyncIterator[LogLine]:
        """Yield the lines of all containers of the pods that `list_pods` returns, and of later pods and restarts.

        It ends when the object is deleted, or when a Job or pod has finished. Each log is followed as by `Pods.logs`,
        but lost lines are reported by a line with `is_gap`. `tail_lines` applies to the logs that already exist.
        """
        from argosy._sdk.pod_logs import workload

        return workload.follow_logs(self, name, namespace, container, since_time, tail_lines)

    def port_forward(
        self, name: str, port: int | str, *, namespace: str = "", local_port: int = 0, address: str = "127.0.0.1"
    ) -> PortForward:
        """Return a forward from a local port to a pod, a Service or a workload, to be used with `async with`.

        `port` is a number or a name. By default a free local port is chosen. As with kubectl, all connections go to
        one pod, but another is chosen once that one is terminating.
        """
        from argosy._sdk.port_forward import PortForward

        return PortForward(self, name, namespace or self._client.namespace or "default", port, address, local_port)

    async def proxy(
        self,
        name: str,
        path: str = "/",
        *,
        namespace: str = "",
        port: int | str = "",
        scheme: str = "",
        method: str = "GET",
        params: Params | None = None,
        headers: Mapping[str, str] | None = None,
        body: bytes | str = b"",
        json: Any = None,
        timeout_s: float = CALL_TIMEOUT_S,
    ) -> RawResponse:
        """Send an HTTP request to a pod, Service or node through the API server's proxy, and return the response.

        `port` is a number or a name, and `scheme` may be `https`. The other arguments are those of `Client.request`.
        """
        from argosy._sdk import raw_response
        from argosy._sdk.transport.rest_requests import resource_path

        targets.check_proxy_path(path)
        name = targets.proxy_name(name, scheme, port)
        target = self._checked_target(name, namespace or self._client.namespace or "default", "proxy")
        prefix = resource_path(target, is_namespaced=self.plural != "nodes")
        path = raw_response.encode_path(f"{prefix}/{path.removeprefix('/')}", params)
        return await raw_response.send(self._client, method, path, headers, body, json, timeout_s)

    async def scale(self, name: str, replicas: int, *, namespace: str = "") -> JsonObject:
        """Set the number of replicas through the scale subresource, and return the Scale object."""
        return await self.patch(name, {"spec": {"replicas": replicas}}, namespace=namespace, subresource="scale")

    async def create(
        self,
        obj: JsonObject,
        *,
        namespace: str = "",
        name: str = "",
        subresource: str = "",
        dry_run: bool = False,
        field_manager: str = "",
        field_validation: str = "",
    ) -> JsonObject:
        """Create an object and return it as stored. `namespace` defaults to the object's own.

        Pass `name` only with a `subresource` such as `binding`, `eviction` or `token`. As in other writes, unknown
        fields are an error only with `field_validation="Strict"`.
        """
        namespace = await self._namespace(namespace or meta.namespace(obj))
        build_target = self._checked_target if name or subresource else self.target
        request = pb.CreateRequest(
            target=build_target(name, namespace, subresource),
            json=await self._encode(obj, subresource),
            options=self._client.write_options(dry_run, field_manager, field_validation),
        )
        return await self._write("Create", request.SerializeToString())

    async def update(
        self,
        obj: JsonObject,
        *,
        subresource: str = "",
        dry_run: bool = False,
        field_manager: str = "",
        field_validation: str = "",
    ) -> JsonObject:
        """Replace an object and return the result. Raises ApiError 409 if its resourceVersion is outdated."""
        if partial_objects.omitted_from(obj):
            obj = partial_objects.complete(obj, await self.get(meta.name(obj), namespace=meta.namespace(obj)))
        request = pb.UpdateRequest(
            target=await self._object_target(meta.metadata(obj).get("name", ""), meta.namespace(obj), subresource),
            json=await self._encode(obj, subresource),
            options=self._client.write_options(dry_run, field_manager, field_validation),
        )
        return await self._write("Update", request.SerializeToString())

    async def update_status(self, obj: JsonObject) -> JsonObject:
        """Replace an object's status and return the result. Conflicts raise ApiError 409, as in `update`."""
        return await self.update(obj, subresource="status")

    async def patch(
        self,
        name: str,
        patch: JsonObject | Sequence[JsonObject],
        *,
        namespace: str = "",
        type: PatchType | str = PatchType.MERGE,  # noqa: A002  # the field's own word
        subresource: str = "",
        field_manager: str = "",
        force: bool = False,
        dry_run: bool = False,
        field_validation: str = "",
    ) -> JsonObject:
        """Patch an object and return the result. `type` may be a name, such as `json`, and defaults to `merge`."""
        patch_type = PatchType[check_patch(patch, type.name if isinstance(type, PatchType) else type)]
        is_apply = patch_type is PatchType.APPLY
        if is_apply and isinstance(patch, dict) and partial_objects.omitted_from(patch):
            await self._check_partial_apply(name, namespace, patch, field_manager)
        patch = partial_objects.without_mark(patch)
        request = pb.PatchRequest(
            target=await self._object_target(name, namespace, subresource),
            type=patch_type.value,
            body=await self._encode(patch, subresource, is_apply=True) if is_apply else encode_json(patch),
            options=self._client.write_options(dry_run, field_manager, field_validation),
            force=force,
        )
        return await self._write("Patch", request.SerializeToString())

    async def _check_partial_apply(self, name: str, namespace: str, partial: JsonObject, field_manager: str) -> None:
        try:
            stored = await self.get(name, namespace=namespace)
        except errors.ApiError as error:
            if error.code != 404:  # A new object may have borrowed the metadata.
                raise
        else:
            partial_objects.check_apply(partial, stored, field_manager or self._client.write_options().field_manager)

    async def apply(
        self,
        obj: JsonObject,
        *,
        field_manager: str = "",
        force: bool = False,
        dry_run: bool = False,
        field_validation: str = "",
    ) -> JsonObject:
        """Create or update an object with server-side apply, and return the result.

        Fields that this field manager set earlier and now omits are removed. Raises ApiError 409 if another manager
        owns a field with a different value, unless `force` is set. The object's managedFields are not sent.
        """
        return await self.patch(
            meta.metadata(obj).get("name", ""),
            meta.without_managed_fields(obj),
            namespace=meta.namespace(obj),
            type=PatchType.APPLY,
            field_manager=field_manager,
            force=force,
            dry_run=dry_run,
            field_validation=field_validation,
        )

    async def delete(
        self,
        name: str,
        *,
        namespace: str = "",
        grace_period_s: int | None = None,
        propagation: str = "",
        uid: str = "",
        resource_version: str = "",
        dry_run: bool = False,
    ) -> JsonObject:
        """Delete an object without waiting for it to go. Return the object or a Status.

        `propagation` is `Background`, `Foreground` or `Orphan`. `uid` and `resource_version` are preconditions.
        """
        options = build_delete_options(grace_period_s, propagation, uid, resource_version)
        if dry_run:
            options["dryRun"] = ["All"]
        target = await self._object_target(name, namespace)
        request = pb.DeleteRequest(target=target, options_json=orjson.dumps(options))
        return await self._write("Delete", request.SerializeToString())

    async def delete_collection(
        self,
        *,
        namespace: str = "",
        labels: Selection | EllipsisType = ...,
        fields: Selection | EllipsisType = ...,
        grace_period_s: int | None = None,
        propagation: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> JsonObject:
        """Delete all matching objects and return them as a list object.

        Without `namespace`, the client's namespace is used. No call deletes in all namespaces. An omitted selector
        matches everything. One that is passed but is empty or None raises ApiError 400.

        A request has 30 seconds, enough for a few thousand objects. For more, set `limit` and pass the result's
        `metadata.continue` as `continue_` to the next call.
        """
        labels, fields = deletion_selectors(labels, fields)
        options = build_delete_options(grace_period_s, propagation, "", "")
        request = pb.DeleteRequest(
            target=self.target(namespace=await self._namespace(namespace)),
            options_json=orjson.dumps(options),
            label_selector=labels,
            field_selector=fields,
            limit=limit,
            all_objects=not (labels or fields),
            **{"continue": continue_},
        )
        return await self._write("Delete", request.SerializeToString())
