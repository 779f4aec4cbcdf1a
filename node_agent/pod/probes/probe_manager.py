"""Runs the probes of every container on the node and keeps their results (upstream pkg/kubelet/prober).

Each probe of a running container has its own task. Liveness and readiness probes wait for the startup probe to
succeed. A liveness or startup probe that reaches its failure threshold marks the container, and the pod's worker
stops it. Its readiness probe continues until then.
"""

import asyncio
import contextlib
import functools
import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field

from argosy._base import logs
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._diagnosis.pod_facts import ProbeResponse
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.controllers.events import EventRecorder
from argosy.node_agent.pod.actions import ContainerHealth
from argosy.node_agent.pod.probes.probe import ProbeOutcome, Prober, ProbeResult, ProbeTarget
from argosy.node_agent.pod.probes.probe_metrics import ProbeMetrics
from argosy.node_agent.pod_spec.containers import container_field_path, is_sidecar
from argosy.node_agent.runtime.interface import ContainerState, ContainerStatus
from argosy.node_agent.runtime.pod_state import PodState

log = logs.get("node_agent.pod.probes.probe_manager")

PROBE_KINDS = ("startup", "liveness", "readiness")
_TITLES = {"startup": "Startup", "liveness": "Liveness", "readiness": "Readiness"}
_UNKNOWN_RETRIES = 3
MIN_INITIAL_DELAY_S = 0.3
"""The minimum delay before the first probe. Otherwise a server that is just opening its port would lose a period."""
SYNC_LAG_S = 1.0
"""Upstream notices a container's start within this time, and then tries its readiness probe at once."""


def initial_delay_s(probe: JsonObject) -> float:
    """Return the age that a container must reach before this probe may run."""
    return max(MIN_INITIAL_DELAY_S, float(probe.get("initialDelaySeconds") or 0))


def first_readiness_probe_s(probe: JsonObject, started_s: float) -> float:
    """Return a container's age at its first readiness probe, given its age when it came to count as started.

    The probe is due at that moment and then once per period, but is skipped until its initial delay has passed.
    """
    delay_s = initial_delay_s(probe)
    if delay_s <= started_s + SYNC_LAG_S:
        return max(delay_s, started_s)
    period_s = float(probe.get("periodSeconds") or 10)
    return started_s + math.ceil(round((delay_s - started_s) / period_s, 6)) * period_s


@dataclass
class _Probed:
    """The probe tasks of one running container, and their results: whether it has started, is ready or has failed a
    probe.
    """

    container_id: str
    pod_uid: str
    started: bool
    ready: bool
    failed: str = ""
    paused_until_s: float = -math.inf
    """Probes that began before this time are ignored."""
    startup_passed: asyncio.Event = field(default_factory=asyncio.Event)
    tasks: dict[str, asyncio.Task[None]] = field(default_factory=dict)


