"""One resource of the API as the client has it: its objects, their events, and what can be done with them."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import TYPE_CHECKING, Any, Final

import orjson

from argosy.objects import errors, meta
from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.sdk.caller import Caller

if TYPE_CHECKING:
    from argosy.sdk.watch import Check

LIST_BYTES: Final = 8 << 20
"""What a server is to give of a list at a time. A message has a limit, and what a connection may have under way, too:
an informer's first list must not keep the others, or the renewal of a lease, from being answered."""
DECODE_ITEMS: Final = 200
"""Between so many objects of a list the event loop has a turn: a lease may have to be renewed."""


class PatchType(Enum):
    JSON = pb.PatchRequest.JSON
    MERGE = pb.PatchRequest.MERGE
    STRATEGIC = pb.PatchRequest.STRATEGIC
    APPLY = pb.PatchRequest.APPLY


class EventType(Enum):
    ADDED = pb.WatchEvent.ADDED
    MODIFIED = pb.WatchEvent.MODIFIED
    DELETED = pb.WatchEvent.DELETED
    BOOKMARK = pb.WatchEvent.BOOKMARK


_EVENT_TYPES: Final = {int(one.value): one for one in EventType}
"""To ask the Enum costs more than the rest of an event."""


@dataclass(frozen=True)
class Event:
    type: EventType
    object: JsonObject


@dataclass(frozen=True)
class ObjectList:
    items: list[JsonObject]
    resource_version: str
    continue_: str = ""
    remaining: int | None = None


