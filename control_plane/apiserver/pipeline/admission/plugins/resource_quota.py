"""ResourceQuota: a namespace's quotas are charged for what is created, and refuse what is too much.

The charge is written to the quota's status at the revision that was judged, so that two requests, on one server or
on two, cannot both have the last piece. What was charged and not created after all, or is deleted, the quota
controller gives back. Rules and messages: k8s.io/apiserver `pkg/admission/plugin/resourcequota`.
"""

from __future__ import annotations

import asyncio
import functools
from collections import OrderedDict
from collections.abc import Iterable
from typing import Final

from argosy import quota as quotas
from argosy.control_plane.apiserver.pipeline.admission.chain import Attributes, Operation, Plugin
from argosy.control_plane.apiserver.state.cache.entry import Entry
from argosy.control_plane.apiserver.state.resources import Resources
from argosy.control_plane.apiserver.state.storage import codec
from argosy.control_plane.apiserver.state.storage.store import Changed, Store
from argosy.host import Clock
from argosy.objects import errors, meta
from argosy.objects.types import JsonObject
from argosy.quota import Usage
from argosy.scheduling.devices.quota_usage import Lookups

MAX_ATTEMPTS: Final = 64
REMEMBERED: Final = 1000
ON_UPDATE: Final = (("services", ""), ("persistentvolumeclaims", ""), ("pods", "resize"))
"""Core resources, and subresources, by which an object may come to use more."""


class ResourceQuotaAdmission(Plugin):
    name = "ResourceQuota"

    def __init__(self, resources: Resources, store: Store, clock: Clock) -> None:
        self._quotas = resources.require("", "resourcequotas")
        self.configured_by = self._quotas.cache.entries()
        self._lookups = _lookups(resources)
        self._store = store
        self._clock = clock
        self._locks: OrderedDict[str, asyncio.Lock] = OrderedDict()
        self._written: OrderedDict[str, Entry] = OrderedDict()
        """Own writes, which the cache may not show yet."""

    async def validate(self, attributes: Attributes) -> None:
        """Raises ApiError 403, and 409 when others are always faster."""
        if not attributes.kind.namespaced or attributes.kind.virtual or not _concerns(attributes):
            return
        entries = self._quotas.cache.select(attributes.namespace)
        charged = self._charged(attributes, entries) if entries else []
        for entry, delta in charged:
            self._check(attributes, entry.obj, delta)
        for entry, delta in charged:
            if wanted := {name: amount for name, amount in delta.items() if amount.nano > 0}:
                await self._charge(attributes, entry, wanted)

    def _charged(self, attributes: Attributes, entries: Iterable[Entry]) -> list[tuple[Entry, Usage]]:
        """The quotas that count the object, each with what it then uses more of what that quota is about.

        To a quota whose scopes the object was not in before, all of it is new.
        """
        group, plural, now_s = attributes.kind.group, attributes.kind.plural, self._clock.now()
        obj, old = attributes.obj, attributes.old
        assert obj is not None
        usage = more = quotas.usage_of(group, plural, obj, now_s, self._lookups)
        if old is not None:
            before = quotas.usage_of(group, plural, old, now_s)
            more = {name: value - before.get(name, quotas.ZERO) for name, value in usage.items()}
        found: list[tuple[Entry, Usage]] = []
        for entry in entries:
            names = _quota_keys(entry.obj, group, plural)
            if names and quotas.covers(entry.obj, group, plural, obj):
                stays = old is not None and quotas.covers(entry.obj, group, plural, old)
                delta = more if stays else usage
                found.append((entry, {name: delta[name] for name in names if name in delta}))
        return found

    def _check(self, attributes: Attributes, quota: JsonObject, delta: Usage) -> None:
        """What can be said without writing. Raises ApiError 403."""
        group, plural, obj = attributes.kind.group, attributes.kind.plural, attributes.obj
        assert obj is not None
        names = _quota_keys(quota, group, plural)
        if not group and plural == "pods" and (complaint := quotas.unsaid(obj, names)):
            raise _refusal(attributes, f"failed quota: {meta.name(quota)}: {complaint}")
        used = meta.status(quota).get("used") or {}
        unknown = [name for name in names if name not in used]
        if unknown:
            listed = ",".join(sorted(names))
            raise _refusal(attributes, f"status unknown for quota: {meta.name(quota)}, resources: {listed}")
        self._judge(attributes, quota, delta)

    def _judge(self, attributes: Attributes, quota: JsonObject, delta: Usage) -> Usage:
        """What is used then. Raises ApiError 403 when it is too much, but for what a status says has happened."""
        new, exceeded = quotas.charge(quota, delta)
        if exceeded and attributes.subresource != "status":
            asked, used, limited = (
                quotas.format_amounts({name: values[index] for name, values in exceeded.items()})
                for index in range(3)
            )
            detail = f"exceeded quota: {meta.name(quota)}, requested: {asked}, used: {used}, limited: {limited}"
            raise _refusal(attributes, detail)
        return new

    async def _charge(self, attributes: Attributes, entry: Entry, delta: Usage) -> None:
        """Write what is used then, from the newest state on. Raises ApiError."""
        short = entry.key
        async with self._lock(short):
            latest = self._written.get(short)
            current: Entry | None = latest if latest is not None and latest.revision > entry.revision else entry
            for _ in range(MAX_ATTEMPTS):
                if current is None:
                    # The quota was deleted meanwhile.
                    return
                used = self._judge(attributes, current.obj, delta)
                if attributes.is_dry_run:
                    return
                try:
                    self._remember(await self._write(current, used))
                    return
                except Changed as changed:
                    found = changed.current
                    current = None if found is None else Entry.stored(short, found.value, found.revision)
        raise errors.conflict("", "resourcequotas", meta.name(entry.obj))

    async def _write(self, entry: Entry, used: Usage) -> Entry:
        """Raises Changed."""
        old = entry.obj
        listed = {**(meta.status(old).get("used") or {}), **{name: str(value) for name, value in used.items()}}
        metadata = {key: value for key, value in old["metadata"].items() if key != "resourceVersion"}
        new = {**old, "metadata": metadata, "status": {**meta.status(old), "used": listed}}
        value = codec.encode(new)
        revision = await self._store.replace(self._quotas.cache.prefix + entry.key, value, entry.revision)
        return Entry.stored(entry.key, value, revision)

    def _remember(self, entry: Entry) -> None:
        self._written[entry.key] = entry
        self._written.move_to_end(entry.key)
        if len(self._written) > REMEMBERED:
            self._written.popitem(last=False)

    def _lock(self, short: str) -> asyncio.Lock:
        """One writer at a time in this process: the others' attempts would only fail."""
        lock = self._locks.setdefault(short, asyncio.Lock())
        self._locks.move_to_end(short)
        if len(self._locks) > REMEMBERED:
            oldest, held = next(iter(self._locks.items()))
            if not held.locked():
                del self._locks[oldest]
        return lock


