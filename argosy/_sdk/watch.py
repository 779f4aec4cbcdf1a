"""Implements `Resource.follow` and `Resource.wait` with watches that survive disconnections.

Unlike an informer, this has no indexes or handlers: the caller consumes changes one by one at its own pace.
"""

import asyncio
import contextlib
import math
from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any, Final

from argosy._base import callbacks
from argosy._kube.objects import conditions, errors, field_selectors, meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk import retries
from argosy._sdk.caller import ResourceReader
from argosy._sdk.listing.selection import Selection, field_selector, label_selector
from argosy._sdk.results import Event, EventType, initial_events_bookmark

BACKOFF_MAX_S: Final = 2.0
STARTING_STATUS_CODES: Final = (401, 403, 404)
"""What a starting kube-apiserver may send until it has loaded service accounts, RBAC rules and CRDs."""
_POD_CONDITIONS: Final = ("ready", "containersready", "initialized", "podscheduled", "podreadytostartcontainers")
"""The conditions that only the kubelet and the scheduler make true. Others can still be set on a finished pod."""

ObjectPredicate = Callable[[JsonObject], object]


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


class Follower:
    """Lists and then watches a resource, and retries failures for up to `patience_s` seconds in a row."""

    def __init__(
        self, resource: ResourceReader, namespace: str, labels: Selection, fields: Selection, patience_s: float
    ) -> None:
        self.failure: errors.ApiError | None = None
        """The latest error, unless a list or an event has arrived since."""
        self._resource = resource
        self._selected = {"namespace": namespace, "labels": label_selector(labels), "fields": field_selector(fields)}
        self.patience_s = patience_s
        self._known = _KnownObjects()
        self._version = ""
        """Where the next watch starts, or an empty string if a list is needed."""
        self._backoff = retries.Backoff(BACKOFF_MAX_S)
        self._relists = retries.RelistBackoff()
        self._failing_since_s: float | None = None
        self._disconnected_at_s = -math.inf

    async def events(self, *, bookmarks: bool) -> AsyncGenerator[Event]:
        """Yield the current objects and then every change. This implements `Resource.follow`."""
        client = self._resource.client
        now_s = asyncio.get_running_loop().time
        while not client.is_closed():
            watching_since_s = math.inf
            error = None
            try:
                if not self._version:
                    for event in await self._list():
                        yield event
                    if bookmarks:
                        yield initial_events_bookmark(self._version)
                    self._relists.record_list(now_s())
                watching_since_s = now_s()
                batches = self._resource.watch_batches(
                    **self._selected, resource_version=self._version, bookmarks=True
                )
                async with contextlib.aclosing(batches):  # type: ignore[type-var]
                    async for batch in batches:
                        for event in self._apply(batch, bookmarks):
                            yield event
            except errors.ApiError as caught:
                self.failure = error = caught
            if not client.is_closed():
                await client.pause(self._delay_s(error, now_s(), watching_since_s))
        raise errors.unavailable("the client is closed")

    async def _list(self) -> Iterator[Event]:
        listed = await self._resource.list(**self._selected)
        self._version = listed.resource_version
        self.failure = None
        return self._known.apply_list(listed.items)

    def _apply(self, batch: Sequence[Event], bookmarks: bool) -> Iterator[Event]:
        self.failure = None
        self._record_success()
        for event in batch:
            self._version = meta.resource_version(event.object) or self._version
            if event.type is EventType.DELETED:
                yield from self._known.apply_deletion(event.object)
            elif event.type is not EventType.BOOKMARK:
                yield from self._known.apply_update(event.object)
            elif bookmarks:
                yield event

    def _record_success(self) -> None:
        self._backoff.reset()
        self._failing_since_s = None

    def _delay_s(self, error: errors.ApiError | None, now_s: float, watching_since_s: float) -> float:
        """Return the delay after a watch has ended or a request has failed. Raises `error` if it is not retried."""
        if retries.has_watch_worked(now_s - watching_since_s, error):
            self._record_success()
        if error is None:
            self._disconnected_at_s = now_s
            return self._backoff.next_delay_s()
        if retries.is_version_unavailable(error):
            self._version = ""
            delay_s = self._relists.next_delay_s(now_s)
        elif retries.is_outage(error):
            delay_s = max(self._backoff.next_delay_s(), errors.retry_after_s(error))
            self._disconnected_at_s = now_s + delay_s
        elif error.code in STARTING_STATUS_CODES and now_s - self._disconnected_at_s < retries.STARTUP_S:
            delay_s = self._backoff.next_delay_s()
        else:
            raise error
        if self._failing_since_s is None:
            self._failing_since_s = now_s
        if now_s - self._failing_since_s + delay_s > self.patience_s:
            raise error
        return delay_s


@dataclass(frozen=True)
class WaitTarget:
    """The state to wait for. `predicate` is None for deletion, and `description` describes the state in messages."""

    description: str
    predicate: ObjectPredicate | None
    conditions: tuple[str, ...] = ()
    """The conditions, any of which satisfies `predicate`, unless that is the caller's own function."""


