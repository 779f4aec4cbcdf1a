"""Poll all of an object's triggers concurrently, each under its own timeout, and collect their readings."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from argosy.control_plane.autoscaler.event_driven.triggers.all import Trigger, parse
from argosy.control_plane.autoscaler.event_driven.triggers.credentials import Credentials, Workload
from argosy.control_plane.autoscaler.event_driven.triggers.external import ExternalTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import Found
from argosy.control_plane.autoscaler.event_driven.triggers.pushes import Listener
from argosy.control_plane.autoscaler.event_driven.triggers.resource import ResourceTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Reach, Reading, TriggerFailure
from argosy.host import Clock
from argosy.lookup.service_lookup import NoEndpoint, ServiceLookup
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.wire.http import HttpClient
from argosy.wire.rpc import Network


@dataclass(frozen=True)
class Polled:
    """One trigger's readings, or the reason why it failed. The cpu and memory triggers are not read here."""

    trigger: Trigger | None
    readings: Sequence[Reading] = ()
    problem: str = ""

    @property
    def active(self) -> bool:
        return any(reading.active for reading in self.readings)


@dataclass
class _Kept:
    """The state kept for one object between polls, by trigger index."""

    version: tuple[str, int]
    memories: dict[int, dict[str, int]] = field(default_factory=dict)
    listeners: dict[int, Listener] = field(default_factory=dict)


class TriggerPoller:
    def __init__(
        self,
        credentials: Credentials,
        http: HttpClient,
        network: Network,
        services: ServiceLookup,
        clock: Clock,
        wake: Callable[[str, float], None] | None = None,
    ) -> None:
        """Create a poller. `wake(key, seconds)` schedules a poll; without it, push streams are not opened."""
        self._credentials = credentials
        self._reach = Reach(http, network, services, clock, "", "")
        self._wake = wake
        self._kept: dict[str, _Kept] = {}

    async def ask(
        self, item: JsonObject, workload: Workload, notes: list[str], *, is_keda: bool, feed_formula: bool = False
    ) -> list[Polled]:
        """Poll the object's triggers and return one result for each. Raises TriggerError if one is invalid.

        Warnings about settings that have no effect are appended to `notes`.
        """
        key, version, given = meta.key(item), (meta.uid(item), meta.generation(item)), meta.spec(item)["triggers"]
        if key in self._kept and self._kept[key].version != version:
            self.forget(key)
        kept = self._kept.setdefault(key, _Kept(version))
        found = await asyncio.gather(*(self._found(meta.namespace(item), workload, each) for each in given))
        known = [each if isinstance(each, Found) else None for each in found]
        triggers = parse(given, known, is_keda=is_keda, feed_formula=feed_formula, notes=notes)

        async def poll(index: int, trigger: Trigger | None) -> Polled:
            if trigger is None:
                return Polled(None, problem=str(found[index]))
            if isinstance(trigger, ResourceTrigger):
                return Polled(trigger)
            memory = kept.memories.setdefault(index, {})
            reach = replace(self._reach, namespace=meta.namespace(item), name=meta.name(item), memory=memory)
            pushes = isinstance(trigger, ExternalTrigger) and self._was_pushed(key, kept, index, trigger, reach)
            try:
                readings = await trigger.read(reach)
            except (TriggerFailure, NoEndpoint) as error:
                return Polled(trigger, problem=str(error))
            return Polled(trigger, [replace(each, active=True) for each in readings] if pushes else readings)

        return await asyncio.gather(*(poll(*pair) for pair in enumerate(triggers)))

    def forget(self, key: str) -> None:
        """Drop the state of an object that is no longer polled, and close its push streams."""
        if kept := self._kept.pop(key, None):
            for listener in kept.listeners.values():
                listener.stop()

    async def keep_listening(self) -> None:
        """Wait until cancelled, and then close all push streams."""
        try:
            await asyncio.Event().wait()
        finally:
            ending = [each.stop() for kept in self._kept.values() for each in kept.listeners.values()]
            self._kept.clear()
            await asyncio.gather(*ending, return_exceptions=True)

    async def _found(self, namespace: str, workload: Workload, trigger: JsonObject) -> Found | str:
        """Return a trigger's resolved parameters, or an error message if they cannot be read.

        Raises TriggerError if their source is unsupported.
        """
        try:
            return await self._credentials.find(namespace, workload, trigger)
        except TriggerFailure as error:
            return str(error)
        except ApiError as error:
            return error.message

    def _was_pushed(self, key: str, kept: _Kept, index: int, trigger: ExternalTrigger, reach: Reach) -> bool:
        """Ensure the trigger has a current listener, and return whether it pushed activity since the last poll."""
        wake = self._wake
        # The object may have been deleted while its Secrets were being read.
        if not trigger.pushes or wake is None or self._kept.get(key) is not kept:
            return False
        listener = kept.listeners.get(index)
        if listener is not None and listener.trigger == trigger:
            return listener.take()
        if listener is not None:
            listener.stop()
        kept.listeners[index] = Listener(trigger, reach, lambda within_s: wake(key, within_s))
        return False
