"""The controller for KEDA's ScaledObjects.

It adds KEDA-only features to the base controller: pausing, restoring the original replica count, and rejecting a
workload that another autoscaler already manages.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from argosy import logs
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven import keda_crds
from argosy.control_plane.autoscaler.event_driven.keda_operator import (
    AUTHENTICATIONS,
    AWAY_AFTER_S,
    BRIEFLY_S,
    CLUSTER_AUTHENTICATIONS,
    OPERATORS,
    SCALED_OBJECTS,
    is_there,
)
from argosy.control_plane.autoscaler.event_driven.keda_words import SCALER_FAILED
from argosy.control_plane.autoscaler.event_driven.scaled_objects.controller import ScaledObjectController, Target
from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import ScaledObject, of_keda
from argosy.control_plane.autoscaler.event_driven.scaled_objects.status import ORIGINAL, paused_status
from argosy.control_plane.autoscaler.event_driven.triggers.credentials import Credentials
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import TriggerError
from argosy.control_plane.autoscaler.registration.crd_installer import restore_kinds
from argosy.control_plane.autoscaler.status_writer import write_status
from argosy.control_plane.autoscaler.target_ref import UnknownKind
from argosy.controller import Context, Loop
from argosy.lookup.resource_names import ENDPOINT_SLICES, HORIZONTAL_POD_AUTOSCALERS, PODS
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

log = logs.get("autoscaler.event_driven.keda")

RESTORE_S: Final = 60.0
FINALIZER: Final = "finalizer.keda.sh"
NOT_CHECKED: Final = "validations.keda.sh/hpa-ownership"
TARGET_INDEX: Final = "target"


def _by_target(obj: JsonObject) -> Iterable[str]:
    reference = meta.spec(obj).get("scaleTargetRef") or {}
    return (f"{meta.namespace(obj)}/{reference.get('kind') or 'Deployment'}/{reference.get('name')}",)


class KedaController(ScaledObjectController):
    name = "keda-scaler"
    objects = SCALED_OBJECTS
    watches = (
        SCALED_OBJECTS,
        AUTHENTICATIONS,
        CLUSTER_AUTHENTICATIONS,
        HORIZONTAL_POD_AUTOSCALERS,
        OPERATORS,
        ENDPOINT_SLICES,
        PODS,
    )
    writes = (SCALED_OBJECTS,)
    is_keda = True
    reasons = "KEDA"
    failed_reason = SCALER_FAILED

    def __init__(self, context: Context[Config]) -> None:
        super().__init__(context)
        self._autoscalers = self.informer(HORIZONTAL_POD_AUTOSCALERS)
        for informer in (self._autoscalers, self._objects):
            informer.add_index(TARGET_INDEX, _by_target)
        self._operators = self.informer(OPERATORS)

    def read(self, item: JsonObject) -> ScaledObject:
        return of_keda(item)

    def credentials(self) -> Credentials:
        return Credentials(
            self._client,
            self.config.filepath_auth_root_path,
            self.informer(AUTHENTICATIONS).get,
            self.informer(CLUSTER_AUTHENTICATIONS).get,
        )

    def loops(self) -> tuple[Loop, ...]:
        return (self._keep_kinds, self.poller.keep_listening)

    async def _keep_kinds(self) -> None:
        """Periodically recreate the CRDs, because uninstalling KEDA's chart deletes them."""
        while True:
            await asyncio.sleep(RESTORE_S)
            await restore_kinds(self._client, keda_crds.ALL)

    async def reconcile(self, key: str) -> float | None:
        item = self._objects.get(key)
        if item is None:
            return None
        if is_there(self._operators, self.host.clock):
            self.poller.forget(key)
            return AWAY_AFTER_S
        if meta.is_deleting(item):
            await self._finish(item)
            return None
        return await super().reconcile(key)

    async def look(self, key: str, item: JsonObject, scaled: ScaledObject, target: Target) -> float:
        self._check_rivals(item, scaled)
        if scaled.restores and await self._remember(item, target):
            return BRIEFLY_S
        if not scaled.is_paused:
            return await super().look(key, item, scaled, target)
        self.poller.forget(key)
        count = scaled.paused_replicas
        if count is not None and count != target.replicas and not await self.scale(item, scaled, target, count):
            return scaled.polling_s
        now = rfc3339(self.host.clock.now())
        await write_status(self.writer(self.objects), item, paused_status(item, scaled, now))
        return scaled.polling_s

    def pause_s_of(self, scaled: ScaledObject, replicas: int) -> float:
        """Return the delay until the next poll.

        A running workload is polled at least as often as an HPA syncs, unless a trigger sets `useCachedMetrics`.
        """
        if not replicas or any(trigger.get("useCachedMetrics") for trigger in scaled.triggers):
            return scaled.polling_s
        return min(scaled.polling_s, self.config.horizontal_pod_autoscaler_sync_period)

    def _check_rivals(self, item: JsonObject, scaled: ScaledObject) -> None:
        """Raise TriggerError if an HPA or an older ScaledObject has the same target, since the two would fight."""
        target = scaled.target
        place = f"{meta.namespace(item)}/{target['kind']}/{target['name']}"
        workload = f"the workload '{target['name']}' of type '{target['apiVersion']}.{target['kind']}'"
        for autoscaler in self._autoscalers.by_index(TARGET_INDEX, place):
            if meta.annotations(autoscaler).get(NOT_CHECKED) != "false":
                raise TriggerError(f"{workload} is already managed by the hpa '{meta.name(autoscaler)}'")
        others = [other for other in self._objects.by_index(TARGET_INDEX, place) if not meta.is_deleting(other)]
        first = min(others, key=_age, default=item)
        if meta.uid(first) != meta.uid(item):
            raise TriggerError(f"{workload} is already managed by the ScaledObject '{meta.name(first)}'")

    async def _remember(self, item: JsonObject, target: Target) -> bool:
        """Add the finalizer and record the target's original replica count, before the target is first scaled.

        Return whether anything was written, in which case the cache is stale. Raises ApiError if a write fails.
        """
        resource, marked = self.writer(self.objects), FINALIZER in meta.finalizers(item)
        if not marked:
            patch = {"metadata": {"uid": meta.uid(item), "finalizers": [*meta.finalizers(item), FINALIZER]}}
            item = await resource.patch(meta.name(item), patch, namespace=meta.namespace(item))
        if ORIGINAL in meta.status(item):
            return not marked
        await resource.update_status({**item, "status": {**meta.status(item), ORIGINAL: target.replicas}})
        return True

    async def _finish(self, item: JsonObject) -> None:
        """Restore the original replica count if requested, and remove the finalizer. Raises ApiError on failure."""
        if FINALIZER not in meta.finalizers(item):
            return
        original = meta.status(item).get(ORIGINAL)
        try:
            scaled = of_keda(item)
            if scaled.restores and original is not None:
                target = await self.target(item, scaled)
                if target.replicas != original:
                    await self.scale(item, scaled, target, int(original))
        except (TriggerError, UnknownKind) as error:
            log.warning(
                "cannot restore the target's original replica count", scaled_object=meta.key(item), error=error
            )
        left = [name for name in meta.finalizers(item) if name != FINALIZER]
        patch = {"metadata": {"uid": meta.uid(item), "finalizers": left or None}}
        try:
            await self.writer(self.objects).patch(meta.name(item), patch, namespace=meta.namespace(item))
        except ApiError as error:
            if error.code != 404:
                raise


def _age(obj: JsonObject) -> tuple[str, str]:
    return (str(meta.metadata(obj).get("creationTimestamp") or ""), meta.name(obj))
