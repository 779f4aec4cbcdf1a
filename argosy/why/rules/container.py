"""Explains why a container is not running or not ready, from its exit status, its probes and its log."""

from __future__ import annotations

import re
import signal
from typing import Final

from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, FindingReason
from argosy.why.rules import start_errors
from argosy.why.rules.any_kind import warnings
from argosy.why.rules.phrases import format_object_name, kubectl_command, pluralize, suggest_spec_change
from argosy.why.snapshot import Snapshot, last_event_timestamp, to_unix_seconds

SHOWN_LOG_LINES: Final = 8
STABLE_UPTIME_S: Final = 60.0
"""A container that restarted several times counts as crashing until it has run for this long."""
_EXIT_CODES: Final = {
    0: "success",
    1: "general error",
    2: "often caused by invalid arguments",
    126: "the command is not executable",
    127: "command not found",
    134: "aborted, SIGABRT",
    137: "killed, SIGKILL",
    139: "segmentation fault, SIGSEGV",
    143: "terminated, SIGTERM",
}
_SIGNALS: Final = {128 + each.value: each.name for each in signal.Signals if each.value < 32}
_RUNTIME_PREAMBLE: Final = re.compile(r"^.*(?:OCI runtime \w+ failed|unable to start container process): ")
_NO_LOG: Final = "its log is empty"
_NOT_STARTED: Final = ("StartError", "ContainerCannotRun")


def describe_exit(termination: JsonObject) -> str:
    """Describe a container's exit, such as `exit code 127 (command not found)`."""
    code = termination.get("exitCode", 0)
    meaning = "OOMKilled" if termination.get("reason") == "OOMKilled" else _EXIT_CODES.get(code) or _SIGNALS.get(code)
    return f"exit code {code} ({meaning})" if meaning else f"exit code {code}"


def get_container_state(status: JsonObject, name: str, field: str = "state") -> JsonObject | None:
    """Return the `waiting`, `running` or `terminated` entry (`name`) of a container's status, or None.

    `field` is `state` or `lastState`.
    """
    found: JsonObject | None = (status.get(field) or {}).get(name)
    return found


def problem_termination(status: JsonObject, now: float) -> JsonObject | None:
    """Return a container's last `terminated` state if that exit is why it is unhealthy now, or else None.

    A container in a crash loop may be terminated, waiting or briefly running.
    """
    termination = get_container_state(status, "terminated")
    before = get_container_state(status, "terminated", "lastState")
    if termination is not None or before is None:
        return termination
    running = get_container_state(status, "running")
    if running is None:
        reason = (get_container_state(status, "waiting") or {}).get("reason")
        return before if reason in ("CrashLoopBackOff", "RunContainerError") else None
    is_young = now - to_unix_seconds(running.get("startedAt")) < STABLE_UPTIME_S
    return before if is_young and (not status.get("ready") or status.get("restartCount", 0) > 1) else None


