"""The controller for KEDA's ScaledObjects.

It adds KEDA-only features to the base controller: pausing, restoring the original replica count, taking over an
HPA, and rejecting a workload that another autoscaler already manages.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from argosy import logs
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.event_driven import keda_crds
from argosy.control_plane.autoscaler.event_driven.keda_operator import (
    CACHE_SYNC_DELAY_S,
    CLUSTER_TRIGGER_AUTHENTICATIONS,
    OPERATOR_LEASES,
    OPERATOR_TIMEOUT_S,
    SCALED_OBJECTS,
    TRIGGER_AUTHENTICATIONS,
    is_keda_operator_running,
)
from argosy.control_plane.autoscaler.event_driven.keda_status import SCALER_FAILED_REASON
from argosy.control_plane.autoscaler.event_driven.scaled_objects.controller import ScaledObjectController, ScaleTarget
from argosy.control_plane.autoscaler.event_driven.scaled_objects.spec import ScaledObject, parse_keda_scaled_object
from argosy.control_plane.autoscaler.event_driven.scaled_objects.status import (
    ORIGINAL_REPLICAS_FIELD,
    build_paused_status,
)
from argosy.control_plane.autoscaler.event_driven.triggers.credentials import CredentialResolver
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import InvalidTriggerError
from argosy.control_plane.autoscaler.horizontal.adoption import build_adoption_patch
from argosy.control_plane.autoscaler.registration.crd_installer import restore_deleted_crds
from argosy.control_plane.autoscaler.status_writer import write_status
from argosy.control_plane.autoscaler.target_ref import TargetLookupError
from argosy.controller import Context, Loop
from argosy.lookup.resource_names import ENDPOINT_SLICES, HORIZONTAL_POD_AUTOSCALERS, PODS, SERVICES
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

log = logs.get("autoscaler.event_driven.keda")

CRD_RESTORE_INTERVAL_S: Final = 60.0
FINALIZER: Final = "finalizer.keda.sh"
HPA_OWNERSHIP_ANNOTATION: Final = "validations.keda.sh/hpa-ownership"
HPA_TRANSFER_ANNOTATION: Final = "scaledobject.keda.sh/transfer-hpa-ownership"
TARGET_INDEX: Final = "target"


def _by_target(obj: JsonObject) -> Iterable[str]:
    reference = meta.spec(obj).get("scaleTargetRef") or {}
    group = str(reference.get("apiVersion") or "apps/v1").rpartition("/")[0]
    return (f"{meta.namespace(obj)}/{group}/{reference.get('kind') or 'Deployment'}/{reference.get('name')}",)


class KedaController(ScaledObjectController):
    """The controller that scales a workload according to the triggers of its KEDA ScaledObject (keda.sh)."""

    name = "keda-scaler"
    objects = SCALED_OBJECTS
    watches = (
        SCALED_OBJECTS,
        TRIGGER_AUTHENTICATIONS,
        CLUSTER_TRIGGER_AUTHENTICATIONS,
        HORIZONTAL_POD_AUTOSCALERS,
        OPERATOR_LEASES,
        ENDPOINT_SLICES,
        SERVICES,
        PODS,
    )
    writes = (SCALED_OBJECTS, HORIZONTAL_POD_AUTOSCALERS)
    is_keda = True
    event_reason_prefix = "KEDA"
    failed_reason = SCALER_FAILED_REASON

    def __init__(self, context: Context[Config]) -> None:
        super().__init__(context)
        self._autoscalers = self.informer(HORIZONTAL_POD_AUTOSCALERS)
        for informer in (self._autoscalers, self._objects):
            informer.add_index(TARGET_INDEX, _by_target)
        self._operators = self.informer(OPERATOR_LEASES)

    def parse_spec(self, item: JsonObject) -> ScaledObject:
        """Parse the spec of a keda.sh ScaledObject. Raises InvalidTriggerError if it is invalid."""
        return parse_keda_scaled_object(item)

    def make_credential_resolver(self) -> CredentialResolver:
        """Create a resolver of trigger parameters that also reads TriggerAuthentications and
        ClusterTriggerAuthentications.
        """
        return CredentialResolver(
            self._client,
            self.config.filepath_auth_root_path,
            self.informer(TRIGGER_AUTHENTICATIONS).get,
            self.informer(CLUSTER_TRIGGER_AUTHENTICATIONS).get,
        )

    def loops(self) -> tuple[Loop, ...]:
        """Return the background tasks, which restore deleted KEDA CRDs and close streams to external scalers at
        shutdown.
        """
        return (self._restore_crds_periodically, self.poller.close_streams_on_cancel)

    async def _restore_crds_periodically(self) -> None:
        """Periodically recreate the CRDs, because uninstalling KEDA's chart deletes them."""
        while True:
            await asyncio.sleep(CRD_RESTORE_INTERVAL_S)
            await restore_deleted_crds(self._client, keda_crds.KEDA_CRDS)

    async def reconcile(self, key: str) -> float | None:
        """Scale or finalize a KEDA ScaledObject, unless a real KEDA operator is running.

        Return the seconds until the next reconcile, or None for no requeue.
        """
        item = self._objects.get(key)
        if item is None:
            return None
        if is_keda_operator_running(self._operators, self.host.clock):
            self.poller.forget(key)
            return OPERATOR_TIMEOUT_S
        if meta.is_deleting(item):
            await self._finalize(item)
            return None
        return await super().reconcile(key)

    async def poll_and_scale(self, key: str, item: JsonObject, scaled: ScaledObject, target: ScaleTarget) -> float:
        """Take over the workload's HPA, scale the workload, and return the seconds until the next poll.

        A paused ScaledObject's triggers are not polled. Its workload is set to the paused replica count, if there is
        one.
        """
        for hpa in self._check_target_conflicts(item, scaled):
            bounds = (scaled.limits.clamp_replicas(0), scaled.limits.max_replicas)
            if patch := build_adoption_patch(hpa, item, bounds):
                writer = self.writer(HORIZONTAL_POD_AUTOSCALERS)
                await writer.patch(meta.name(hpa), patch, namespace=meta.namespace(hpa))
        if scaled.restores_replicas and await self._record_original_replicas(item, target):
            return CACHE_SYNC_DELAY_S
        if not scaled.is_paused:
            return await super().poll_and_scale(key, item, scaled, target)
        self.poller.forget(key)
        count = scaled.paused_replicas
        if (
            count is not None
            and count != target.replicas
            and not await self.scale_target(item, scaled, target, count)
        ):
            return scaled.polling_s
        now = rfc3339(self.host.clock.now())
        await write_status(self.writer(self.objects), item, build_paused_status(item, scaled, now))
        return scaled.polling_s

    def next_poll_delay_s(self, scaled: ScaledObject, replicas: int) -> float:
        """Return the delay until the next poll.

        A running workload is polled at least as often as an HPA syncs, unless a trigger sets `useCachedMetrics`.
        """
        if not replicas or any(trigger.get("useCachedMetrics") for trigger in scaled.triggers):
            return scaled.polling_s
        return min(scaled.polling_s, self.config.horizontal_pod_autoscaler_sync_period)

    def _check_target_conflicts(self, item: JsonObject, scaled: ScaledObject) -> list[JsonObject]:
        """Check that no other autoscaler manages the workload of the ScaledObject `item`, as KEDA's `verifyHpas`
        does.

        Return the workload's HPAs that the ScaledObject already owns or asks to take over. Raises InvalidTriggerError
        if an older ScaledObject targets the workload, or if any other HPA does and is not annotated to skip this
        check.
        """
        target, (place,) = scaled.target, _by_target(item)
        workload = f"workload '{target['name']}' of type '{target['apiVersion']}.{target['kind']}'"
        transfers = meta.annotations(item).get(HPA_TRANSFER_ANNOTATION) == "true"
        wanted = ((meta.spec(item).get("advanced") or {}).get("horizontalPodAutoscalerConfig") or {}).get("name")
        others = [other for other in self._objects.by_index(TARGET_INDEX, place) if not meta.is_deleting(other)]
        first = min(others, key=_age, default=item)
        if meta.uid(first) != meta.uid(item):
            raise InvalidTriggerError(f"the {workload} is already managed by the ScaledObject '{meta.name(first)}'")
        owned = []
        for hpa in self._autoscalers.by_index(TARGET_INDEX, place):
            owners = [(owner.get("kind"), owner.get("name")) for owner in meta.owner_references(hpa)]
            if ("ScaledObject", meta.name(item)) in owners or (transfers and meta.name(hpa) == wanted):
                owned.append(hpa)
            elif meta.annotations(hpa).get(HPA_OWNERSHIP_ANNOTATION) != "false":
                raise InvalidTriggerError(
                    f"the existing hpa '{meta.name(hpa)}' for {workload} must be specified by name in "
                    "spec.advanced.horizontalPodAutoscalerConfig to transfer its ownership"
                    if transfers
                    else f"the {workload} is already managed by the hpa '{meta.name(hpa)}'"
                )
        return owned

    async def _record_original_replicas(self, item: JsonObject, target: ScaleTarget) -> bool:
        """Add the finalizer and record the target's original replica count, before the target is first scaled.

        Return whether anything was written, in which case the cache is stale. Raises ApiError if a write fails.
        """
        resource, marked = self.writer(self.objects), FINALIZER in meta.finalizers(item)
        if not marked:
            patch = {"metadata": {"uid": meta.uid(item), "finalizers": [*meta.finalizers(item), FINALIZER]}}
            item = await resource.patch(meta.name(item), patch, namespace=meta.namespace(item))
        if ORIGINAL_REPLICAS_FIELD in meta.status(item):
            return not marked
        await resource.update_status(
            {**item, "status": {**meta.status(item), ORIGINAL_REPLICAS_FIELD: target.replicas}}
        )
        return True

    async def _finalize(self, item: JsonObject) -> None:
        """Restore the original replica count if requested, and remove the finalizer. Raises ApiError on failure."""
        if FINALIZER not in meta.finalizers(item):
            return
        original = meta.status(item).get(ORIGINAL_REPLICAS_FIELD)
        try:
            scaled = parse_keda_scaled_object(item)
            if scaled.restores_replicas and original is not None:
                target = await self.fetch_target(item, scaled)
                if target.replicas != original:
                    await self.scale_target(item, scaled, target, int(original))
        except (InvalidTriggerError, TargetLookupError) as error:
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