class Resource:
    """One resource of one API group and version, e.g. `client.resource("apps", "v1", "deployments")`."""

    def __init__(
        self,
        client: Caller,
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

    def outlines(self) -> Resource:
        """The same, but lists and watches give of each object only apiVersion, kind and metadata, and of that neither
        annotations nor managedFields; an aggregated API may give all."""
        return Resource(self._client, self.group, self.version, self.plural, metadata_only=True)

    def lean(self) -> Resource:
        """The same, but lists and watches give objects without managedFields, which is often half of them; an
        aggregated API may give it. An update of such an object leaves its managedFields as they are."""
        if self._metadata_only:
            return self
        return Resource(self._client, self.group, self.version, self.plural, lean=True)

    @property
    def client(self) -> Caller:
        return self._client

    async def pause(self, seconds: float) -> None:
        """As `Client.pause`."""
        await self._client.pause(seconds)

    def target(self, name: str = "", namespace: str = "", subresource: str = "") -> pb.Target:
        return pb.Target(
            group=self.group,
            version=self.version,
            resource=self.plural,
            namespace=namespace,
            name=name,
            subresource=subresource,
        )

    async def get(self, name: str, *, namespace: str = "", subresource: str = "") -> JsonObject:
        request = pb.GetRequest(target=self.target(name, namespace, subresource))
        return object_of(await self._client.call("Get", request.SerializeToString(), read=True))

    async def list(
        self,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        resource_version: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> ObjectList:
        """`labels` and `fields` are selectors in their text form.

        Without `limit` the list is whole, in however many messages it comes. With one it may be shorter than that, if
        its objects are large; `continue_` asks for what follows.
        """
        found = await self._part(namespace, labels, fields, resource_version, limit, continue_)
        if limit or not found.continue_:
            return found
        items, began_anew = found.items, bool(continue_)
        while found.continue_:
            try:
                found = await self._part(namespace, labels, fields, "", 0, found.continue_)
            except errors.ApiError as error:
                if error.code != 410 or began_anew:
                    raise
                # The state that was being read is forgotten by now.
                found, items, began_anew = await self._part(namespace, labels, fields, "", 0, ""), [], True
            items.extend(found.items)
        return ObjectList(items, found.resource_version)

    async def _part(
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
        )
        setattr(request, "continue", continue_)
        body = await self._client.call("List", request.SerializeToString(), read=True)
        answer = pb.ObjectList.FromString(body)
        items: list[JsonObject] = []
        for start in range(0, len(answer.items), DECODE_ITEMS):
            await asyncio.sleep(0)
            items += [orjson.loads(item) for item in answer.items[start : start + DECODE_ITEMS]]
        return ObjectList(
            items,
            answer.resource_version,
            getattr(answer, "continue"),
            answer.remaining_item_count or None,
        )

    async def watch(
        self,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        resource_version: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
    ) -> AsyncIterator[Event]:
        """Events strictly after `resource_version`; empty: the current state first.

        Ends when the server closes the watch. Raises ApiError, 410 Expired when the version is too old.
        """
        async for batch in self.watch_batches(
            namespace=namespace,
            labels=labels,
            fields=fields,
            resource_version=resource_version,
            bookmarks=bookmarks,
            initial_events=initial_events,
        ):
            for event in batch:
                yield event

    async def watch_batches(
        self,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        resource_version: str = "",
        bookmarks: bool = False,
        initial_events: bool = False,
    ) -> AsyncIterator[Sequence[Event]]:
        """As `watch`, with the events that arrived together together."""
        request = pb.WatchRequest(
            target=self.target(namespace=namespace),
            label_selector=labels,
            field_selector=fields,
            resource_version=resource_version,
            allow_bookmarks=bookmarks,
            send_initial_events=initial_events,
            metadata_only=self._metadata_only,
            without_managed_fields=self._lean,
        )
        async for message in self._client.stream("Watch", request.SerializeToString()):
            events: list[Event] = []
            for item in pb.WatchEvents.FromString(message).events:
                body = orjson.loads(item.json)
                if item.type == pb.WatchEvent.ERROR:
                    if events:
                        yield events
                    raise errors.ApiError(body)
                events.append(Event(_EVENT_TYPES[item.type], body))
            yield events

    def follow(
        self, *, namespace: str = "", labels: str = "", fields: str = "", bookmarks: bool = False
    ) -> AsyncIterator[Event]:
        """The present state as ADDED, then every change, until the caller stops or the client is closed.

        A watch that breaks is resumed where it ended, on another API server if need be; what was missed because that
        is too long ago (410 Expired) is told from a new list: ADDED, MODIFIED, and DELETED with the last state known.
        With `bookmarks`, a BOOKMARK with the annotation `k8s.io/initial-events-end` says after each list that the
        state is complete. Raises ApiError: at once what another try would not mend (403, 404, …), else when no
        server answered for the client's `patience_s`.
        """
        from argosy.sdk import watch as following

        return following.follow(self, namespace=namespace, labels=labels, fields=fields, bookmarks=bookmarks)

    async def wait(
        self,
        name: str,
        *,
        namespace: str = "",
        condition: str = "",
        until: Check | None = None,
        deleted: bool = False,
        timeout_s: float = 60.0,
    ) -> JsonObject:
        """Wait for one of: `condition` (`Ready`, or `Ready=False`; its status must be of the object's present
        generation), `until(object)` to be true, or the object to be `deleted`, or replaced by another of its name.

        Gives the object (its last known state, or an empty one, when deleted). One that does not exist yet is waited
        for, too. Raises ApiError, 504 when it is not so after `timeout_s`, and ValueError unless one is asked for.
        """
        from argosy.sdk import watch as following

        checks = following.goal(condition, until, deleted)
        return await following.wait(self, name, namespace, checks, timeout_s)

    async def scale(self, name: str, replicas: int, *, namespace: str = "") -> JsonObject:
        """Set `spec.replicas` by the scale subresource; gives the Scale."""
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
        """`name` only with a subresource (binding, eviction, token). Raises ApiError, for unknown fields only with
        `field_validation="Strict"`."""
        request = pb.CreateRequest(
            target=self.target(name, namespace or meta.namespace(obj), subresource),
            json=orjson.dumps(obj),
            options=self._client.write_options(dry_run, field_manager, field_validation),
        )
        return object_of(await self._client.call("Create", request.SerializeToString(), read=False))

    async def update(
        self, obj: JsonObject, *, subresource: str = "", dry_run: bool = False, field_manager: str = ""
    ) -> JsonObject:
        request = pb.UpdateRequest(
            target=self.target(obj["metadata"]["name"], meta.namespace(obj), subresource),
            json=orjson.dumps(obj),
            options=self._client.write_options(dry_run, field_manager),
        )
        return object_of(await self._client.call("Update", request.SerializeToString(), read=False))

    async def update_status(self, obj: JsonObject) -> JsonObject:
        return await self.update(obj, subresource="status")

    async def patch(
        self,
        name: str,
        patch: JsonObject | Sequence[JsonObject],
        *,
        namespace: str = "",
        type: PatchType = PatchType.MERGE,  # noqa: A002  # the field's own word
        subresource: str = "",
        field_manager: str = "",
        force: bool = False,
        dry_run: bool = False,
    ) -> JsonObject:
        request = pb.PatchRequest(
            target=self.target(name, namespace, subresource),
            type=type.value,
            body=orjson.dumps(patch),
            options=self._client.write_options(dry_run, field_manager),
            force=force,
        )
        return object_of(await self._client.call("Patch", request.SerializeToString(), read=False))

    async def apply(
        self, obj: JsonObject, *, field_manager: str = "", force: bool = False, dry_run: bool = False
    ) -> JsonObject:
        """Server-side apply: what `obj` says is so, what it said before and says no more is taken back.

        Raises ApiError, 409 Conflict when another manager owns a field with another value, unless `force`.
        """
        return await self.patch(
            obj["metadata"]["name"],
            obj,
            namespace=meta.namespace(obj),
            type=PatchType.APPLY,
            field_manager=field_manager,
            force=force,
            dry_run=dry_run,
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
    ) -> JsonObject:
        """The object (still there, being deleted) or a Status. `uid` and `resource_version` are preconditions."""
        options = _delete_options(grace_period_s, propagation, uid, resource_version)
        request = pb.DeleteRequest(target=self.target(name, namespace), options_json=orjson.dumps(options))
        return object_of(await self._client.call("Delete", request.SerializeToString(), read=False))

    async def delete_collection(
        self,
        *,
        namespace: str = "",
        labels: str = "",
        fields: str = "",
        grace_period_s: int | None = None,
        propagation: str = "",
        limit: int = 0,
        continue_: str = "",
    ) -> JsonObject:
        """Delete all that match; the list of them. Cluster-wide without a namespace.

        A call has 30 seconds, in which some thousand objects can go: more go by `limit` at a time, with the list's
        `metadata.continue` as `continue_` of the next call.
        """
        options = _delete_options(grace_period_s, propagation, "", "")
        request = pb.DeleteRequest(
            target=self.target(namespace=namespace),
            options_json=orjson.dumps(options),
            label_selector=labels,
            field_selector=fields,
            limit=limit,
            **{"continue": continue_},
        )
        return object_of(await self._client.call("Delete", request.SerializeToString(), read=False))


def _delete_options(grace_period_s: int | None, propagation: str, uid: str, resource_version: str) -> dict[str, Any]:
    options: dict[str, Any] = {"apiVersion": "v1", "kind": "DeleteOptions"}
    if grace_period_s is not None:
        options["gracePeriodSeconds"] = grace_period_s
    if propagation:
        options["propagationPolicy"] = propagation
    preconditions = {"uid": uid} if uid else {}
    if resource_version:
        preconditions["resourceVersion"] = resource_version
    if preconditions:
        options["preconditions"] = preconditions
    return options


def object_of(body: bytes) -> JsonObject:
    result: JsonObject = orjson.loads(pb.Object.FromString(body).json)
    return result
