"""Evicts pods from nodes that have NoExecute taints, once their tolerations expire.

Queue keys are pods. tolerationSeconds counts from the taint's timeAdded, so a leader change does not restart it. For
a taint without timeAdded (kubectl sets none), it counts from when the taint was first seen. Upstream
always counts from then, and so does `--upstream-timing`. A scheduled eviction is never postponed. Upstream:
`pkg/controller/tainteviction/taint_eviction.go`.
"""

from __future__ import annotations

import math

from argosy.control_plane.controllers.base import NODE_INDEX, Context, Controller, by_node
from argosy.control_plane.controllers.common import pod_status
from argosy.lookup.resource_names import NODES, PODS
from argosy.objects import meta
from argosy.objects.times import parse_rfc3339, rfc3339
from argosy.objects.types import JsonObject
from argosy.scheduling import taints


class TaintEvictionController(Controller):
    """The controller that evicts pods from nodes with a NoExecute taint that the pods do not tolerate."""

    name = "taint-eviction-controller"
    watches = (NODES, PODS)
    writes = (PODS,)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._nodes = self.informer(NODES)
        self._pods = self.informer(PODS)
        self._pods.add_index(NODE_INDEX, by_node)
        self._waiting: dict[str, float] = {}
        """When each pod that is scheduled for eviction is due, in Unix seconds, by key."""
        self._first_seen: dict[str, dict[tuple[str, str], str]] = {}
        """When each taint without timeAdded was first seen, by node and then by (key, value)."""
        self._nodes.add_handler(added=self._node_added, updated=self._node_updated, deleted=self._node_deleted)
        self._pods.add_handler(added=self._pod_added, updated=self._pod_updated, deleted=self._pod_deleted)

    @property
    def workers(self) -> int:
        """The number of pods that are reconciled concurrently."""
        return 8

    def _node_added(self, node: JsonObject) -> None:
        self._record_taint_times(node)
        if no_execute_taints(node):
            self._enqueue_pods(node)

    def _node_deleted(self, node: JsonObject) -> None:
        self._first_seen.pop(meta.name(node), None)

    def _record_taint_times(self, node: JsonObject) -> None:
        before = self._first_seen.pop(meta.name(node), {})
        now = rfc3339(self.host.clock.now())
        timeless = [_identity(taint) for taint in no_execute_taints(node) if not taint.get("timeAdded")]
        if timeless:
            self._first_seen[meta.name(node)] = {identity: before.get(identity, now) for identity in timeless}

    def _timed_taints(self, node: JsonObject) -> list[JsonObject]:
        """Return the node's NoExecute taints, with the first-seen time filled in where timeAdded is missing."""
        if self.config.upstream_timing:
            now = rfc3339(math.ceil(self.host.clock.now()))
            return [{**taint, "timeAdded": now} for taint in no_execute_taints(node)]
        seen = self._first_seen.get(meta.name(node), {})
        return [{"timeAdded": seen.get(_identity(taint)), **taint} for taint in no_execute_taints(node)]

    def _node_updated(self, old: JsonObject, new: JsonObject) -> None:
        self._record_taint_times(new)
        if no_execute_taints(old) != no_execute_taints(new):
            self._enqueue_pods(new)

    def _enqueue_pods(self, node: JsonObject) -> None:
        for pod in self._pods.by_index(NODE_INDEX, meta.name(node)):
            self.enqueue(pod)

    def _pod_added(self, pod: JsonObject) -> None:
        node = self._node(pod)
        if node is not None and no_execute_taints(node):
            self.enqueue(pod)

    def _pod_updated(self, old: JsonObject, new: JsonObject) -> None:
        before, after = meta.spec(old), meta.spec(new)
        if meta.uid(old) != meta.uid(new):
            self._pod_deleted(old)
            self._pod_added(new)
        elif before.get("nodeName") != after.get("nodeName") or before.get("tolerations") != after.get("tolerations"):
            self._pod_added(new)

    def _pod_deleted(self, pod: JsonObject) -> None:
        self._waiting.pop(meta.key(pod), None)

    def _node(self, pod: JsonObject) -> JsonObject | None:
        name = meta.spec(pod).get("nodeName")
        return self._nodes.get(name) if name else None

    async def reconcile(self, key: str) -> float | None:
        """Delete the pod if a node taint requires its eviction now. If the eviction is due later, return the seconds
        until then.
        """
        pod = self._pods.get(key)
        node = self._node(pod) if pod is not None else None
        if pod is None or node is None or meta.is_deleting(pod) or pod_status.is_terminal(pod):
            self._waiting.pop(key, None)
            return None
        at = eviction_time(pod, self._timed_taints(node))
        if at is None:
            if key in self._waiting:
                del self._waiting[key]
                self.events.event(pod, "Normal", "TaintManagerEviction", f"Cancelling deletion of Pod {key}")
            return None
        # Otherwise a node that alternates between not-ready and unreachable would keep its pods forever.
        at = min(at, self._waiting.get(key, at))
        left_s = at - self.host.clock.now()
        if left_s > 0:
            self._waiting[key] = at
            return left_s
        self._waiting.pop(key, None)
        self.events.event(pod, "Normal", "TaintManagerEviction", f"Marking for deletion Pod {key}")
        message = "Taint manager: deleting due to NoExecute taint"
        await pod_status.delete_as_disrupted(
            self.writer(PODS), pod, self.host.clock.now(), "DeletionByTaintManager", message
        )
        return None


def _identity(taint: JsonObject) -> tuple[str, str]:
    return str(taint.get("key", "")), str(taint.get("value") or "")


def no_execute_taints(node: JsonObject) -> list[JsonObject]:
    return [each for each in meta.spec(node).get("taints") or () if each.get("effect") == taints.NO_EXECUTE]


def eviction_time(pod: JsonObject, node_taints: list[JsonObject]) -> float | None:
    """Return when to evict the pod, in Unix seconds: 0 for immediately, None for never."""
    tolerations = meta.spec(pod).get("tolerations") or []
    times: list[float] = []
    for taint in node_taints:
        toleration = next((each for each in tolerations if taints.tolerates(each, taint)), None)
        if toleration is None:
            return 0.0
        seconds = toleration.get("tolerationSeconds")
        if seconds is not None:
            times.append(_toleration_start(pod, taint) + max(0, int(seconds)))
    return min(times) if times else None


def _toleration_start(pod: JsonObject, taint: JsonObject) -> float:
    """Return the later of the time the taint was added and the time the pod started on the node."""
    stamps = [
        taint.get("timeAdded"),
        meta.status(pod).get("startTime") or meta.metadata(pod).get("creationTimestamp"),
    ]
    return max((parse_rfc3339(stamp) for stamp in stamps if stamp), default=0.0)