def build_wait_target(condition: str | Sequence[str], until: ObjectPredicate | None, deleted: bool) -> WaitTarget:
    """Build a WaitTarget from the arguments of `Resource.wait`. Raises ValueError unless exactly one is given."""
    if bool(condition) + (until is not None) + deleted != 1:
        raise ValueError("wait needs exactly one of the arguments condition, until and deleted")
    if deleted:
        return WaitTarget("deleted", None)
    if until is not None:
        return WaitTarget("in the expected state", until)
    texts = (condition,) if isinstance(condition, str) else tuple(condition)
    parsed = [_parse_condition(text) for text in texts]
    return WaitTarget(" or ".join(texts), lambda obj: any(is_condition_met(obj, *each) for each in parsed), texts)


def _parse_condition(text: str) -> tuple[str, str]:
    type_, _, wanted = text.partition("=")
    return type_, wanted or "True"


def is_finished(obj: JsonObject) -> bool:
    """Return whether an object is a Job or pod that has succeeded or failed, which is final."""
    type_ = obj.get("apiVersion"), obj.get("kind")
    if type_ == ("batch/v1", "Job"):
        return conditions.is_true(obj, "Complete") or conditions.is_true(obj, "Failed")
    return type_ == ("v1", "Pod") and meta.status(obj).get("phase") in ("Succeeded", "Failed")


def may_be_replaced(obj: JsonObject) -> bool:
    """Return whether an object's controller may create another with its name, as a StatefulSet does."""
    kind = (meta.controller_of(obj) or {}).get("kind")
    return kind == "StatefulSet" or (kind not in (None, "CronJob") and not meta.metadata(obj).get("generateName"))


def has_final_status(obj: JsonObject) -> bool:
    """Return whether the status under this object's name will stay as it is."""
    if not is_finished(obj) or meta.is_deleting(obj) or may_be_replaced(obj):
        return False
    # A pod can fail, as by an eviction, before its containers are reported as stopped.
    return not any("running" in (each.get("state") or {}) for each in meta.status(obj).get("containerStatuses") or ())


def is_condition_unreachable(obj: JsonObject, condition: str) -> bool:
    """Return whether a condition such as `Ready` or `Ready=False`, which is not met, never will be."""
    type_, wanted = _parse_condition(condition)
    if not has_final_status(obj) or is_condition_met(obj, type_, wanted):
        return False
    return obj["kind"] == "Job" or (type_.lower() in _POD_CONDITIONS and wanted.lower() == "true")


class _RecordingObject(dict[str, Any]):
    """An object that records which of its fields are read. Its metadata can still change when its status cannot."""

    def __init__(self, obj: JsonObject) -> None:
        super().__init__(obj)
        self.read: set[str] = set()

    def __getitem__(self, key: str) -> Any:
        self.read.add(key)
        return super().__getitem__(key)

    def get(self, key: str, default: Any = None, /) -> Any:
        self.read.add(key)
        return super().get(key, default)


async def _is_reached(obj: JsonObject, target: WaitTarget, subject: str) -> bool:
    """Return whether an object is in the target state. Raises ApiError 409 if it never will be."""
    assert target.predicate is not None
    if not has_final_status(obj):
        return bool(await callbacks.call(target.predicate, obj))
    recording = _RecordingObject(obj)
    if await callbacks.call(target.predicate, recording):
        return True
    is_hopeless = all(is_condition_unreachable(obj, each) for each in target.conditions)
    if is_hopeless and (target.conditions or recording.read == {"status"}):
        message = f"{subject} has finished and will never be {target.description}: {summarize_status(obj)}"
        raise errors.status_error(409, "Finished", message)
    return False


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
    resource: ResourceReader, name: str, namespace: str, target: WaitTarget, timeout_s: float
) -> JsonObject:
    """Wait until an object reaches the target state, and return it. This implements `Resource.wait`."""
    last: JsonObject = {}
    has_listed = False
    subject = f'{resource.plural} "{name}"'
    follower = Follower(resource, namespace, "", field_selectors.for_name(name), timeout_s)
    events = follower.events(bookmarks=True)
    try:
        async with asyncio.timeout(timeout_s), contextlib.aclosing(events):
            async for event in events:
                if event.type is EventType.BOOKMARK:
                    has_listed = True
                    if target.predicate is None and not last:
                        return last
                elif event.type is EventType.DELETED:
                    if target.predicate is None:
                        return event.object
                    if not may_be_replaced(event.object):
                        message = f"{subject} was deleted before it was {target.description}"
                        raise errors.status_error(404, "NotFound", message)
                    last = {}
                else:
                    last = event.object
                    if target.predicate is not None and await _is_reached(last, target, subject):
                        return last
    except TimeoutError:
        pass
    if not has_listed:
        reason = follower.failure or f"the API server at {resource.client.server} is unreachable or too busy"
        seen = f"its state is unknown: {reason}"
    elif follower.failure is not None:
        seen = f"when last seen, {summarize_status(last) if last else 'it was absent'}; then: {follower.failure}"
    else:
        seen = summarize_status(last) if last else "it does not exist"
    raise errors.timeout(f"{subject} not {target.description} after {timeout_s:g} s: {seen}")
