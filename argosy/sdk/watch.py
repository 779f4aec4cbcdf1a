"""Implements `Resource.follow` and `Resource.wait` with watches that survive disconnections.

Unlike an informer, this has no indexes or handlers: the caller consumes changes one by one at its own pace.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Callable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Final

from argosy.objects import errors, meta
from argosy.objects.types import JsonObject
from argosy.sdk.resource import Event, EventType

if TYPE_CHECKING:
    from argosy.sdk.caller import Caller
    from argosy.sdk.resource import ObjectList, Resource

PAGE_ITEMS: Final = 500
PAUSE_MIN_S: Final = 0.1
PAUSE_MAX_S: Final = 2.0
PASSING: Final = frozenset((410, 429, 500, 502, 503, 504))
"""The HTTP status codes that are worth retrying."""
INITIAL_EVENTS_END: Final = "k8s.io/initial-events-end"

Check = Callable[[JsonObject], object]


class _Pauses:
    """Exponential backoff with a deadline. `progress` resets both."""

    def __init__(self, client: Caller, patience_s: float) -> None:
        self._client = client
        self._loop = asyncio.get_running_loop()
        self._patience_s = patience_s
        self.progress()

    def progress(self) -> None:
        self._next_s = PAUSE_MIN_S
        self._since_s: float | None = None
        self._watching_s: float | None = None

    def watching(self) -> None:
        self._watching_s = self._loop.time()

    def watched(self) -> None:
        """Count a watch that stayed open for a while as progress, even if it delivered no events."""
        if self._watching_s is not None and self._loop.time() - self._watching_s > PAUSE_MAX_S:
            self.progress()
        self._watching_s = None

    async def after(self, error: errors.ApiError) -> None:
        """Sleep before a retry, or raise the error if it is permanent or the deadline would pass."""
        now_s = self._loop.time()
        self._since_s = now_s if self._since_s is None else self._since_s
        pause_s = max(self._next_s, errors.retry_after_s(error))
        if error.code not in PASSING or now_s + pause_s - self._since_s > self._patience_s:
            raise error
        self._next_s = min(PAUSE_MAX_S, 2 * self._next_s)
        await self._client.pause(pause_s)


class _State:
    """The last state of each object that was reported to the caller, keyed by `namespace/name`."""

    def __init__(self) -> None:
        self._known: dict[str, JsonObject] = {}

    def listed(self, items: list[JsonObject]) -> Iterator[Event]:
        """Yield events for the differences between a new list and the known state."""
        present = {meta.key(obj) for obj in items}
        for key in [key for key in self._known if key not in present]:
            yield Event(EventType.DELETED, self._known.pop(key))
        for obj in items:
            yield from self.seen(obj)

    def seen(self, obj: JsonObject) -> Iterator[Event]:
        key = meta.key(obj)
        old = self._known.get(key)
        if old is not None and meta.uid(old) != meta.uid(obj):
            yield Event(EventType.DELETED, old)
            old = None
        if old is not None and meta.resource_version(old) == meta.resource_version(obj):
            return
        self._known[key] = obj
        yield Event(EventType.ADDED if old is None else EventType.MODIFIED, obj)

    def gone(self, obj: JsonObject) -> Iterator[Event]:
        if self._known.pop(meta.key(obj), None) is not None:
            yield Event(EventType.DELETED, obj)


async def follow(
    resource: Resource, *, namespace: str, labels: str, fields: str, bookmarks: bool, patience_s: float | None = None
) -> AsyncGenerator[Event, None]:
    """Yield a resource's current objects and then every change, reconnecting as needed. This implements
    `Resource.follow`.
    """
    client = resource.client
    pauses = _Pauses(client, client.patience_s if patience_s is None else patience_s)
    state = _State()
    version = ""
    while not client.is_closed():
        watched = False
        try:
            if not version:
                items, version = await _list(resource, namespace, labels, fields)
                for event in state.listed(items):
                    yield event
                if bookmarks:
                    yield _bookmark(version)
            watch = resource.watch_batches(
                namespace=namespace, labels=labels, fields=fields, resource_version=version, bookmarks=True
            )
            async with contextlib.aclosing(watch) as batches:  # type: ignore[type-var]
                pauses.watching()
                async for batch in batches:
                    watched = True
                    pauses.progress()
                    for event in batch:
                        version = meta.resource_version(event.object) or version
                        if event.type is EventType.DELETED:
                            news = state.gone(event.object)
                        elif event.type is EventType.BOOKMARK:
                            news = iter((event,) if bookmarks else ())
                        else:
                            news = state.seen(event.object)
                        for each in news:
                            yield each
            # Avoid a busy loop if the server closes each watch at once.
            await asyncio.sleep(PAUSE_MIN_S)
        except errors.ApiError as error:
            if client.is_closed():
                break
            pauses.watched()
            if error.code == 410:
                version = ""
                if watched:
                    continue
            if "ResourceVersionTooLarge" in str(error.status):
                version = ""  # This server is behind, or etcd was restored to an earlier state.
            await pauses.after(error)
    raise errors.unavailable("the client is closed")


async def _list(resource: Resource, namespace: str, labels: str, fields: str) -> tuple[list[JsonObject], str]:
    """Return the latest objects, fetched in pages, and the list's resourceVersion."""
    items: list[JsonObject] = []
    continue_ = ""
    while True:
        page: ObjectList = await resource.list(
            namespace=namespace, labels=labels, fields=fields, limit=PAGE_ITEMS, continue_=continue_
        )
        items.extend(page.items)
        continue_ = page.continue_
        if not continue_:
            return items, page.resource_version


