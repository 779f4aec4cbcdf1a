"""One pod as this node has it: what its worker, its runner and its terminator share.

`PodWorker` makes it. It says which pod runs here, how far the node is with it, and holds those who keep something of
it from one pass to the next: what was seen, granted, told and stopped. What only one of the three needs is theirs.
"""

from __future__ import annotations

from enum import Enum
from typing import Protocol

from argosy.node_agent.pod.container_stopper import Stopper
from argosy.node_agent.pod.context import PodContext
from argosy.node_agent.pod.resize.resizer import Resizer
from argosy.node_agent.pod.static.mirror_reporter import MirrorReporter
from argosy.node_agent.pod.status.reporter import Reporter
from argosy.node_agent.pod.status.updater import StatusUpdater
from argosy.node_agent.runtime.observer import Observer
from argosy.objects import meta
from argosy.objects.types import JsonObject

DEFAULT_GRACE_S = 30
TERMINAL = ("Succeeded", "Failed")


class Stage(Enum):
    """How far the node is with a pod; never goes back."""

    NEW = "new"
    """Not judged yet."""
    ACCEPTED = "accepted"
    REJECTED = "rejected"
    """It has Failed, and never ran."""
    ENDED = "ended"
    """Nothing of it is left here; the object may still wait for finalizers."""


class Neighbours(Protocol):
    """The other pods of the node, and what they leave for one: `PodManager` tells."""

    async def admit(self, pod: JsonObject) -> tuple[str, str] | None:
        """(reason, message) when the node cannot take a pod that it has not taken yet.

        None holds only until the caller next waits: by then it has to count as taken.
        """

    def judge_resize(self, pod: JsonObject, granted: JsonObject) -> tuple[str, str] | None:
        """(Deferred or Infeasible, message), or None when the node has what a running pod asks for."""

    def retry_resizes(self) -> None:
        """To be called when a pod gave something back: others may wait for it to grow."""


class LocalPod:
    def __init__(self, context: PodContext, neighbours: Neighbours, pod: JsonObject) -> None:
        self.context = context
        self.neighbours = neighbours
        self.uid = meta.uid(pod)
        self.stage = Stage.ACCEPTED if meta.status(pod).get("startTime") else Stage.NEW
        """With a start time it was judged before, perhaps by a former agent, and is not judged again."""
        self.reporter = (MirrorReporter if meta.is_static(pod) else Reporter)(context.pods, context.host, pod)
        """Has the newest object; whatever else is kept of the pod would grow old."""
        self.observer = Observer(context.runtime, self.uid, context.settings.host_ips)
        self.resizer = Resizer(context, pod, accepted=self.stage is Stage.ACCEPTED)
        self.status = StatusUpdater(context, self.reporter, self.resizer, is_new=self.stage is Stage.NEW)
        self.stopper = Stopper(context)
        """Both who runs and who ends the pod stop containers by it, so that no preStop hook runs twice."""

    @property
    def pod(self) -> JsonObject:
        """As it runs here: with the resources that it was granted, whatever it asks for by now."""
        return self.resizer.allocated_pod(self.reporter.pod)

    @property
    def is_over(self) -> bool:
        """It has Succeeded or Failed, by the newest status that was made here, written or not."""
        return meta.status(self.reporter.local).get("phase") in TERMINAL

    @property
    def grace_s(self) -> int:
        """What its containers have to end when nobody asked for less."""
        return int(meta.spec(self.pod).get("terminationGracePeriodSeconds", DEFAULT_GRACE_S))

    def warn(self, reason: str, message: str) -> None:
        self.context.recorder.event(self.pod, "Warning", reason, message)
