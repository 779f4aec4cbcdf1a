"""The disruption controller, which computes how many pods each PodDisruptionBudget (PDB) allows to be evicted.

Upstream: `pkg/controller/disruption/disruption.go`. The eviction subresource decrements status.disruptionsAllowed and
records the pod in status.disruptedPods, where it stays until this controller sees its deletion.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from argosy.control_plane.controllers.base import LABEL_INDEX, Context, Controller, Loop, by_labels
from argosy.control_plane.controllers.common import pod_status
from argosy.control_plane.controllers.common.equality import same
from argosy.control_plane.controllers.common.workloads import wanted_replicas
from argosy.control_plane.controllers.disruption.scales import ScaleError, Scales
from argosy.lookup.pod_lookup import select_pods
from argosy.lookup.resource_names import (
    DEPLOYMENTS,
    DISRUPTION_BUDGETS,
    PODS,
    REPLICA_SETS,
    REPLICATION_CONTROLLERS,
    STATEFUL_SETS,
)
from argosy.objects import conditions, intstr, meta, selectors
from argosy.objects.errors import ApiError
from argosy.objects.times import parse_rfc3339, rfc3339
from argosy.objects.types import JsonObject
from argosy.work_queue import WorkQueue, run_workers

UNMANAGED: Final = (
    "Pods selected by this PodDisruptionBudget were found to be unmanaged. As a result, the status of the PDB cannot "
    "be calculated correctly, which may result in undefined behavior. To account for these pods please set "
    '".spec.minAvailable" field of the PDB to an integer value.'
)
DELETION_TIMEOUT_S: Final = 120.0
"""The time after which an evicted pod that is still not terminating can count as healthy again."""
STALE_S: Final = 120.0
"""The time after which the DisruptionTarget condition is reset on a pod that is still not terminating."""
RETRY_S: Final = 30.0
DISRUPTION_TARGET: Final = "DisruptionTarget"
BY_KUBELET: Final = "TerminationByKubelet"


class DisruptionController(Controller):
    name = "disruption-controller"
    event_source = "controllermanager"
    watches = (DISRUPTION_BUDGETS, PODS, REPLICA_SETS, DEPLOYMENTS, STATEFUL_SETS, REPLICATION_CONTROLLERS)
    writes = (DISRUPTION_BUDGETS, PODS)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._budgets = self.informer(DISRUPTION_BUDGETS)
        self._pods = self.informer(PODS)
        self._sets = self.informer(REPLICA_SETS)
        self._deployments = self.informer(DEPLOYMENTS)
        self._owners = {
            ("apps", "ReplicaSet"): self._sets,
            ("apps", "Deployment"): self._deployments,
            ("apps", "StatefulSet"): self.informer(STATEFUL_SETS),
            ("", "ReplicationController"): self.informer(REPLICATION_CONTROLLERS),
        }
        self._scales = Scales(self._client)
        self._stale = WorkQueue()
        """The queue of pods whose DisruptionTarget condition may become stale."""
        self._pods.add_index(LABEL_INDEX, by_labels)
        self.enqueue_changes(self._budgets)
        self._pods.add_handler(added=self._pod_added, updated=self._pod_updated, deleted=self._pod_changed)
        for owners in self._owners.values():
            owners.add_handler(updated=self._scaled)

    def loops(self) -> tuple[Loop, ...]:
        return (lambda: run_workers(self._stale, self._clear_stale, count=1, name=f"{self.name} stale"),)

    # Stale DisruptionTarget conditions.

    async def _clear_stale(self, key: str) -> float | None:
        """Set DisruptionTarget to False on a pod that was not deleted within two minutes."""
        pod = self._pods.get(key)
        left_s = None if pod is None else stale_in(pod, self.host.clock.now())
        if pod is None or left_s is None or left_s > 0:
            return left_s
        condition = conditions.get(pod, DISRUPTION_TARGET) or {}
        over = {**condition, "status": "False", "lastTransitionTime": rfc3339(self.host.clock.now())}
        try:
            await pod_status.write_conditions(self.writer(PODS), pod, [conditions.observed(over, pod)])
        except ApiError as error:
            if error.code not in (404, 409):
                raise
        return None

    def _pod_added(self, pod: JsonObject) -> None:
        if stale_in(pod, 0.0) is not None:
            self._stale.add(meta.key(pod))
        self._pod_changed(pod)

    def _pod_changed(self, pod: JsonObject) -> None:
        labels = meta.labels(pod)
        for budget in self._budgets.list(meta.namespace(pod)):
            if _selector(budget).matches(labels):
                self.enqueue(budget)

    def _pod_updated(self, old: JsonObject, new: JsonObject) -> None:
        if stale_in(new, 0.0) is not None:
            self._stale.add(meta.key(new))
        if meta.labels(old) != meta.labels(new):
            self._pod_changed(old)
        elif (pod_status.is_ready(old), meta.is_deleting(old), pod_status.is_terminal(old)) == (
            pod_status.is_ready(new),
            meta.is_deleting(new),
            pod_status.is_terminal(new),
        ):
            return
        self._pod_changed(new)

    def _scaled(self, old: JsonObject, new: JsonObject) -> None:
        if wanted_replicas(old) != wanted_replicas(new):
            for budget in self._budgets.list(meta.namespace(new)):
                self.enqueue(budget)

    async def reconcile(self, key: str) -> float | None:
        budget = self._budgets.get(key)
        if budget is None or meta.is_deleting(budget):
            return None
        now = self.host.clock.now()
        pods = [pod for pod in self._select_pods(budget) if not pod_status.is_terminal(pod)]
        try:
            scales, unmanaged = await self._find_scales(budget, pods)
            expected, desired = requirement(meta.spec(budget), pods, scales)
        except ScaleError as error:
            message = f"Failed to calculate the number of expected pods: {error}"
            self.events.event(budget, "Warning", "CalculateExpectedPodCountFailed", message)
            failure = conditions.make("DisruptionAllowed", False, rfc3339(now), "SyncFailed", str(error))
            await self._write(budget, {**meta.status(budget), "disruptionsAllowed": 0}, failure)
            return RETRY_S
        if not pods:
            self.events.event(budget, "Normal", "NoPods", "No matching pods found")
        if unmanaged and needs_scale(meta.spec(budget)):
            self.events.event(budget, "Warning", "UnmanagedPods", UNMANAGED)
        disrupted, again_s = still_disrupted(meta.status(budget).get("disruptedPods") or {}, pods, now)
        healthy = sum(
            pod_status.is_ready(pod) and not meta.is_deleting(pod) and meta.name(pod) not in disrupted for pod in pods
        )
        allowed = max(0, healthy - desired) if expected > 0 else 0
        status: JsonObject = {
            "currentHealthy": healthy,
            "desiredHealthy": desired,
            "expectedPods": expected,
            "disruptionsAllowed": allowed,
            "observedGeneration": meta.generation(budget),
        }
        if disrupted:
            status["disruptedPods"] = disrupted
        status["conditions"] = meta.status(budget).get("conditions") or []
        reason = "SufficientPods" if allowed else "InsufficientPods"
        await self._write(budget, status, conditions.make("DisruptionAllowed", allowed > 0, rfc3339(now), reason))
        return again_s

    def _select_pods(self, budget: JsonObject) -> list[JsonObject]:
        return select_pods(self._pods, meta.namespace(budget), _selector(budget))

    async def _find_scales(self, budget: JsonObject, pods: Sequence[JsonObject]) -> tuple[dict[str, int], list[str]]:
        """Return the desired replicas by controller UID, and the names of unmanaged pods, which are not counted.

        Raises ScaleError if a controller's scale cannot be determined.
        """
        space = meta.namespace(budget)
        scales: dict[str, int] = {}
        unmanaged: list[str] = []
        seen: dict[str, None] = {}
        for pod in pods:
            owner = meta.controller_of(pod)
            if owner is None:
                unmanaged.append(meta.name(pod))
            elif not needs_scale(meta.spec(budget)):
                continue
            elif owner["uid"] not in seen:
                seen[owner["uid"]] = None
                uid, scale = await self._scale_above(owner, space)
                if scale is None:
                    raise ScaleError(f'found no controllers for pod "{meta.name(pod)}"')
                scales[uid] = scale
        return scales, unmanaged

    async def _scale_above(self, owner: JsonObject, space: str) -> tuple[str, int | None]:
        """Return the UID and desired replicas of the controller that sets the scale. Raises ScaleError if unknown."""
        group = str(owner.get("apiVersion", "")).rpartition("/")[0]
        informer = self._owners.get((group, str(owner.get("kind"))))
        if informer is None:
            return str(owner["uid"]), await self._scales.replicas_of(owner, space)
        found = informer.get(f"{space}/{owner['name']}")
        if found is None or meta.uid(found) != owner["uid"]:
            return str(owner["uid"]), None
        above = meta.controller_of(found) if informer is self._sets else None
        if above is None:
            return meta.uid(found), wanted_replicas(found)
        # A ReplicaSet's scale is set by its owner: a Deployment, or a custom resource with a scale subresource.
        return await self._scale_above(above, space)

    async def _write(self, budget: JsonObject, status: JsonObject, condition: JsonObject) -> None:
        condition = {**condition, "observedGeneration": meta.generation(budget)}
        status["conditions"] = conditions.with_condition(status.get("conditions") or (), condition)
        if not same(status, meta.status(budget)):
            await self.writer(DISRUPTION_BUDGETS).update_status({**budget, "status": status})


def _selector(budget: JsonObject) -> selectors.Selector:
    """Return the PDB's selector. In policy/v1 an empty one matches all pods in the namespace, a missing one none."""
    try:
        return selectors.from_object(meta.spec(budget).get("selector"))
    except selectors.SelectorError:
        return selectors.NOTHING


