"""What all changes share: their surroundings, their outcome, and a way to wait for their effect."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import AbstractAsyncContextManager, nullcontext
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._base.well_known import DEFAULT_CLUSTER_NAME
from argosy._diagnosis.why.explanation import Explanation
from argosy._diagnosis.why.live import why
from argosy._faults.engine.application.application import Application
from argosy._faults.engine.application.patience import MAX_BACKOFF_S
from argosy._faults.engine.interrupt import poll
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.owners import Owner
from argosy.deploy.faults.targets.pods import Target

POLL_S: Final = 0.2
CONTROLLER_PATIENCE_S: Final = 15.0
OPERATOR_PATIENCE_S: Final = 60.0
"""How long a request may show no effect. An operator that was just killed first waits for its old Lease to expire."""
WHY_TIMEOUT_S: Final = 20.0


class NoEffect(Exception):
    """A change did not happen, or not to all of its pods, so it was not tested. The message says why."""


class Stuck(Exception):
    """A change began and never finished, which is a finding. `explanation` is the output of `argosy why`."""

    def __init__(self, text: str, explanation: str) -> None:
        super().__init__(text)
        self.explanation = explanation


class Writes:
    """The acknowledged writes of a run. There are none here, as in a check; a chaos test has a subclass."""

    async def find_missing(self, pod: JsonObject) -> str | None:
        """Read from a pod, and say why it did not return all writes so far, if it did not."""
        return None

    def hold(self) -> AbstractAsyncContextManager[object]:
        """Wait for the writes in flight, and start no others until the block ends."""
        return nullcontext()

    async def judge(self) -> None:
        """Read everything back, and count what stays wrong against the target."""


@dataclass
class Change:
    """One change to a target, while it runs in the application's event loop."""

    application: Application
    target: Target
    pod: JsonObject
    """The pod that the schedule chose, for changes that begin with one."""
    timeout_s: float
    """How long it may make no progress."""
    hold_s: float = 0.0
    """How long a node stays drained, or the target stays scaled down."""
    cluster: str = DEFAULT_CLUSTER_NAME
    is_stopped: Callable[[], bool] = bool
    on_wait: Callable[[], object] = bool
    is_excused: Callable[[], bool] = bool
    """Returns whether another fault is in effect, so that a lack of progress does not count."""
    writes: Writes = field(default_factory=Writes)
    step: int | None = None
    """The index of the user's step, if it is one."""
    midway: Callable[[], Awaitable[None]] | None = None
    """Called once, when the first of the target's pods begins to terminate."""
    text: str = ""
    """What was done, such as `drained node-2`."""
    hit: list[str] = field(default_factory=list)
    """The names of the pods that it was seen to affect."""
    takes_back_unfinished: bool = False
    """Whether a restart that is stuck or interrupted is taken back. Otherwise, it stays for the user to inspect."""
    suggests_commands: bool = True
    """Whether a diagnosis may suggest commands, which need the cluster to be there afterwards."""
    grace_s: float = 0.0
    """The part of `timeout_s` that is for pods to end. It is granted only while one is terminating."""
    is_followed_by_restart: bool = False
    """Whether the stateless workloads are restarted afterwards, so that the user need not see to that."""
    warning: str = ""
    """What the verdict must not be taken to show, as a clause that follows the fault's number."""

    def __post_init__(self) -> None:
        self.owners, self.client = self.application.owners, self.application.owners.client
        self.journal = self.application.journal
        self.before = self.application.pods()

    def list_remaining(self, pods: Iterable[JsonObject]) -> list[JsonObject]:
        """Return the current versions of those pods that still exist, even if they are terminating."""
        current = {meta.uid(pod): pod for pod in self.application.all_pods()}
        return [current[meta.uid(pod)] for pod in pods if meta.uid(pod) in current]

    def list_untouched(self, pods: Iterable[JsonObject]) -> list[JsonObject]:
        """Return the current versions of those pods that nobody has deleted."""
        return [pod for pod in self.list_remaining(pods) if not meta.is_deleting(pod)]

    def note_hit(self, pods: Iterable[JsonObject], spared: Iterable[JsonObject] = ()) -> None:
        """Record that the change has affected these pods, except those that are `spared`."""
        uids = set(map(meta.uid, spared))
        self.hit = sorted({*self.hit, *(meta.name(pod) for pod in pods if meta.uid(pod) not in uids)})

    def is_healthy(self) -> bool:
        """Return whether all pods of all targets are there and ready, and none of the earlier ones is terminating."""
        return not self.list_problems()

    def list_problems(self) -> list[str]:
        """Say which pods are terminating, missing or not ready."""
        return [f"{meta.name(pod)} is terminating" for pod in self._list_ending()] + self.application.list_problems()

    def patience_s(self, owners: Iterable[Owner]) -> float:
        """Return how long the controllers of these objects may take to act on a request."""
        has_operator = any(each.is_custom for each in owners)
        return min(self.timeout_s, OPERATOR_PATIENCE_S if has_operator else CONTROLLER_PATIENCE_S)

    async def wait(
        self, is_done: Callable[[], object], timeout_s: float | None = None, *, steady_s: float = 0.0
    ) -> bool:
        """Wait until a condition has held for `steady_s`. Raises Interrupted.

        Return False once no pod that was there at the start has gone for the timeout. A rollout of many pods may
        therefore take longer.
        """
        now_s = asyncio.get_running_loop().time
        grace_s = self.grace_s if timeout_s is None else 0.0
        limit_s = self.timeout_s - grace_s if timeout_s is None else timeout_s
        left, excused_s, ending_s = len(self.before), 0.0, 0.0
        progress_s = failed_s = now_s()
        while True:
            await self._reach_midway()
            if not is_done():
                failed_s = now_s()
                if now_s() >= progress_s + limit_s + min(grace_s, ending_s):
                    return False
            elif now_s() >= failed_s + steady_s:
                return True
            polled_s = now_s()
            await self.sleep(POLL_S)
            if grace_s and any(map(meta.is_deleting, self.application.all_pods())):
                ending_s += now_s() - polled_s
            if (count := len(self.list_remaining(self.before))) < left:
                left, excused_s, ending_s, progress_s = count, 0.0, 0.0, now_s()
            elif excused_s < (MAX_BACKOFF_S if self.is_excused() else 0.0) + self.application.measure_delay_s():
                excused_s += POLL_S
                # A start only stops the clock, because a container that keeps crashing starts again and again.
                progress_s = now_s() if self.is_excused() else progress_s + now_s() - polled_s

    async def sleep(self, seconds: float) -> None:
        """Let time pass. Raises Interrupted.

        A change is stopped here and not cancelled, so that no request is in flight while it restores what it did.
        """
        await poll(bool, seconds, self.is_stopped, self.on_wait)

    async def wait_until_healthy(self, what: str) -> None:
        """Wait for all pods. Raises Stuck, with a text that begins with `what`, or Interrupted."""
        if not await self.wait(self.is_healthy):
            raise await self.explain_stuck(what)

    async def explain_stuck(self, what: str, reason: str = "", first: Sequence[JsonObject] = ()) -> Stuck:
        """Return the finding for a change that does not go on. `first` are objects that probably show why."""
        root = [self.target.root] if self.target.root and not self.target.root.is_workload else []
        unready = [pod for pod in self.application.pods() if not conditions.is_true(pod, "Ready")]
        pods = [{**pod, "apiVersion": "v1", "kind": "Pod"} for pod in [*self._list_ending()[:1], *unready[:1]]]
        workloads = self.target.list_workloads()
        # A workload whose pods all work may have flaws too, but those are not why the change has stopped.
        working = {each.text for each in workloads if each.is_rolled_out and each.is_ready}
        suspects = [each for each in [*root, *workloads] if each.text not in working][:6]
        subjects = [*first, *pods, *(each.typed for each in suspects)]
        found = await asyncio.gather(
            *(why(self.client, each, cluster=self.cluster, timeout_s=WHY_TIMEOUT_S) for each in subjects)
        )
        related = [
            replace(each, findings=findings)
            for each in (found if self.suggests_commands else map(Explanation.without_commands, found))
            if (findings := tuple(one for one in each.findings if one.subject not in working)) or not each.findings
        ]
        best = next((each for each in related if each.findings), next(iter(related), ""))
        reason = reason or "; ".join(self.list_problems()[:3]) or "its pods do not stay ready"
        return Stuck(f"{what} made no progress for {self.measure_limit_s():g} s: {reason}", str(best))

    def measure_limit_s(self) -> float:
        """Return for how long at least there was no progress, if `wait` has just reached its usual timeout."""
        return self.timeout_s if self._list_ending() else self.timeout_s - self.grace_s

    def _list_ending(self) -> list[JsonObject]:
        return list(filter(meta.is_deleting, self.list_remaining(self.before)))

    async def _reach_midway(self) -> None:
        if self.midway and len(self.list_untouched(self.before)) < len(self.before):
            call, self.midway = self.midway, None
            await call()


def list_names(pods: Iterable[JsonObject]) -> str:
    """Join the names of pods with commas."""
    return ", ".join(sorted(map(meta.name, pods)))