class ProbeManager:
    """Runs the liveness, readiness and startup probes of every container on the node, and keeps their results."""

    def __init__(
        self,
        host: Host,
        prober: Prober,
        recorder: EventRecorder,
        on_change: Callable[[str], None],
        *,
        skips_delays: bool = False,
    ) -> None:
        """Create the manager. `on_change` is called with a pod's UID when one of its probe results changes."""
        self._host = host
        self._prober = prober
        self._recorder = recorder
        self._changed = on_change
        self._skips_delays = skips_delays
        self._pods: dict[str, dict[str, _Probed]] = {}
        self._first_sync_s: dict[str, float] = {}
        """When each pod was first synced. Liveness and startup probes count their periods from then."""
        self._paused_until_s = -math.inf
        """The probes of all pods are ignored if they began before this time."""
        self._responses: dict[str, dict[str, dict[str, ProbeResponse]]] = {}
        """The responses of failing probes, by pod UID, container name and kind. They outlive a container."""
        self.metrics = ProbeMetrics()

    def failed_responses(self, pod_uid: str) -> dict[str, dict[str, ProbeResponse]]:
        """Return the responses with which the pod's probes are failing, by container name and kind of probe."""
        return {name: dict(by_kind) for name, by_kind in self._responses.get(pod_uid, {}).items() if by_kind}

    def readiness_results(self, pod_uid: str) -> Mapping[str, bool]:
        """Return the readiness of the pod's containers by ID."""
        return {item.container_id: item.ready for item in self._pods.get(pod_uid, {}).values()}

    def startup_results(self, pod_uid: str) -> Mapping[str, bool]:
        """Return whether each of the pod's probed containers counts as started, by container ID."""
        return {item.container_id: item.started for item in self._pods.get(pod_uid, {}).values()}

    def failures(self, pod_uid: str) -> Mapping[str, str]:
        """Return the containers that must be stopped: the failed probe (`startup` or `liveness`) by container ID."""
        return {item.container_id: item.failed for item in self._pods.get(pod_uid, {}).values() if item.failed}

    def health(self, pod_uid: str) -> ContainerHealth:
        """Return which of the pod's containers have failed a liveness or startup probe, and which have started."""
        return ContainerHealth(self.failures(pod_uid), self.startup_results(pod_uid))

    def sync(self, pod: JsonObject, pod_state: PodState) -> None:
        """Start the probes of newly running containers and cancel those of stopped ones."""
        probed = self._pods.setdefault(meta.uid(pod), {})
        self._first_sync_s.setdefault(meta.uid(pod), self._host.clock.monotonic())
        spec = meta.spec(pod)
        current: dict[str, None] = {}
        inits = [container for container in spec.get("initContainers") or [] if is_sidecar(container)]
        for container in [*inits, *(spec.get("containers") or [])]:
            status = pod_state.current_container(container["name"])
            if status is None or status.state is not ContainerState.RUNNING:
                continue
            current[status.id] = None
            if status.id not in probed:
                probed[status.id] = self._begin(pod, container, status, pod_state)
        for container_id in [container_id for container_id in probed if container_id not in current]:
            _cancel(probed.pop(container_id))

    def stop_liveness_and_startup(self, pod_uid: str) -> None:
        """Cancel a terminating pod's startup and liveness probes. Only readiness still matters."""
        for item in self._pods.get(pod_uid, {}).values():
            for kind in ("startup", "liveness"):
                task = item.tasks.pop(kind, None)
                if task is not None:
                    task.cancel()

    @contextlib.contextmanager
    def suspend_probes(self, pod_uid: str) -> Iterator[None]:
        """Suspend the pod's probes while the kubelet itself has the pod frozen."""
        paused = list(self._pods.get(pod_uid, {}).values())
        for item in paused:
            item.paused_until_s = math.inf
        try:
            yield
        finally:
            for item in paused:
                item.paused_until_s = self._host.clock.monotonic()

    @contextlib.contextmanager
    def suspend_all(self) -> Iterator[None]:
        """Suspend the probes of all pods, including those that start during the block."""
        self._paused_until_s = math.inf
        try:
            yield
        finally:
            self._paused_until_s = self._host.clock.monotonic()

    def forget(self, pod_uid: str) -> None:
        """Stop the pod's probes, and discard their results and metrics."""
        self.metrics.forget(pod_uid)
        self._first_sync_s.pop(pod_uid, None)
        self._responses.pop(pod_uid, None)
        for item in self._pods.pop(pod_uid, {}).values():
            _cancel(item)

    def _begin(self, pod: JsonObject, container: JsonObject, status: ContainerStatus, pod_state: PodState) -> _Probed:
        """Start a task for each of a running container's probes, and return the record that holds their results.

        A container that the pod's status already shows as ready, as after a kubelet restart, stays ready until a
        probe fails.
        """
        messages = [
            item
            for name in ("initContainerStatuses", "containerStatuses")
            for item in meta.status(pod).get(name) or []
            if str(item.get("containerID", "")).endswith(f"//{status.id}")
        ]
        was_started = any(item.get("started") for item in messages)
        was_ready = any(item.get("ready") for item in messages)
        item = _Probed(
            status.id,
            meta.uid(pod),
            started=was_started or not container.get("startupProbe"),
            ready=was_ready or not container.get("readinessProbe"),
        )
        subject = ProbeTarget(pod, container, status.id, pod_state.ips)
        for kind in PROBE_KINDS:
            probe = container.get(f"{kind}Probe")
            if probe and not (kind == "startup" and item.started):
                item.tasks[kind] = background.spawn_restarting(
                    functools.partial(self._run, kind, probe, subject, item, status.started_at),
                    f"{kind} probe {status.id[:12]}",
                )
        return item

    async def _run(
        self, kind: str, probe: JsonObject, subject: ProbeTarget, item: _Probed, container_started_at: float
    ) -> None:
        period_s = max(1.0, float(probe.get("periodSeconds") or 10))
        timeout_s = max(1.0, float(probe.get("timeoutSeconds") or 1))
        passes_needed = 1 if self._skips_delays else max(1, int(probe.get("successThreshold") or 1))
        failures_allowed = max(1, int(probe.get("failureThreshold") or 3))
        await self._wait_for_first_run(kind, probe, item, container_started_at, period_s)
        last = ProbeOutcome.UNKNOWN
        run_length = 0
        while True:
            if (kind == "startup" or item.started) and math.inf not in (item.paused_until_s, self._paused_until_s):
                begun = self._host.clock.monotonic()
                result = await self._probe_with_retries(probe, subject, timeout_s)
                if begun < max(item.paused_until_s, self._paused_until_s):
                    continue
                self.metrics.observe(_TITLES[kind], subject, result, self._host.clock.monotonic() - begun)
                self._record_event(kind, subject, result)
                self._keep_response(kind, subject, result)
                outcome = ProbeOutcome.SUCCESS if result.outcome is ProbeOutcome.WARNING else result.outcome
                if outcome is not ProbeOutcome.UNKNOWN:
                    run_length = run_length + 1 if outcome is last else 1
                    last = outcome
                    needed = passes_needed if outcome is ProbeOutcome.SUCCESS else failures_allowed
                    if run_length >= needed and self._conclude(kind, item, outcome):
                        return
                spent_s = self._host.clock.monotonic() - begun
                await asyncio.sleep(max(0.05, period_s - spent_s))
            else:
                await asyncio.sleep(0.5 if kind == "readiness" else period_s)

    async def _wait_for_first_run(
        self, kind: str, probe: JsonObject, item: _Probed, container_started_at: float, period_s: float
    ) -> None:
        if self._skips_delays and kind != "liveness":
            await (
                item.startup_passed.wait()
                if kind == "readiness" and not item.started
                else asyncio.sleep(MIN_INITIAL_DELAY_S)
            )
            return
        clock = self._host.clock
        # The runtime's clock may be ahead of ours, so treat a future start time as now.
        start_s = clock.monotonic() - max(0.0, clock.now() - container_started_at)
        if kind == "readiness":
            if not item.started:
                await item.startup_passed.wait()
            age_s = clock.monotonic() - start_s
            await asyncio.sleep(first_readiness_probe_s(probe, age_s) - age_s)
            return
        await asyncio.sleep(max(0.0, start_s + initial_delay_s(probe) - clock.monotonic()))
        # As upstream, wait for the next whole period. An earlier failure would kill a slow starter too soon.
        await asyncio.sleep((self._first_sync_s[item.pod_uid] - clock.monotonic()) % period_s)

    async def _probe_with_retries(self, probe: JsonObject, subject: ProbeTarget, timeout_s: float) -> ProbeResult:
        result = ProbeResult(ProbeOutcome.UNKNOWN)
        for _ in range(_UNKNOWN_RETRIES):
            result = await self._prober.probe(probe, subject, timeout_s)
            if result.outcome is not ProbeOutcome.UNKNOWN:
                break
        return result

    def _conclude(self, kind: str, item: _Probed, outcome: ProbeOutcome) -> bool:
        """Record a probe outcome that has reached its success or failure threshold, and return whether that probe
        should stop.

        `kind` is `startup`, `liveness` or `readiness`.
        """
        success = outcome is ProbeOutcome.SUCCESS
        before = (item.started, item.ready, item.failed)
        if kind == "readiness":
            item.ready = success
        elif not success:
            item.failed = kind
        elif kind == "startup":
            item.started = True
            item.startup_passed.set()
        if before != (item.started, item.ready, item.failed):
            log.info("probe result changed", kind=kind, container=item.container_id[:12], outcome=outcome.value)
            self._changed(item.pod_uid)
        return kind == "startup" or (kind == "liveness" and not success)

    def _keep_response(self, kind: str, subject: ProbeTarget, result: ProbeResult) -> None:
        uid, name = meta.uid(subject.pod), subject.container["name"]
        if result.response:
            self._responses.setdefault(uid, {}).setdefault(name, {})[kind] = result.response
        else:
            self._responses.get(uid, {}).get(name, {}).pop(kind, None)

    def _record_event(self, kind: str, subject: ProbeTarget, result: ProbeResult) -> None:
        path = container_field_path(subject.pod, subject.container)
        if result.outcome is ProbeOutcome.FAILURE:
            message = f"{_TITLES[kind]} probe failed: {result.message}"
            self._recorder.event(subject.pod, "Warning", "Unhealthy", message, field_path=path)
        elif result.outcome is ProbeOutcome.UNKNOWN:
            message = f"{_TITLES[kind]} probe errored and resulted in {result.error_state} state: {result.message}"
            self._recorder.event(subject.pod, "Warning", "Unhealthy", message, field_path=path)
        elif result.outcome is ProbeOutcome.WARNING:
            message = f"{_TITLES[kind]} probe warning: {result.message}"
            self._recorder.event(subject.pod, "Warning", "ProbeWarning", message, field_path=path)


def _cancel(item: _Probed) -> None:
    for task in item.tasks.values():
        task.cancel()