class ContainerDiagnoser:
    """Diagnoses one container of a pod from its spec and status."""

    def __init__(
        self, snapshot: Snapshot, pod: JsonObject, spec: JsonObject, status: JsonObject, is_init: bool
    ) -> None:
        self.snapshot, self.pod, self.spec, self.status = snapshot, pod, spec, status
        self.name = str(spec.get("name", ""))
        self.display_name = f"{'init ' if is_init else ''}container {self.name}"
        self.runs_once = is_init and spec.get("restartPolicy") != "Always"
        self.waiting = get_container_state(status, "waiting") or {}

    def describe_state(self) -> str:
        """Describe the container's state in one line, in kubectl's terms."""
        restarts = self.status.get("restartCount", 0)
        if (termination := get_container_state(self.status, "terminated")) is not None:
            state = f"terminated ({termination.get('reason') or 'no reason given'})"
        elif get_container_state(self.status, "running") is not None:
            state = "running" if self.status.get("ready") else "running, not ready"
        else:
            state = f"waiting ({self.waiting.get('reason') or 'no reason given'})"
        return f"{state}, {pluralize(restarts, 'restart')}" if restarts else state

    def build_finding(
        self, reason: FindingReason, cause: str, evidence: list[str], next_step: tuple[str, str]
    ) -> Finding:
        """Return a Finding about this container. `next_step` is the (advice, command) pair to suggest to the user."""
        return Finding(
            reason, format_object_name(self.pod), f"{self.display_name} {cause}", tuple(evidence), *next_step
        )

    def has_succeeded(self) -> bool:
        """Whether the container has exited with code 0 and is not meant to keep running."""
        termination = get_container_state(self.status, "terminated")
        may_end = self.runs_once or meta.spec(self.pod).get("restartPolicy", "Always") != "Always"
        return may_end and termination is not None and termination.get("exitCode", 0) == 0

    def explain_termination(self, termination: JsonObject) -> Finding:
        """Explain why the container terminated. `termination` is the result of `problem_termination`."""
        snapshot, pod = self.snapshot, self.pod
        state = f"state: {self.describe_state()}"
        message = str(termination.get("message") or "")
        if termination.get("reason") in _NOT_STARTED:
            runtime_error = _RUNTIME_PREAMBLE.sub("", message).removesuffix(": unknown")
            cause, detail, advice = start_errors.explain_start_error(snapshot, pod, self.spec, runtime_error)
            next_step = suggest_spec_change(snapshot, pod, advice)
            return self.build_finding(FindingReason.CANNOT_START, cause, [detail, runtime_error, state], next_step)
        if termination.get("reason") == "OOMKilled":
            return self._out_of_memory([f"it terminated with {describe_exit(termination)}", state, *self._logs()])
        if killed := self._explain_kill(termination):
            return killed
        evidence = [state, f"termination message: {message}" if message else "", *self._logs()]
        if termination.get("exitCode", 0) == 0:
            cause = "exits with code 0, but is expected to keep running"
            next_step = suggest_spec_change(snapshot, pod, "give it a long-running command, or use a Job")
            return self.build_finding(FindingReason.CRASH, cause, evidence, next_step)
        verb = "failed" if meta.spec(pod).get("restartPolicy") == "Never" else "crashes"
        next_step = self._read_log() or suggest_spec_change(
            snapshot, pod, "check its command, arguments and environment variables"
        )
        return self.build_finding(
            FindingReason.CRASH, f"{verb} with {describe_exit(termination)}", evidence, next_step
        )

    def explain_not_ready(self) -> Finding:
        """Explain why a running container is not ready."""
        since = self.snapshot.format_age((get_container_state(self.status, "running") or {}).get("startedAt"))
        follow = "follow its log", kubectl_command(self.snapshot, "logs", self.pod, "-c", self.name, "--follow")
        if self.runs_once:
            evidence = [
                f"it has been running for {since}, and the other containers are waiting for it",
                *self._logs(),
            ]
            return self.build_finding(FindingReason.IN_PROGRESS, "has not finished", evidence, follow)
        probe = "startup" if self.spec.get("startupProbe") and not self.status.get("started") else "readiness"
        if self._failure(probe):
            return self._probe(probe, f"is running, but its {probe} probe fails")
        evidence = [f"it has been running for {since}", self._probe_text(probe), *self._logs()]
        cause = f"is running, but has not passed its {probe} probe yet"
        return self.build_finding(FindingReason.IN_PROGRESS, cause, evidence, follow)

    def find_unknown_sub_paths(self) -> list[Finding]:
        """Return a finding for each subPath that names no key of its ConfigMap. Not everyone may read Secrets."""
        mounts = self.spec.get("volumeMounts") or ()
        return [
            self.build_finding(
                FindingReason.MISSING, cause, [evidence], suggest_spec_change(self.snapshot, self.pod, advice)
            )
            for cause, evidence, advice in start_errors.find_unknown_sub_paths(
                self.snapshot, self.pod, mounts, ("ConfigMap",)
            )
        ]

    def find_hidden_problems(self) -> list[Finding]:
        """Return the problems that do not show in the status of a running container."""
        running = get_container_state(self.status, "running")
        if running is None:
            return []
        found = self.find_unknown_sub_paths()
        if not self.spec.get("livenessProbe") or not self.snapshot.has_warning(self.pod):
            return found
        for event in reversed(self._events("Unhealthy")):
            message = str(event.get("message"))
            is_of_this_run = to_unix_seconds(last_event_timestamp(event)) >= to_unix_seconds(running.get("startedAt"))
            if is_of_this_run and "Liveness probe errored" in message and warnings.is_recent(self.snapshot, event):
                cause = "has a liveness probe that cannot run, so it is never restarted if it hangs"
                next_step = suggest_spec_change(self.snapshot, self.pod, "fix its livenessProbe")
                evidence = [self._probe_text("liveness"), message]
                return [*found, self.build_finding(FindingReason.PROBE, cause, evidence, next_step)]
        return found

    def _out_of_memory(self, evidence: list[str]) -> Finding:
        limit = ((self.spec.get("resources") or {}).get("limits") or {}).get("memory")
        if not limit:
            next_step = suggest_spec_change(self.snapshot, self.pod, "request the memory that it needs")
            cause = "was killed because its pod or its node ran out of memory"
            return self.build_finding(FindingReason.OUT_OF_MEMORY, cause, evidence, next_step)
        more = f"--limits=memory={quantity.add(limit, limit)}"
        next_step = suggest_spec_change(
            self.snapshot, self.pod, "raise the memory limit", "set resources", "-c", self.name, more
        )
        cause = f"was killed for using more memory than its limit of {limit}"
        return self.build_finding(FindingReason.OUT_OF_MEMORY, cause, evidence, next_step)

    def _events(self, reason: str) -> list[JsonObject]:
        return [
            event
            for event in self.snapshot.events_for(self.pod, reason)
            if str(event["involvedObject"].get("fieldPath", "")).endswith(f"{{{self.name}}}")
        ]

    def _explain_kill(self, termination: JsonObject) -> Finding | None:
        """Return a finding if the kubelet killed the container because a probe or its postStart hook failed."""
        by_signal = termination.get("exitCode") in (137, 143)
        is_final = meta.spec(self.pod).get("restartPolicy") == "Never"
        for probe in ("liveness", "startup"):
            # If the container will not restart, its Killing event does not name the probe.
            if is_final and by_signal and self._failure(probe):
                return self._probe(probe, f"was killed because its {probe} probe failed")
            if self._was_killed_by(probe, termination):
                return self._probe(probe, f"keeps restarting because its {probe} probe fails")
        started_s = to_unix_seconds(termination.get("startedAt"))
        for event in self._events("FailedPostStartHook"):
            if by_signal and to_unix_seconds(last_event_timestamp(event)) >= started_s - warnings.RECENT_S:
                evidence = [f"state: {self.describe_state()}", *self._logs()]
                next_step = suggest_spec_change(self.snapshot, self.pod, "fix its postStart hook")
                cause = "was killed because its postStart hook failed"
                return self.build_finding(FindingReason.CRASH, cause, evidence, next_step)
        return None

    def _was_killed_by(self, probe: str, termination: JsonObject) -> bool:
        # Repeated events are written late or not at all, so an older event suffices for a run killed by a signal.
        by_signal = termination.get("exitCode") in (137, 143)
        return bool(self.spec.get(f"{probe}Probe")) and any(
            f"failed {probe} probe" in str(event.get("message"))
            and (
                by_signal
                or to_unix_seconds(last_event_timestamp(event)) >= to_unix_seconds(termination.get("startedAt"))
            )
            for event in self._events("Killing")
        )

    def _failure(self, probe: str) -> str:
        messages = [str(event.get("message") or "") for event in self._events("Unhealthy")]
        return next((each for each in reversed(messages) if each.lower().startswith(probe)), "")

    def _probe(self, probe: str, cause: str) -> Finding:
        evidence = [self._probe_text(probe), self._failure(probe), f"state: {self.describe_state()}", *self._logs()]
        next_step = suggest_spec_change(
            self.snapshot, self.pod, f"fix the application, or its {probe}Probe if the probe is wrong"
        )
        return self.build_finding(FindingReason.PROBE, cause, evidence, next_step)

    def _probe_text(self, probe: str) -> str:
        spec = self.spec.get(f"{probe}Probe") or {}
        if http := spec.get("httpGet"):
            return f"the probe requests {http.get('path', '/')} on port {http.get('port')}"
        if socket := spec.get("tcpSocket") or spec.get("grpc"):
            return f"the probe connects to port {socket.get('port')}"
        # Arguments may hold a password.
        command = (spec.get("exec") or {}).get("command")
        return f"the probe runs {command[0]}" if command else ""

    def _read_log(self) -> tuple[str, str] | None:
        """Return (advice, kubectl command) for reading the terminated container's log, or None if the log is
        empty.
        """
        if self._logs() == [_NO_LOG]:
            return None
        flags = ["--previous"] if get_container_state(self.status, "terminated") is None else []
        return "read its full log", kubectl_command(self.snapshot, "logs", self.pod, "-c", self.name, *flags)

    def _logs(self) -> list[str]:
        """Return the log tails of the current and previous runs, or just one if they are identical."""
        has_run_before = get_container_state(self.status, "terminated", "lastState") is not None
        now = self.snapshot.log_tail(self.pod, self.name)
        before = self.snapshot.log_tail(self.pod, self.name, previous=True) if has_run_before else None
        lines: list[str] = []
        if before and before != now:
            lines += ["log of the previous run:", *(f"| {line}" for line in before[-SHOWN_LOG_LINES:])]
        if now:
            lines += ["log:", *(f"| {line}" for line in now[-SHOWN_LOG_LINES:])]
        return lines if lines or now is None else [_NO_LOG]


def build_container_diagnosers(snapshot: Snapshot, pod: JsonObject) -> list[ContainerDiagnoser]:
    """Return a diagnoser for each of a pod's containers, in start order."""
    found = []
    for specs, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        by_name = {each.get("name"): each for each in meta.status(pod).get(statuses) or ()}
        for spec in meta.spec(pod).get(specs) or ():
            found.append(
                ContainerDiagnoser(snapshot, pod, spec, by_name.get(spec.get("name"), {}), specs != "containers")
            )
    return found
