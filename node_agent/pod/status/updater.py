"""Builds one pod's status from the runtime's state and its worker's, and passes it to the reporter."""

from __future__ import annotations

from argosy.node_agent.pod.context import PodContext
from argosy.node_agent.pod.resize.allocation import allocation_of
from argosy.node_agent.pod.resize.resizer import Resizer
from argosy.node_agent.pod.status.pod_metrics import PodMetrics
from argosy.node_agent.pod.status.pod_status import Failure, Inputs, Waiting, pod_status
from argosy.node_agent.pod.status.reporter import Reporter
from argosy.node_agent.pod_spec.containers import find_container
from argosy.node_agent.runtime.interface import State
from argosy.node_agent.runtime.pod_state import PodState
from argosy.objects import meta
from argosy.objects.types import JsonObject


class StatusUpdater:
    def __init__(self, context: PodContext, reporter: Reporter, resizer: Resizer, *, is_new: bool) -> None:
        self._context = context
        self._metrics = PodMetrics(context, is_new=is_new)
        self._reporter = reporter
        self._resizer = resizer
        self._messages: dict[str, str] = {}
        """Termination messages by container id."""
        self.waiting: dict[str, Waiting] = {}
        """The waiting reasons by container name."""
        self.removed: dict[str, JsonObject] = {}
        """The terminated states of the containers removed for RestartAllContainers."""
        self.failure: Failure | None = None
        self.blocked: tuple[str, str] | None = None
        """The (reason, message) if something on the node keeps the pod from getting a sandbox."""

    def forget(self, container_id: str) -> None:
        self._messages.pop(container_id, None)

    def update(
        self, seen: PodState, *, terminal: bool = False, ending: bool = False, restarting: bool = False
    ) -> None:
        """Compute the status and report it.

        `terminal` means that the pod has terminated permanently. `ending` means that it is being stopped, and is not
        Failed until its containers have exited. `restarting` means that RestartAllContainers is in progress.
        """
        pod, granted = self._reporter.local, self._resizer.allocated_pod(self._reporter.pod)
        for container in seen.containers:
            if container.state is State.EXITED and container.id not in self._messages:
                spec = find_container(pod, container.name)
                self._messages[container.id] = self._context.files.termination_message(pod, spec, container)
            if container.state is State.RUNNING and seen.latest(container.name) is container:
                self.waiting.pop(container.name, None)
        settings, uid = self._context.settings, meta.uid(pod)
        inputs = Inputs(
            seen=seen,
            now=self._context.host.clock.now(),
            host_ips=settings.host_ips,
            runtime_name=settings.runtime_name,
            waiting={} if terminal else self.waiting,
            ready=self._context.probes.ready(uid),
            started=self._context.probes.startup_results(uid),
            messages=self._messages,
            failure=None if ending else self.failure,
            blocked=self.blocked,
            allocated=allocation_of(granted),
            actual=self._resizer.actual(self._reporter.pod, seen),
            resize=() if terminal else self._resizer.conditions(),
            devices=self._context.assignments.health(uid),
            terminal=terminal,
            restarting=restarting,
            removed=self.removed,
        )
        status = pod_status(pod, inputs)
        self._context.claims.add_health(pod, status)
        self._reporter.report(status)
        self._metrics.observe(pod, self._reporter.local, seen)