def stale_in(pod: JsonObject, now: float) -> float | None:
    """Return the seconds until the pod's DisruptionTarget condition becomes stale, or None if it will not.

    A condition set by the kubelet never becomes stale.
    """
    condition = conditions.get(pod, DISRUPTION_TARGET)
    if condition is None or condition.get("status") != "True" or condition.get("reason") == BY_KUBELET:
        return None
    if meta.is_deleting(pod) or pod_status.is_terminal(pod) or not condition.get("lastTransitionTime"):
        return None
    return max(0.0, parse_rfc3339(condition["lastTransitionTime"]) + STALE_S - now)


def needs_scale(spec: JsonObject) -> bool:
    """Return whether the PDB depends on the controllers' scale. An integer minAvailable does not."""
    return spec.get("maxUnavailable") is not None or isinstance(spec.get("minAvailable"), str)


def requirement(spec: JsonObject, pods: Sequence[JsonObject], scales: Mapping[str, int]) -> tuple[int, int]:
    """Return (expectedPods, desiredHealthy) for the PDB."""
    least, most = spec.get("minAvailable"), spec.get("maxUnavailable")
    if not needs_scale(spec):
        return len(pods), 1 if least is None else int(least)
    expected = sum(scales.values())
    if most is not None:
        return expected, max(0, expected - intstr.resolve(most, expected, round_up=True))
    return expected, intstr.resolve(least, expected, round_up=True)


def still_disrupted(
    noted: Mapping[str, str], pods: Sequence[JsonObject], now: float
) -> tuple[dict[str, str], float | None]:
    """Return the evicted pods whose deletion has not been seen yet, and the seconds until the first entry expires."""
    result: dict[str, str] = {}
    again: list[float] = []
    for pod in pods:
        since = noted.get(meta.name(pod))
        if since is None or meta.is_deleting(pod):
            continue
        left_s = parse_rfc3339(since) + DELETION_TIMEOUT_S - now
        if left_s > 0:
            result[meta.name(pod)] = since
            again.append(left_s)
    return result, min(again) if again else None
