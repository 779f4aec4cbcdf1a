"""Restarts all pods of a target through their controllers, which decide the order and the pace.

The test adds no wait between two pods. If a readiness probe passes too early, the rollout goes on, as in production.
"""

from collections.abc import Sequence
from typing import Final

from argosy._base.component_pods import RESTARTED_AT_ANNOTATION
from argosy._base.host import real_host
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import changes
from argosy._faults.engine.bench import Bench, NotCovered
from argosy._faults.engine.changes.change import Change, NoEffect, Stuck, list_names
from argosy._faults.engine.changes.restart_requests import (
    CLOUDNATIVE_PG,
    Method,
    RestartRequest,
    choose_request,
    describe_hold,
)
from argosy._faults.engine.changes.runner import ChangeRunner
from argosy._faults.engine.disturbance import ALL, Disturbance, Kind, Scenario, Subject
from argosy._faults.engine.evidence import Category, Evidence
from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.engine.under_traffic import prepare_change, run_change
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import rfc3339_micro
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.pods import find_target
from argosy.deploy.faults.undo.records import Step
from argosy.deploy.nodes.evictions import is_finished

SETTLE_S: Final = 5.0
_ADVICE: Final = "request the restart in its own way with --step"


async def restart_pods(change: Change, _runner: ChangeRunner | None = None) -> None:
    """Restart the target's pods, one owner after another. Raises NoEffect, Stuck, Interrupted or ApiError."""
    groups: dict[tuple[str, str, str], tuple[RestartRequest, list[JsonObject]]] = {}
    change.text = f"restarted the pods of {change.target.text} in turn"
    for pod in change.target.select(change.before):
        if (request := await choose_request(change.owners, pod)) is None:
            raise NoEffect(f"no StatefulSet, Deployment, DaemonSet or operator's resource owns {meta.name(pod)}")
        groups.setdefault(request.owner.key, (request, []))[1].append(pod)
    # Some operators have a StatefulSet for each replica, so restarting all at once would stop the whole database.
    for request, pods in groups.values():
        await _Rollout(change, request, pods).run()


