"""Implements `Resource.follow` and `Resource.wait` with watches that survive disconnections.

Unlike an informer, this has no indexes or handlers: the caller consumes changes one by one at its own pace.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Callable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from argosy.objects import errors, field_selectors, meta
from argosy.objects.types import JsonObject
from argosy.sdk.resource import Event, EventType

if TYPE_CHECKING:
    from argosy.sdk.caller import RequestSender
    from argosy.sdk.resource import ObjectList, Resource

LIST_PAGE_SIZE: Final = 500
BACKOFF_MIN_S: Final = 0.1
BACKOFF_MAX_S: Final = 2.0
RETRYABLE_STATUS_CODES: Final = frozenset((410, 429, 500, 502, 503, 504))
"""The HTTP status codes that are worth retrying."""
INITIAL_EVENTS_END_ANNOTATION: Final = "k8s.io/initial-events-end"

ObjectPredicate = Callable[[JsonObject], object]


class _Backoff:
    """Exponential backoff with a deadline. `reset` resets both."""

    def __init__(self, client: RequestSender, retry_period_s: float) -> None:
        self._client = client
        self._loop = asyncio.get_running_loop()
        self._patience_s = retry_period_s
        self.reset()

    def reset(self) -> None:
        self._next_s = BACKOFF_MIN_S
        self._since_s: float | None = None
        self._watching_s: float | None = None

    def record_watch_start(self) -> None:
        self._watching_s = self._loop.time()

    def record_watch_end(self) -> None:
        """Reset the backoff if the watch that just ended had stayed open for a while, even without events."""
        if self._watching_s is not None and self._loop.time() - self._watching_s > BACKOFF_MAX_S:
            self.reset()
        self._watching_s = None

    async def sleep_or_raise(self, error: errors.ApiError) -> None:
        """Sleep with exponential backoff before retrying a request that failed with `error`.

        Raise `error` instead if its status code is not retryable, or if the sleep would exceed the total time allowed
        for retries.
        """
        now_s = self._loop.time()
        self._since_s = now_s if self._since_s is None else self._since_s
        pause_s = max(self._next_s, errors.retry_after_s(error))
        if error.code not in RETRYABLE_STATUS_CODES or now_s + pause_s - self._since_s > self._patience_s:
            raise error
        self._next_s = min(BACKOFF_MAX_S, 2 * self._next_s)
        await self._client.pause(pause_s)


class _KnownObjects:
    """The last state of each object that was reported to the caller, keyed by `namespace/name`."""

    def __init__(self) -> None:
        self._known: dict[str, JsonObject] = {}

    def apply_list(self, items: list[JsonObject]) -> Iterator[Event]:
        """Yield events for the differences between a new list and the known state."""
        present = {meta.key(obj) for obj in items}
        for key in [key for key in self._known if key not in present]:
            yield Event(EventType.DELETED, self._known.pop(key))
        for obj in items:
            yield from self.apply_update(obj)

    def apply_update(self, obj: JsonObject) -> Iterator[Event]:
        key = meta.key(obj)
        old = self._known.get(key)
        if old is not None and meta.uid(old) != meta.uid(obj):
            yield Event(EventType.DELETED, old)
            old = None
        if old is not None and meta.resource_version(old) == meta.resource_version(obj):
            return
        self._known[key] = obj
        yield Event(EventType.ADDED if old is None else EventType.MODIFIED, obj)

    def apply_deletion(self, obj: JsonObject) -> Iterator[Event]:
        if self._known.pop(meta.key(obj), None) is not None:
            yield Event(EventType.DELETED, obj)


async def follow_resource(
    resource: Resource,
    *,
    namespace: str,
    labels: str,
    fields: str,
    bookmarks: bool,
    retry_period_s: float | None = None,
) -> AsyncGenerator[Event, None]:
    """Yield a resource's current objects and then every change, reconnecting as needed. This implements
    `Resource.follow`.
    """
    client = resource.client
    backoff = _Backoff(client, client.patience_s if retry_period_s is None else retry_period_s)
    state = _KnownObjects()
    version = ""
    while not client.is_closed():
        watched = False
        try:
            if not version:
                items, version = await _list(resource, namespace, labels, fields)
                for event in state.apply_list(items):
                    yield event
                if bookmarks:
                    yield initial_events_bookmark(version)
            watch = resource.watch_batches(
                namespace=namespace, labels=labels, fields=fields, resource_version=version, bookmarks=True
            )
            async with contextlib.aclosing(watch) as batches:  # type: ignore[type-var]
                backoff.record_watch_start()
                async for batch in batches:
                    watched = True
                    backoff.reset()
                    for event in batch:
                        version = meta.resource_version(event.object) or version
                        if event.type is EventType.DELETED:
                            changes = state.apply_deletion(event.object)
                        elif event.type is EventType.BOOKMARK:
                            changes = iter((event,) if bookmarks else ())
                        else:
                            changes = state.apply_update(event.object)
                        for each in changes:
                            yield each
            # Avoid a busy loop if the server closes each watch at once.
            await asyncio.sleep(BACKOFF_MIN_S)
        except errors.ApiError as error:
            if client.is_closed():
                break
            backoff.record_watch_end()
            if error.code == 410:
                version = ""
                if watched:
                    continue
            if "ResourceVersionTooLarge" in str(error.status):
                version = ""  # This server is behind, or etcd was restored to an earlier state.
            await backoff.sleep_or_raise(error)
    raise errors.unavailable("the client is closed")


async def _list(resource: Resource, namespace: str, labels: str, fields: str) -> tuple[list[JsonObject], str]:
    """Return the latest objects, fetched in pages, and the list's resourceVersion."""
    items: list[JsonObject] = []
    continue_ = ""
    while True:
        page: ObjectList = await resource.list(
            namespace=namespace, labels=labels, fields=fields, limit=LIST_PAGE_SIZE, continue_=continue_
        )
        items.extend(page.items)
        continue_ = page.continue_
        if not continue_:
            return items, page.resource_version