def _bookmark(version: str) -> Event:
    metadata = {"resourceVersion": version, "annotations": {INITIAL_EVENTS_END: "true"}}
    return Event(EventType.BOOKMARK, {"metadata": metadata})


@dataclass(frozen=True)
class Goal:
    """The state to wait for. `check` is None for deletion, and `what` describes the state in messages."""

    what: str
    check: Check | None


def goal(condition: str, until: Check | None, deleted: bool) -> Goal:
    """Build a Goal from the arguments of `Resource.wait`. Raises ValueError unless exactly one is given."""
    if bool(condition) + (until is not None) + deleted != 1:
        raise ValueError("wait needs exactly one of the arguments condition, until and deleted")
    if deleted:
        return Goal("deleted", None)
    if until is not None:
        return Goal("in the expected state", until)
    type_, _, wanted = condition.partition("=")
    return Goal(condition, lambda obj: condition_met(obj, type_, wanted or "True"))


def condition_met(obj: JsonObject, type_: str, wanted: str) -> bool:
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


def shown(obj: JsonObject) -> str:
    """Summarise an object's phase and conditions for a timeout message."""
    status = meta.status(obj)
    parts = [f"phase {status['phase']}"] if status.get("phase") else []
    for condition in status.get("conditions") or ():
        why = ": ".join(str(condition[field]) for field in ("reason", "message") if condition.get(field))
        parts.append(f"{condition.get('type')}={condition.get('status')}" + (f" ({why})" if why else ""))
    return ", ".join(parts) or "it has no conditions"


async def wait(resource: Resource, name: str, namespace: str, goal: Goal, timeout_s: float) -> JsonObject:
    """Wait until an object reaches the target state, and return it. This implements `Resource.wait`."""
    last: JsonObject = {}
    events = follow(
        resource,
        namespace=namespace,
        labels="",
        fields=f"metadata.name={name}",
        bookmarks=True,
        patience_s=timeout_s,
    )
    try:
        async with asyncio.timeout(timeout_s), contextlib.aclosing(events):
            async for event in events:
                if event.type is EventType.BOOKMARK:
                    if goal.check is None and not last:
                        return last
                elif event.type is EventType.DELETED:
                    if goal.check is None:
                        return event.object
                    last = {}
                else:
                    last = event.object
                    if goal.check is not None and goal.check(last):
                        return last
    except TimeoutError:
        pass
    seen = shown(last) if last else "it does not exist"
    raise errors.timeout(f'{resource.plural} "{name}" not {goal.what} after {timeout_s:g} s: {seen}')
