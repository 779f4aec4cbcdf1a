"""Tells a controller which API groups to discover again, so that a change to one CRD does not cost a full discovery.

Upstream's garbage collector and quota controller only repeat the full discovery every 30 seconds.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Callable, Collection
from typing import Final

from argosy.control_plane.controllers.base import Context
from argosy.discovery import NEWCOMERS, Discovery, Documents, discover_all_versions, discover_group
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

DISCOVERY_INTERVAL_S: Final = 30.0
"""The interval between full discoveries, as upstream."""
DISCOVERY_RETRY_S: Final = 1.0
MIN_INTERVAL_S: Final = 0.1
"""Changes that follow a discovery within this time share the next one."""
MAX_CHANGED_GROUPS: Final = 20
"""If more groups than this have changed, one full discovery is cheaper than two requests for each."""
_AUTOMANAGED_LABEL: Final = "kube-aggregator.kubernetes.io/automanaged"

ChangedGroups = Collection[str] | None
"""The names of some API groups, or None for all of them."""


class ApiChanges:
    """Collects the API groups whose CRDs or APIServices change. With upstream's timing, it reports none."""

    def __init__(self, context: Context, interval_s: float | None = DISCOVERY_INTERVAL_S) -> None:
        """`interval_s` is how often all groups are reported regardless of changes. None means never."""
        self._context = context
        self._interval_s = interval_s
        self._groups: set[str] | None = set()
        self._changed = asyncio.Event()
        self._reported_s = float("-inf")
        self._all_reported_s: float | None = None
        self._retry_s = DISCOVERY_INTERVAL_S

    def watch(self) -> None:
        """Begin to collect changes. Existing CRDs and APIServices count as changed."""
        crds, api_services = NEWCOMERS
        self._watch(crds, self._crd_changed)
        self._watch(api_services, self._api_service_changed)

    def _watch(self, kind: tuple[str, str, str], handler: Callable[[JsonObject], None]) -> None:
        informer = self._context.informers.metadata_informer(*kind)
        informer.add_handler(added=handler, updated=lambda _old, new: handler(new), deleted=handler)

    def _crd_changed(self, obj: JsonObject) -> None:
        self.add(meta.name(obj).partition(".")[2])

    def _api_service_changed(self, obj: JsonObject) -> None:
        # Only the full discovery says whether an aggregated server is reachable.
        is_for_crds = meta.labels(obj).get(_AUTOMANAGED_LABEL) == "true"
        self.add(meta.name(obj).partition(".")[2] if is_for_crds else None)

    def add(self, group: str | None) -> None:
        """Record that a group has changed, or with None that any may have."""
        if self._context.config.upstream_timing:
            return
        if self._groups is not None and group and len(self._groups) < MAX_CHANGED_GROUPS:
            self._groups.add(group)
        else:
            self._groups = None
        self._changed.set()

    async def wait(self, *, is_incomplete: bool) -> ChangedGroups:
        """Wait until a discovery is due, and return the groups to discover.

        If `is_incomplete` says that the last one missed something, all groups are due sooner, with exponential
        backoff, because a new API may not be serving yet.
        """
        now = self._context.host.clock.monotonic
        if self._all_reported_s is None:
            self._all_reported_s = now()
        timeout_s = None if self._interval_s is None else self._all_reported_s + self._interval_s - now()
        if is_incomplete:
            timeout_s = self._retry_s if timeout_s is None else min(self._retry_s, timeout_s)
        if timeout_s is None or timeout_s > 0:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    await self._changed.wait()
        else:
            self._groups = None
        if self._changed.is_set():
            self._retry_s = DISCOVERY_RETRY_S
            await asyncio.sleep(self._reported_s + MIN_INTERVAL_S - now())
        else:
            self._retry_s = min(2 * self._retry_s, DISCOVERY_INTERVAL_S)
            self._groups = None
        groups, self._groups = self._groups, set()
        self._changed.clear()
        self._reported_s = now()
        if groups is None:
            self._all_reported_s = now()
        return None if groups is None else sorted(groups)


async def discover_changes(client: Documents, groups: ChangedGroups) -> tuple[Discovery, ChangedGroups]:
    """Return all versions of the groups' resources, and the groups that the result covers.

    Those are all groups if one could not be read by itself. Raises ApiError if that discovery fails too.
    """
    if groups is not None:
        with contextlib.suppress(ApiError):
            return Discovery(tuple([each for name in groups for each in await discover_group(client, name)])), groups
    return await discover_all_versions(client), None