def initial_events_bookmark(version: str) -> Event:
    """Return the BOOKMARK event that marks the end of a watch's initial events, at this resourceVersion."""
    metadata = {"resourceVersion": version, "annotations": {INITIAL_EVENTS_END_ANNOTATION: "true"}}
    return Event(EventType.BOOKMARK, {"metadata": metadata})


@dataclass(frozen=True)
class WaitTarget:
    """The state to wait for. `predicate` is None for deletion, and `description` describes the state in messages."""

    description: str
    predicate: ObjectPredicate | None


def build_wait_target(condition: str, until: ObjectPredicate | None, deleted: bool) -> WaitTarget:
    """Build a WaitTarget from the arguments of `Resource.wait`. Raises ValueError unless exactly one is given."""
    if bool(condition) + (until is not None) + deleted != 1:
        raise ValueError("wait needs exactly one of the arguments condition, until and deleted")
    if deleted:
        return WaitTarget("deleted", None)
    if until is not None:
        return WaitTarget("in the expected state", until)
    type_, _, wanted = condition.partition("=")
    return WaitTarget(condition, lambda obj: is_condition_met(obj, type_, wanted or "True"))


def is_condition_met(obj: JsonObject, type_: str, wanted: str) -> bool:
    """Return whether a condition has the wanted status, ignoring case and conditions of older generations.

    This follows k8s.io/kubectl `pkg/cmd/wait/condition.go`.
    """
    status = meta.status(obj)
    for condition in status.get("conditions") or ():
        if str(condition.get("type", "")).lower() != type_.lower():
            continue
        observed = condition.get("observedGeneration", status.get("observedGeneration"))
        if observed is not None and observed < meta.generation(obj):
            return False
        return str(condition.get("status", "")).lower() == wanted.lower()
    return False


def summarize_status(obj: JsonObject) -> str:
    """Summarise an object's phase and conditions for a timeout message."""
    status = meta.status(obj)
    parts = [f"phase {status['phase']}"] if status.get("phase") else []
    for condition in status.get("conditions") or ():
        why = ": ".join(str(condition[field]) for field in ("reason", "message") if condition.get(field))
        parts.append(f"{condition.get('type')}={condition.get('status')}" + (f" ({why})" if why else ""))
    return ", ".join(parts) or "it has no conditions"


async def wait_for_object(
    resource: Resource, name: str, namespace: str, target: WaitTarget, timeout_s: float
) -> JsonObject:
    """Wait until an object reaches the target state, and return it. This implements `Resource.wait`."""
    last: JsonObject = {}
    events = follow_resource(
        resource,
        namespace=namespace,
        labels="",
        fields=field_selectors.for_name(name),
        bookmarks=True,
        retry_period_s=timeout_s,
    )
    try:
        async with asyncio.timeout(timeout_s), contextlib.aclosing(events):
            async for event in events:
                if event.type is EventType.BOOKMARK:
                    if target.predicate is None and not last:
                        return last
                elif event.type is EventType.DELETED:
                    if target.predicate is None:
                        return event.object
                    last = {}
                else:
                    last = event.object
                    if target.predicate is not None and target.predicate(last):
                        return last
    except TimeoutError:
        pass
    seen = summarize_status(last) if last else "it does not exist"
    raise errors.timeout(f'{resource.plural} "{name}" not {target.description} after {timeout_s:g} s: {seen}')
