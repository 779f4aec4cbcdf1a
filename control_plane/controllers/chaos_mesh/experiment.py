"""Runs PodChaos, NetworkChaos, DNSChaos and StressChaos objects by creating and deleting PodFaults.

Upstream: the pipeline in chaos-mesh `controllers/common`. As there, pods are selected once and stored as records
before anything is injected, so a restart or a resume affects the same pods. Keys are `KIND/NAMESPACE/NAME`.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from argosy.chaos_mesh import api, records, translation
from argosy.chaos_mesh.records import INJECTED, NOT_INJECTED, RUN, STOP
from argosy.control_plane.controllers.base import LABEL_INDEX, Context, by_labels
from argosy.control_plane.controllers.chaos_mesh.base import ChaosMeshController
from argosy.control_plane.controllers.chaos_mesh.resources import CACHE_LAG_S, CRDS, EXPERIMENTS, POD_FAULTS, RETRY_S
from argosy.control_plane.controllers.chaos_mesh.targets import TargetError, resolve_external_targets, select_records
from argosy.lookup.resource_names import NODES, PODS, SERVICES
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

_EXPERIMENT_INDEX: Final = "chaos-mesh experiment"
_PHASE_MESSAGES: Final = {
    "Started": "Experiment has started",
    "Paused": "Experiment has been paused",
    "TimeUp": "Time up according to the duration",
    "Deleted": "Experiment has been deleted",
}


def _experiment_keys(fault: JsonObject) -> list[str]:
    key = meta.annotations(fault).get(api.EXPERIMENT_ANNOTATION, "")
    return [key] if key.partition("/")[0] in EXPERIMENTS else []


class ExperimentController(ChaosMeshController):
    """The controller that runs Chaos Mesh experiments by translating them into Argosy's PodFault objects."""

    name = "chaos-mesh-experiment-controller"
    watches = (*EXPERIMENTS.values(), *CRDS.values(), POD_FAULTS, PODS, NODES, SERVICES)
    writes = (*EXPERIMENTS.values(), POD_FAULTS)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self.informer(PODS).add_index(LABEL_INDEX, by_labels)
        self._faults = self.informer(POD_FAULTS)
        self._faults.add_index(_EXPERIMENT_INDEX, _experiment_keys)
        for resource in (*EXPERIMENTS.values(), POD_FAULTS):
            self.enqueue_changes(self.informer(resource))
        for kind, resource in EXPERIMENTS.items():
            self.enqueue_on_crd_changes(kind, resource)

    @property
    def workers(self) -> int:
        """The number of experiments that are reconciled concurrently."""
        return 4

    def enqueue(self, obj: JsonObject) -> None:
        """Enqueue a Chaos Mesh experiment or, if `obj` is a PodFault, the experiment that it belongs to."""
        for key in _experiment_keys(obj) if obj["kind"] == "PodFault" else [f"{obj['kind']}/{meta.key(obj)}"]:
            self.queue.add(key)

    async def reconcile(self, key: str) -> float | None:
        """Sync a Chaos Mesh experiment with its PodFaults, and delete any that were left by a deleted experiment."""
        kind, _, name = key.partition("/")
        if self.is_behind(key) or self.is_loading(kind):
            return CACHE_LAG_S
        experiment = self.informer(EXPERIMENTS[kind]).get(name) if self.is_ours(kind) else None
        faults = self._faults.by_index(_EXPERIMENT_INDEX, key)
        own = [
            each
            for each in faults
            if experiment and meta.labels(each).get(api.EXPERIMENT_LABEL) == meta.uid(experiment)
        ]
        await self._delete([each for each in faults if each not in own])
        try:
            return None if experiment is None else await self._sync(key, experiment, own)
        except ApiError as error:
            if error.code not in (404, 409):  # The newer version is on its way to the cache.
                raise
            return None

    async def _sync(self, key: str, experiment: JsonObject, faults: Sequence[JsonObject]) -> float | None:
        if not meta.is_deleting(experiment) and api.FINALIZER not in meta.finalizers(experiment):
            experiment = await self._set_finalizers(key, experiment, [*meta.finalizers(experiment), api.FINALIZER])
        now_s = self.host.clock.now()
        left_s, reason = api.seconds_left(experiment, now_s), _phase_reason(experiment, now_s)
        before, error = records.records_of(experiment), ""
        if not before and not meta.is_deleting(experiment):
            after = self._select(experiment, is_running=reason == "Started")
        elif reason != "Started" or _is_interrupted(experiment, before, faults):
            await self._delete(faults)
            after = records.after_recovering(before, is_healed=not faults, now_s=now_s)
        else:
            faults, error = await self._inject(key, experiment, faults, left_s)
            after = records.after_injecting(before, faults, error, now_s)
        status = records.build_status(experiment, RUN if reason == "Started" else STOP, after)
        if status != meta.status(experiment):
            resource = EXPERIMENTS[experiment["kind"]]
            updated = await self.writer(resource).update_status({**experiment, "status": status})
            self.wrote(key, resource, updated)
            self._record_events(experiment, reason, before, after)
            experiment = updated
        is_forced = meta.annotations(experiment).get(api.FORCE_CLEAN_ANNOTATION) == "forced"
        if (
            meta.is_deleting(experiment)
            and api.FINALIZER in meta.finalizers(experiment)
            and (is_forced or not faults)
        ):
            await self._set_finalizers(
                key, experiment, [each for each in meta.finalizers(experiment) if each != api.FINALIZER]
            )
        return min(
            (delay_s for delay_s in (left_s, RETRY_S if error else None) if delay_s and delay_s > 0), default=None
        )

    def _select(self, experiment: JsonObject, *, is_running: bool) -> list[JsonObject]:
        """Select the pods or containers that a chaos experiment affects, and return a status record for each.

        Return an empty list if selection fails. Selection is tried again only if the experiment changes.
        """
        if api.is_one_shot(experiment) and meta.status(experiment):
            return []  # A kill that found no pod must not strike much later, such as after a restart.
        try:
            found = select_records(experiment, self.informer(PODS), self.informer(NODES), self.host.rng)
        except TargetError as error:
            self.events.event(experiment, "Warning", "Failed", f"Failed to select targets: {error}")
            return []
        return [{**each, "phase": records.INJECTING} for each in found] if is_running else found

    async def _inject(
        self, key: str, experiment: JsonObject, faults: Sequence[JsonObject], left_s: float | None
    ) -> tuple[list[JsonObject], str]:
        """Create the PodFaults that a chaos experiment needs and that are not yet among `faults`.

        Return all of the experiment's PodFaults, and an error message if one could not be created, or else "".
        `left_s` is the experiment's remaining duration.
        """
        existing = {meta.name(fault): fault for fault in faults}
        pending = records.records_of(experiment)
        if api.is_one_shot(experiment):
            # A kill is never repeated, even if someone has deleted its PodFault.
            pending = [each for each in pending if each["phase"] != INJECTED and not records.last_failure(each)]
        try:
            if existing.keys() >= set(map(meta.name, translation.build_pod_faults(experiment, pending, (), left_s))):
                return list(faults), ""
            cidrs = await resolve_external_targets(experiment, self.informer(SERVICES))
            for fault in translation.build_pod_faults(experiment, pending, cidrs, left_s):
                if meta.name(fault) not in existing:
                    existing[meta.name(fault)] = created = await self.writer(POD_FAULTS).create(fault)
                    self.wrote(key, POD_FAULTS, created)
        except TargetError as error:
            return list(existing.values()), str(error)
        except ApiError as error:
            if error.code == 409 or error.code >= 429:
                raise
            return list(existing.values()), error.message
        return list(existing.values()), ""

    async def _delete(self, faults: Sequence[JsonObject]) -> None:
        for fault in faults:
            try:
                if not meta.is_deleting(fault):
                    await self.writer(POD_FAULTS).delete(meta.name(fault), uid=meta.uid(fault))
            except ApiError as error:
                if error.code not in (404, 409):
                    raise

    async def _set_finalizers(self, key: str, experiment: JsonObject, finalizers: list[str]) -> JsonObject:
        resource = EXPERIMENTS[experiment["kind"]]
        patch = {"metadata": {"resourceVersion": meta.resource_version(experiment), "finalizers": finalizers}}
        updated = await self.writer(resource).patch(
            meta.name(experiment), patch, namespace=meta.namespace(experiment)
        )
        self.wrote(key, resource, updated)
        return updated

    def _record_events(
        self, experiment: JsonObject, reason: str, before: Sequence[JsonObject], after: Sequence[JsonObject]
    ) -> None:
        """Record Kubernetes Events for a chaos experiment that starts or stops, and for each target whose state
        changed.

        `experiment` still has its old status. `before` and `after` are its old and new per-target status records.
        `reason` is `Started`, or says why the experiment stops.
        """
        old_phase = (meta.status(experiment).get("experiment") or {}).get("desiredPhase")
        if old_phase != (RUN if reason == "Started" else STOP):
            self.events.event(experiment, "Normal", reason, _PHASE_MESSAGES[reason])
        for old, new in zip(before, after, strict=False):
            if new["injectedCount"] > old["injectedCount"]:
                self.events.event(experiment, "Normal", "Applied", f"Successfully apply chaos for {new['id']}")
            elif new["recoveredCount"] > old["recoveredCount"]:
                self.events.event(experiment, "Normal", "Recovered", f"Successfully recover chaos for {new['id']}")
            elif (failure := records.last_failure(new)) != records.last_failure(old):
                self.events.event(experiment, "Warning", "Failed", f"Failed to apply chaos to {new['id']}: {failure}")


def _phase_reason(experiment: JsonObject, now_s: float) -> str:
    """Return `Started` if the chaos experiment should be running, or else `Deleted`, `TimeUp` or `Paused`."""
    left_s = api.seconds_left(experiment, now_s)
    if meta.is_deleting(experiment):
        return "Deleted"
    if left_s is not None and left_s <= 0:
        return "TimeUp"
    return "Paused" if api.is_paused(experiment) and not api.is_one_shot(experiment) else "Started"


def _is_interrupted(experiment: JsonObject, found: Sequence[JsonObject], faults: Sequence[JsonObject]) -> bool:
    """Return whether a running experiment's PodFaults are being deleted, or have disappeared after being injected.

    The affected pods must then recover before the experiment injects its faults again. `found` holds the experiment's
    per-target status records.
    """
    if api.is_one_shot(experiment):
        return False
    was_injected = any(each["phase"] not in (NOT_INJECTED, records.INJECTING) for each in found)
    return any(map(meta.is_deleting, faults)) or (was_injected and not faults)
