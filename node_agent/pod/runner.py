"""Reconciles one pod's sandbox and containers with its spec, a step at a time (upstream `SyncPod`).

`PodWorker` calls `advance` in each sync of a pod that should run. The actions are computed from the runtime's state
(`actions.py`), carried out, and computed again. No plan is carried over, because it would be wrong as soon as a
container died or the kubelet restarted.

The fields here therefore hold no pod state, only retry and backoff timing, and a new kubelet starts without them.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from argosy import logs
from argosy.node_agent.pod import backoff
from argosy.node_agent.pod.actions import ContainerHealth, Kill, PodActions, compute_actions
from argosy.node_agent.pod.claim_interface import ClaimError
from argosy.node_agent.pod.local_pod import LocalPod
from argosy.node_agent.pod.machine_interfaces import VolumeError
from argosy.node_agent.pod.starter import Starter, StartError
from argosy.node_agent.pod.status.pod_status import Failure, Waiting, ends_as_told
from argosy.node_agent.pod.terminator import PodTerminator
from argosy.node_agent.pod_spec.containers import field_path, find_container
from argosy.node_agent.pod_spec.environment import ConfigError
from argosy.node_agent.pod_spec.security import has_own_users
from argosy.node_agent.runtime.interface import ContainerStatus, RuntimeFailure, SandboxConfig, State
from argosy.node_agent.runtime.pod_state import PodState
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.pod_qos import qos_class
from argosy.objects.types import JsonObject

log = logs.get("node_agent.pod.runner")

IDLE_S = 60.0
"""The resync period of an idle pod, in case an event was lost."""
RETRY_MIN_S = 0.5
RETRY_MAX_S = 10.0
QUIET_RETRIES = 4


class PodRunner:
    def __init__(self, local: LocalPod, terminator: PodTerminator) -> None:
        self._local = local
        self._context = local.context
        self._terminator = terminator
        self._starter = Starter(local.context)
        self._crashes = backoff.Backoff()
        """The crash backoff by container name. A restart for a resize does not count."""
        self._started: dict[str, float] = {}
        """Start times by container name, so that a container that the runtime has lost also counts as crashed."""
        self._sandboxes = backoff.Backoff(RETRY_MIN_S, RETRY_MAX_S * 6)
        """The backoff for sandboxes that died. Every sandbox after a pod's first replaces a dead one."""
        self._sandbox_at = 0.0
        """When the newest sandbox was created."""
        self._sandbox_failures = 0
        """The number of consecutive failures to create a sandbox."""
        self._volume_failures = 0
        """The number of consecutive failures to set up volumes."""

    async def advance(self, seen: PodState) -> float:
        """Sync the pod and return the seconds until the next sync (0.0 if work remains). Raises RuntimeFailure or
        OSError.
        """
        local, context = self._local, self._context
        pod = local.pod
        # With no API server to supply the pod CIDR, the runtime may still have the previous one.
        is_alone = meta.is_static(pod) and context.services() is None
        if not meta.spec(pod).get("hostNetwork") and not is_alone:
            missing = context.network_problem()
            if missing and seen.ready_sandbox is None:
                local.warn("NetworkNotReady", f"network is not ready: {missing}")
                return RETRY_MIN_S
        limits = context.assignments.pod_limits(local.uid, local.resizer.limits(pod, seen))
        context.cgroups.make(local.uid, qos_class(pod), limits)
        log_directory = context.files.prepare(pod)
        try:
            await context.volumes.set_up(pod, self._starter.surroundings(pod, seen.ips), local.warn)
            self._volume_failures, local.status.blocked = 0, None
        except ConfigError as error:
            log.info("pod is not ready to start", pod=meta.key(pod), error=error)
            local.status.update(seen)
            return RETRY_MIN_S
        except VolumeError as error:
            if error.rejection:
                return await self._reject(seen, error)
            if not error.stale:
                return self._volume_failed(seen, error)
            self._volume_complaint(error)
        context.probes.sync(pod, seen)
        resize_s = await local.resizer.carry_out(local.reporter.pod, seen)
        todo = compute_actions(pod, seen, self._health(seen))
        retry_s = await self._carry_out(todo, seen, log_directory)
        if todo.create_sandbox and has_own_users(pod):
            context.metrics.user_namespace_starts += 1
            context.metrics.user_namespace_errors += retry_s is not None
        seen = await local.observer.look()
        context.probes.sync(pod, seen)
        await self._prune(seen)
        await self._give_devices_back(seen)
        local.status.update(seen)
        if local.is_over:
            return 0.0
        again = compute_actions(pod, seen, self._health(seen))
        if retry_s is None and resize_s is None and (_asks(again) or local.resizer.is_over(local.reporter.pod, seen)):
            return 0.0
        delays = [IDLE_S, context.volumes.refresh_s(pod), retry_s, resize_s]
        return min(delay for delay in delays if delay is not None)

    async def _reject(self, seen: PodState, error: VolumeError) -> float:
        self._local.warn(error.rejection, error.message)
        self._context.metrics.rejected(error.rejection)
        failure = Failure(error.rejection, f"Pod was rejected: {error.message}")
        await self._terminator.fail(seen, failure, self._local.grace_s)
        return 0.0

    async def _give_devices_back(self, seen: PodState) -> None:
        """Unprepare a finished pod's claims before its terminal status frees the devices. May raise ClaimError."""
        local = self._local
        if self._context.claims.holds(local.uid):
            todo = compute_actions(local.pod, seen, self._health(seen))
            if todo.kill_pod and not todo.create_sandbox and not seen.running():
                await self._terminator.stop_all(seen, local.grace_s)
                await self._context.claims.unprepare(local.uid)

    def _volume_failed(self, seen: PodState, error: VolumeError) -> float:
        message = self._volume_complaint(error)
        if message:
            self._local.status.blocked = ("FailedMount", message)
        self._local.status.update(seen)
        if error.final:
            return backoff.MAX_S
        return min(RETRY_MAX_S, RETRY_MIN_S * 2.0 ** min(self._volume_failures - 1, 8))

    def _volume_complaint(self, error: VolumeError) -> str:
        """Record an event for a volume error and return its message, or "" if the error may still be transient."""
        self._volume_failures += 1
        if error.quiet and self._volume_failures <= QUIET_RETRIES:
            return ""
        message = error.told()
        self._local.warn(error.reason, message)
        log.info("volume is not ready", pod=meta.key(self._local.pod), volume=error.volume, error=error.message)
        return message

    def _health(self, seen: PodState) -> ContainerHealth:
        local = self._local
        health = self._context.probes.health(local.uid)
        resized = local.resizer.must_restart(local.reporter.pod, seen)
        return replace(health, resized=resized) if resized else health

    async def _carry_out(self, todo: PodActions, seen: PodState, log_directory: str) -> float | None:
        """Carry out the actions.

        Return the seconds until a backoff or retry is due, or None if nothing is waiting.
        """
        local = self._local
        if todo.reset:
            return await self._begin_anew(todo.reset, seen)
        if todo.kill_pod:
            if todo.create_sandbox and seen.sandbox is not None:
                wait_s = self._sandboxes.wait_s("", self._sandbox_at, self._context.host.clock.now())
                if wait_s > 0:
                    return wait_s
                message = "Pod sandbox changed, it will be killed and re-created."
                self._context.recorder.event(local.pod, "Normal", "SandboxChanged", message)
            if seen.sandboxes:
                await self._terminator.stop_all(seen, local.grace_s)
                seen = await local.observer.look()
            if not todo.create_sandbox:
                return None
        for kill in todo.kill:
            await self._kill(kill, seen)
        if todo.kill:
            seen = await local.observer.look()
        config = await self._sandbox_config(todo, seen, log_directory)
        if config is None:
            return RETRY_MAX_S
        if todo.create_sandbox:
            if not await self._create_sandbox(config):
                self._sandbox_failures += 1
                return min(RETRY_MAX_S, RETRY_MIN_S * 2.0 ** min(self._sandbox_failures, 8))
            self._sandbox_failures = 0
            self._sandbox_at = self._context.host.clock.now()
            if todo.sandbox_attempt:
                self._sandboxes.failed("", self._sandbox_at)
            seen = await local.observer.look()
            local.status.update(seen)
        sandbox = seen.ready_sandbox
        if sandbox is None:
            return RETRY_MIN_S
        delays: list[float] = []
        for container in (*todo.ephemeral, *todo.init, *todo.start):
            delay_s = await self._start(container, sandbox.id, config, seen)
            if delay_s is not None:
                delays.append(delay_s)
        return min(delays) if delays else None

    async def _begin_anew(self, containers: Sequence[ContainerStatus], seen: PodState) -> float | None:
        """Remove all containers for RestartAllContainers, after the crash backoff of the last one, which triggered
        it.
        """
        local, status = self._local, self._local.status
        source, now = containers[-1], self._context.host.clock.now()
        wait_s = self._crashes.wait_s(source.name, source.finished_at, now)
        if wait_s > 0:
            self._crash_loop(find_container(local.pod, source.name) or {}, self._crashes.delay_s(source.name))
            return wait_s
        self._crashes.failed(source.name, now)
        log.info("restarting all containers", pod=meta.key(local.pod), container=source.name, code=source.exit_code)
        status.update(seen, restarting=True)
        running = [item for item in containers if item in seen.running()]
        await local.stopper.stop_each(local.pod, running, seen.ips)
        seen = await local.observer.look()
        status.update(seen, restarting=True)
        status.removed = ends_as_told(local.reporter.local)
        for container in containers:
            # Keep this attempt's log for `logs --previous`, and delete the one before.
            await self._remove(container, container.attempt - 1)
        status.waiting.clear()
        self._started.clear()
        status.update(await local.observer.look())
        return None

    async def _remove(self, container: ContainerStatus, log_attempt: int) -> None:
        """Remove a dead container and the log of the given attempt."""
        local = self._local
        await self._context.runtime.remove_container(container.id)
        self._context.files.forget_attempt(local.pod, container.name, log_attempt)
        local.status.forget(container.id)
        local.stopper.forget(container.id)

    async def _sandbox_config(self, todo: PodActions, seen: PodState, log_directory: str) -> SandboxConfig | None:
        attempt = todo.sandbox_attempt if todo.create_sandbox or seen.sandbox is None else seen.sandbox.attempt
        try:
            return await self._starter.sandbox_config(self._local.pod, attempt, log_directory)
        except (ConfigError, ApiError) as error:
            self._local.warn("FailedCreatePodSandBox", f"Failed to create pod sandbox: {error}")
            return None

    async def _create_sandbox(self, config: SandboxConfig) -> bool:
        key = meta.key(self._local.pod)
        try:
            await self._context.claims.prepare(self._local.reporter.pod)
        except ClaimError as error:
            self._local.warn("FailedPrepareDynamicResources", f"Failed to prepare dynamic resources: {error}")
            log.warning("cannot prepare dynamic resources", pod=key, error=error)
            return False
        try:
            async with self._context.sandbox_slots:
                sandbox_id = await self._context.runtime.run_sandbox(config)
        except RuntimeFailure as failure:
            self._local.warn("FailedCreatePodSandBox", f"Failed to create pod sandbox: {failure.message}")
            log.warning("cannot create pod sandbox", pod=key, error=failure.message)
            return False
        log.info("sandbox created", pod=key, id=sandbox_id[:12], attempt=config.attempt)
        return True

    async def _kill(self, kill: Kill, seen: PodState) -> None:
        local, grace_s = self._local, self._local.grace_s
        container = find_container(local.pod, kill.container.name)
        failures = self._context.probes.failures(local.uid)
        if container is not None and kill.container.id in failures:
            probe = container.get(f"{failures[kill.container.id]}Probe") or {}
            grace_s = int(probe.get("terminationGracePeriodSeconds") or grace_s)
        await local.stopper.stop(local.pod, kill.container, grace_s, seen.ips, kill.message)
        if kill.container.id in local.resizer.must_restart(local.reporter.pod, seen):
            self._crashes.forget(kill.container.name)

    async def _start(
        self, container: JsonObject, sandbox_id: str, config: SandboxConfig, seen: PodState
    ) -> float | None:
        """Start a container unless it is in backoff. Return the seconds to wait, or None if it started."""
        local, name = self._local, container["name"]
        now = self._context.host.clock.now()
        latest = seen.latest(name)
        ended_at = latest.finished_at if latest and latest.state is State.EXITED else self._started.get(name)
        if ended_at is not None:
            wait_s = self._crashes.wait_s(name, ended_at, now)
            if wait_s > 0:
                self._crash_loop(container, self._crashes.delay_s(name))
                return wait_s
            self._crashes.failed(name, now)
        try:
            container_id = await self._starter.start(local.reporter.local, container, sandbox_id, config, seen)
        except StartError as error:
            local.status.waiting[name] = Waiting(error.reason, error.message)
            log.info("container is waiting", pod=meta.key(local.pod), container=name, reason=error.reason)
            return error.retry_s
        self._started[name] = now
        local.status.waiting.pop(name, None)
        log.info("container started", pod=meta.key(local.pod), container=name, id=container_id[:12])
        return None

    def _crash_loop(self, container: JsonObject, delay_s: float) -> None:
        name, pod, waiting = container["name"], self._local.pod, self._local.status.waiting
        shown = f"{meta.name(pod)}_{meta.namespace(pod)}({self._local.uid})"
        message = f"back-off {backoff.text(delay_s)} restarting failed container={name} pod={shown}"
        before = waiting.get(name)
        waiting[name] = Waiting("CrashLoopBackOff", message)
        if before is None or before.reason != "CrashLoopBackOff":
            event = f"Back-off restarting failed container {name} in pod {shown}"
            self._context.recorder.event(pod, "Warning", "BackOff", event, field_path=field_path(pod, container))

    async def _prune(self, seen: PodState) -> None:
        """Remove dead containers beyond those kept for their logs, and sandboxes that hold nothing."""
        names = dict.fromkeys(item.name for item in seen.containers)
        kept: dict[str, None] = {}
        for name in names:
            dead = [item for item in seen.history(name) if item.state is State.EXITED]
            latest = seen.latest(name)
            allowance = self._context.settings.dead_containers_kept + (1 if dead and latest is dead[0] else 0)
            for item in dead[allowance:]:
                await self._remove(item, item.attempt)
            kept.update((item.id, None) for item in seen.history(name) if item not in dead[allowance:])
        holding = {seen.sandbox_of.get(container_id) for container_id in kept}
        for sandbox in seen.sandboxes[1:]:
            if not sandbox.ready and sandbox.id not in holding:
                await self._context.runtime.remove_sandbox(sandbox.id)


def _asks(todo: PodActions) -> bool:
    return bool(
        todo.reset or todo.kill_pod or todo.create_sandbox or todo.kill or todo.init or todo.start or todo.ephemeral
    )