class _Rollout:
    """The restart of one owner's pods."""

    def __init__(self, change: Change, request: RestartRequest, pods: Sequence[JsonObject]) -> None:
        self._change, self._request, self._owner = change, request, request.owner
        # A label selector may match only some of the pods that the owner is going to restart.
        siblings = [pod for pod in self._list_current() if conditions.is_true(pod, "Ready")]
        self._pods = change.list_untouched({meta.uid(pod): pod for pod in [*pods, *siblings]}.values())
        self._replaced = [pod for pod in pods if not change.list_untouched([pod])]
        """The pods that somebody else has deleted since the change began."""
        self._time = rfc3339_micro(real_host().clock.now())
        change.before = list({meta.uid(pod): pod for pod in [*change.before, *self._pods]}.values())

    async def run(self) -> None:
        change, request, steps = self._change, self._request, list[Step]()
        try:
            await request.send(change.journal, self._pods, self._time, steps)
        except ApiError as error:
            # An operator may delete a workload before its turn, and then the replacement is awaited all the same.
            if error.code != 404 or await change.owners.read(self._owner.resource, self._owner.name):
                raise
        # As after `kubectl rollout restart`, the annotation stays. Only that of a template shows in a spec.
        conclude = change.journal.keep if request.method is Method.TEMPLATE else change.journal.forget
        try:
            await self._wait()
        except (NoEffect, Interrupted, Stuck) as ending:
            if self._is_to_be_taken_back(ending):
                conclude = change.journal.undo
            raise
        finally:
            for step in reversed(steps):
                await conclude(step)
            change.note_hit([*self._pods, *self._replaced], spared=self._list_old())

    def _is_to_be_taken_back(self, ending: Exception) -> bool:
        if self._change.takes_back_unfinished and not isinstance(ending, NoEffect):
            return True  # The old pods that are left then have the current template again.
        if isinstance(ending, Stuck):
            return False
        # Taking back a template that some pods already have would start a second rollout.
        return self._request.is_slow or (self._is_requested() and not self._has_begun() and self._is_left_to_others())

    async def _wait(self) -> None:
        change = self._change
        owners = [self._owner, *change.owners.above(self._owner.obj)]
        is_prompt = not self._request.is_slow and self._is_left_to_others()
        patience_s = change.patience_s(owners) if is_prompt else change.timeout_s
        if await change.wait(lambda: self._has_begun() or self._is_reverted(), patience_s, steady_s=1.0):
            await change.wait(self._has_ended)
            # An operator may revert the request, or work on a pod, a moment after the pods look ready.
            if len(owners) > 1 or self._owner.is_custom or self._list_old():
                await change.wait(self._has_ended, steady_s=SETTLE_S)
        old = self._list_old()
        if not old and self._is_healthy():
            return
        what = f"the rolling restart of {self._owner.text}"
        if not self._is_healthy() and (self._has_begun() or self._is_deleted()):
            raise await change.explain_stuck(what)
        if reason := self._explain_no_effect():
            raise NoEffect(f"{list_names(old)} did not restart, because {reason}; {_ADVICE}")
        raise await change.explain_stuck(what, f"{list_names(old)} did not restart")

    def _explain_no_effect(self) -> str | None:
        hold = self._describe_hold()
        if self._is_deleted():
            return f"{self._owner.text} was deleted without its pods"
        if self._is_reverted():
            return f"something, probably its operator, reverted the restart annotation of {self._owner.text}"
        # If an operator began to replace the pods and then stopped, its rollout never finished.
        is_on_delete = (meta.spec(self._owner.obj).get("updateStrategy") or {}).get("type") == "OnDelete"
        if hold and not (self._has_begun() and is_on_delete):
            return hold
        if not self._has_begun() and self._request.method is not Method.TEMPLATE:
            return f"no workload owns them, and the operator ignored the restart annotation of {self._owner.text}"
        return None

    def _describe_hold(self) -> str | None:
        current = self._change.owners.get(self._owner.resource, self._owner.name) or self._owner
        return describe_hold(current) if current.is_workload else None

    def _is_left_to_others(self) -> bool:
        """Return whether pods restart only if something other than a built-in controller acts."""
        return self._request.method is not Method.TEMPLATE or bool(self._describe_hold())

    def _is_requested(self) -> bool:
        return self._request.is_slow or self._request.read(self._change.owners) == self._time

    def _is_deleted(self) -> bool:
        return self._change.owners.refresh(self._owner) is None

    def _is_reverted(self) -> bool:
        return not self._is_requested()

    def _list_old(self) -> list[JsonObject]:
        pods = self._change.list_remaining(self._pods)
        if self._owner.group_kind == CLOUDNATIVE_PG:  # It restarts the primary in place, and annotates its pod.
            return [pod for pod in pods if meta.annotations(pod).get(RESTARTED_AT_ANNOTATION) != self._time]
        return pods

    def _has_begun(self) -> bool:
        untouched = self._change.list_untouched(self._list_old())
        known = set(map(meta.uid, self._change.before))
        # A Deployment starts a new pod before it ends an old one.
        return len(untouched) < len(self._pods) or any(meta.uid(pod) not in known for pod in self._list_current())

    def _list_current(self) -> list[JsonObject]:
        pods = self._change.application.all_pods()
        return [pod for pod in pods if not is_finished(pod) and self._change.owners.is_below(pod, self._owner)]

    def _is_healthy(self) -> bool:
        if (current := self._change.owners.refresh(self._owner)) is None:
            return self._change.is_healthy()  # That includes its replacement, whatever its name.
        readiness = conditions.get(current.obj, "Ready") or {}
        if current.group_kind == CLOUDNATIVE_PG and readiness.get("status") == "False":
            return False
        ready = [
            pod for pod in self._list_current() if conditions.is_true(pod, "Ready") and not meta.is_deleting(pod)
        ]
        return self._change.is_healthy() and len(ready) >= current.replicas

    def _has_ended(self) -> bool:
        return self._is_healthy() and (not self._list_old() or self._is_reverted())


async def prepare_rollout(bench: Bench, workload: str) -> Change:
    """Return the change for `restart_pods`. Raises NotCovered if the workload cannot be rolled out."""
    owners, pod = bench.application.owners, next(iter(bench.list_pods(workload)), None)
    if pod is None or (request := await choose_request(owners, pod)) is None:
        raise NotCovered("nothing that owns its pods can roll them out")
    is_built_in = request.owner.is_workload and not owners.find_custom_owner(request.owner.obj)
    if is_built_in and (hold := describe_hold(request.owner)):
        raise NotCovered(hold)
    return prepare_change(bench, await find_target(owners, workload), pod)


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    await run_change(bench, evidence, restart_pods, await prepare_rollout(bench, evidence.subject))
    evidence.text = f"replaced {pluralize(len(evidence.hit), 'pod')}"


ROLLOUT: Final = Disturbance(
    Category.CHANGE,
    Scenario(
        "rollout",
        "no request may fail while its pods are replaced",
        Subject.WORKLOAD,
        order=80,
        action=_run_scenario,
        allowers=changes.ALLOWERS,
        judges=changes.JUDGES,
        is_lasting=lambda topology, workload: topology.find_risk(workload) is not None,
    ),
    Kind("rolling-restart", "roll out a restart of", 0, 45, change=restart_pods, first=ALL, later=ALL),
)