def _lookups(resources: Resources) -> Lookups:
    def cached(group: str, plural: str, key: str) -> JsonObject | None:
        entry = resources.require(group, plural).cache.get(key)
        return None if entry is None else entry.obj

    return Lookups(
        functools.partial(cached, "resource.k8s.io", "deviceclasses"),
        functools.partial(cached, "", "pods"),
        lambda pod: (each.obj for each in resources.require(*quotas.DEVICE_CLAIMS).cache.select(meta.namespace(pod))),
    )


def _concerns(attributes: Attributes) -> bool:
    """Whether an object comes to use more, or to be counted by other quotas."""
    kind, obj, old = attributes.kind, attributes.obj, attributes.old
    if obj is None:
        return False
    if attributes.operation is Operation.CREATE:
        return not attributes.subresource
    if attributes.operation is not Operation.UPDATE or kind.group:
        return False
    if (kind.plural, attributes.subresource) in ON_UPDATE:
        return True
    return attributes.subresource in ("", "status") and old is not None and quotas.moves(kind.kind, old, obj)


def _quota_keys(quota: JsonObject, group: str, plural: str) -> list[str]:
    """The names in a quota's status that are about a resource."""
    return [name for name in meta.status(quota).get("hard") or () if quotas.is_tracked(name, group, plural)]


def _refusal(attributes: Attributes, detail: str) -> errors.ApiError:
    served = attributes.request.served
    return errors.forbidden(served.group, served.plural, meta.name(attributes.obj or {}), detail)
