"""The ResourceQuota controller, which recomputes each quota's usage after deletions and periodically.

Upstream: `pkg/controller/resourcequota`. Admission in the API server charges a quota before the object exists. Usage
is therefore lowered only after a short time without charges; otherwise the charge for an in-flight request would be
lost.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from argosy import logs
from argosy.api_types.quantities import equal_by_value
from argosy.control_plane.controllers.base import Context, Controller, Loop
from argosy.control_plane.controllers.common.api_changes import ApiChanges, ChangedGroups, discover_changes
from argosy.discovery import NEWCOMERS, ApiResource, keep_preferred_versions
from argosy.informer import Handler, Informer
from argosy.lookup.resource_names import (
    DEVICE_CLASSES,
    PERSISTENT_VOLUME_CLAIMS,
    PODS,
    RESOURCE_CLAIMS,
    RESOURCE_QUOTAS,
    SERVICES,
)
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.scheduling import quota, resources
from argosy.scheduling.devices.quota_usage import ObjectLookups
from argosy.scheduling.quota import Usage

USAGE_DECREASE_DELAY_S: Final = 1.0
MAX_DECREASE_DELAY_S: Final = 10.0
CACHE_SYNC_TIMEOUT_S: Final = 30.0
FULL_OBJECT_RESOURCES: Final = {
    ("", "pods"): PODS,
    ("", "services"): SERVICES,
    ("", "persistentvolumeclaims"): PERSISTENT_VOLUME_CLAIMS,
    quota.RESOURCE_CLAIMS_RESOURCE: RESOURCE_CLAIMS,
}
"""The resources whose usage depends on the full object. All others are only counted, so metadata is enough."""
COUNTED_GROUP_INDEX: Final = "counted-group"
log = logs.get("controllers.namespace.resource_quota")


class ResourceQuotaController(Controller):
    """The controller that keeps the usage in each ResourceQuota's status up to date."""

    name = "resourcequota-controller"
    watches = (RESOURCE_QUOTAS, DEVICE_CLASSES, *FULL_OBJECT_RESOURCES.values())
    """The resources always watched. A metadata informer is added for any other resource that a quota names."""
    writes = (RESOURCE_QUOTAS,)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._informer_factory = context.informers
        self._resources: dict[str, dict[str, ApiResource]] = {}
        """The resources that can be counted, by group and then by plural name."""
        self._counted: dict[tuple[str, str], Informer] = {}
        self._handlers: dict[Informer, Handler] = {}
        self._charged_at: dict[str, float] = {}
        self._waits_since: dict[str, float] = {}
        self._changes = ApiChanges(context)
        quotas = self.informer(RESOURCE_QUOTAS)
        quotas.add_index(COUNTED_GROUP_INDEX, _counted_groups)
        quotas.add_handler(added=self.enqueue, updated=self._quota_changed, deleted=self._quota_gone)
        self._changes.watch()
        for resource in (PODS, SERVICES, PERSISTENT_VOLUME_CLAIMS):
            self.informer(resource).add_handler(updated=self._changed, deleted=self._enqueue_namespace_quotas)
        claims, classes = self.informer(RESOURCE_CLAIMS), self.informer(DEVICE_CLASSES)
        claims.add_handler(deleted=self._enqueue_namespace_quotas)
        classes.add_handler(added=self._class_changed, updated=self._class_changed, deleted=self._class_changed)
        self._lookups = ObjectLookups(
            classes.get, self.informer(PODS).get, lambda pod: claims.by_owner(meta.uid(pod))
        )

    @property
    def workers(self) -> int:
        """The number of ResourceQuotas that are reconciled concurrently."""
        return self.config.concurrent_resource_quota_syncs

    def loops(self) -> tuple[Loop, ...]:
        """Return the background tasks, which periodically recount quotas and discover the API resources to count."""
        return (self._resync, self._discovery_loop)

    async def _resync(self) -> None:
        while True:
            await asyncio.sleep(self.config.resource_quota_sync_period)
            for obj in self.informer(RESOURCE_QUOTAS).list():
                self.enqueue(obj)

    async def _discovery_loop(self) -> None:
        """Repeat discovery, because resources come and go and a quota may name one before it exists."""
        is_incomplete = False
        while True:
            groups = await self._changes.wait(is_incomplete=is_incomplete)
            if self._resources or self._quotas_counting(groups):
                await self._discover(groups)
            is_incomplete = self._has_unserved_crd(None if is_incomplete else groups)

    def _quotas_counting(self, groups: ChangedGroups) -> list[JsonObject]:
        """Return the ResourceQuotas that limit the number of objects of a resource in one of the API groups."""
        quotas = self.informer(RESOURCE_QUOTAS)
        if groups is None:
            return [obj for obj in quotas.list() if _object_counts(meta.spec(obj).get("hard") or ())]
        return [obj for group in groups for obj in quotas.by_index(COUNTED_GROUP_INDEX, group)]

    def _has_unserved_crd(self, groups: ChangedGroups) -> bool:
        """Return whether a ResourceQuota counts a resource in the groups whose CRD exists but was not discovered."""
        definitions = self._informer_factory.metadata_informer(*NEWCOMERS[0])
        return any(
            self._resource(group, plural) is None and definitions.get(f"{plural}.{group}") is not None
            for obj in self._quotas_counting(groups)
            for group, plural in _object_counts(meta.spec(obj).get("hard") or ())
        )

    def _resource(self, group: str, plural: str) -> ApiResource | None:
        return self._resources.get(group, {}).get(plural)

    async def _discover(self, groups: ChangedGroups = None) -> None:
        """Update the groups' resources, and enqueue the ResourceQuotas that count those of a changed group."""
        try:
            found, groups = await discover_changes(self._client, groups)
        except ApiError as error:
            log.warning("API discovery failed", error=error.message)
            return
        served: dict[str, dict[str, ApiResource]] = {
            name: {} for name in (self._resources if groups is None else groups)
        }
        for each in keep_preferred_versions(found).resources:
            if each.namespaced and {"list", "watch"} <= each.verbs:
                served.setdefault(each.group, {})[each.plural] = each
        stale: list[Informer] = []
        for group, after in served.items():
            before = self._resources.pop(group, {})
            if after:
                self._resources[group] = after
            # A recreated CRD may serve another version, which needs another informer.
            gone = [(group, plural) for plural in before if before[plural] != after.get(plural)]
            stale += [self._counted.pop(key) for key in gone if key in self._counted]
            for obj in self._quotas_counting([group]) if after != before else ():
                self.enqueue(obj)
        for informer in stale:
            informer.remove_handler(self._handlers.pop(informer))
        for informer in stale:
            await self._informer_factory.release(informer)

    def _quota_changed(self, old: JsonObject, new: JsonObject) -> None:
        key = meta.key(new)
        if (meta.status(old).get("used") or {}) != (meta.status(new).get("used") or {}):
            self._charged_at[key] = self.host.clock.monotonic()
        if meta.spec(old) != meta.spec(new):
            self.queue.add(key)

    def _quota_gone(self, obj: JsonObject) -> None:
        self._charged_at.pop(meta.key(obj), None)
        self._waits_since.pop(meta.key(obj), None)

    def _changed(self, old: JsonObject, new: JsonObject) -> None:
        """Enqueue the ResourceQuotas in an updated object's namespace, if the update from `old` to `new` calls for a
        recount.

        It does if the object may now use less quota, such as a pod that finished, or may now match different quota
        scopes.
        """
        if not self.informer(RESOURCE_QUOTAS).count(meta.namespace(new)):
            return
        now_s = self.host.clock.now()
        if new["kind"] == "Pod":
            changed = (quota.pod_uses_quota(old, now_s) and not quota.pod_uses_quota(new, now_s)) or _resized(
                old, new
            )
        else:
            changed = meta.spec(old) != meta.spec(new)
        if changed or quota.update_affects_quota(new["kind"], old, new):
            self._enqueue_namespace_quotas(new)

    def _class_changed(self, *states: JsonObject) -> None:
        """Enqueue the ResourceQuotas that limit a changed DeviceClass's extended resource.

        ResourceClaims for the class count towards that resource. `states` holds the versions of the DeviceClass
        before and after the change.
        """
        names = {f"requests.{meta.spec(state).get('extendedResourceName')}" for state in states}
        for found in self.informer(RESOURCE_QUOTAS).list():
            if not names.isdisjoint(meta.spec(found).get("hard") or ()):
                self.enqueue(found)

    def _enqueue_namespace_quotas(self, obj: JsonObject) -> None:
        for found in self.informer(RESOURCE_QUOTAS).list(meta.namespace(obj)):
            self.enqueue(found)

    async def reconcile(self, key: str) -> float | None:
        """Recount a ResourceQuota's usage and write it to the status. If a decrease must wait, return the seconds to
        wait.
        """
        obj = self.informer(RESOURCE_QUOTAS).get(key)
        if obj is None or meta.is_deleting(obj):
            return None
        hard = meta.spec(obj).get("hard") or {}
        used = await self._count(obj, hard)
        status = {"hard": dict(hard), "used": used}
        if equal_by_value(status, meta.status(obj), "core.ResourceQuotaStatus"):
            self._waits_since.pop(key, None)
            return None
        if quota.is_usage_lower(obj, used) and (wait_s := self._decrease_delay_s(key)) > 0:
            return wait_s
        self._waits_since.pop(key, None)
        await self.writer(RESOURCE_QUOTAS).update_status({**obj, "status": status})
        return None

    def _decrease_delay_s(self, key: str) -> float:
        """Return the seconds to wait before lowering the usage in the status of the ResourceQuota `key`.

        Admission raises the usage before an object is stored. The wait lets such in-flight requests finish, so that a
        recount does not miss their objects.
        """
        now = self.host.clock.monotonic()
        since = self._waits_since.setdefault(key, now)
        charged = self._charged_at.get(key, float("-inf"))
        return min(charged + USAGE_DECREASE_DELAY_S, since + MAX_DECREASE_DELAY_S) - now

    async def _count(self, obj: JsonObject, hard: Iterable[str]) -> dict[str, str]:
        names = list(hard)
        usages: list[Usage] = []
        for group, plural in await self._resources_of(names):
            usages += [
                quota.object_usage(group, plural, each, self.host.clock.now(), self._lookups)
                for each in await self._objects(group, plural, meta.namespace(obj))
                if quota.matches_scopes(obj, group, plural, each)
            ]
        return quota.sum_usage(usages, names)

    async def _resources_of(self, names: list[str]) -> list[tuple[str, str]]:
        """Return the (group, plural) of each API resource that must be listed to compute the usage of the quota keys
        `names`.

        Resources that the API server does not serve are left out, because their usage is zero.
        """
        found = [key for key in FULL_OBJECT_RESOURCES if any(quota.counts_toward_quota(name, *key) for name in names)]
        for key in _object_counts(names):
            if key in FULL_OBJECT_RESOURCES or key in found:
                continue
            if self._resource(*key) is None:
                await self._discover()
            if self._resource(*key) is not None:
                found.append(key)
        return found

    async def _objects(self, group: str, plural: str, namespace: str) -> Iterable[JsonObject]:
        whole = FULL_OBJECT_RESOURCES.get((group, plural))
        if whole is not None:
            return self.informer(whole).list(namespace)
        informer = self._counted.get((group, plural))
        if informer is None:
            version = self._resources[group][plural].version
            informer = self._informer_factory.metadata_informer(group, version, plural)
            self._handlers[informer] = informer.add_handler(deleted=self._enqueue_namespace_quotas)
            self._counted[group, plural] = informer
        async with asyncio.timeout(CACHE_SYNC_TIMEOUT_S):
            await informer.wait_synced()
        return informer.list(namespace)


def _object_counts(names: Iterable[str]) -> list[tuple[str, str]]:
    """Return the (group, plural) of each quota key that limits a number of objects, such as `count/jobs.batch`."""
    counts = (name for name in names if name.startswith("count/") or name in quota.OBJECT_COUNT_RESOURCES)
    parts = (name.removeprefix("count/").partition(".") for name in counts)
    return [(group, plural) for plural, _, group in parts]


def _counted_groups(obj: JsonObject) -> list[str]:
    return sorted({group for group, _ in _object_counts(meta.spec(obj).get("hard") or ())})


def _resized(old: JsonObject, new: JsonObject) -> bool:
    """Return whether the pod's requested or allocated resources have changed."""

    def resource_requests(pod: JsonObject) -> list[object]:
        spec = meta.spec(pod)
        holders = (spec, *(spec.get("containers") or ()), *(spec.get("initContainers") or ()))
        return [item.get("resources") for item in holders]

    return resource_requests(old) != resource_requests(new) or resources.allocated_resources(
        old
    ) != resources.allocated_resources(new)
