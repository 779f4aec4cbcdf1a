"""Explains why a container is not running or not ready, from its exit status, its probes and its log."""

from __future__ import annotations

import re
import signal
from typing import Final

from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject
from argosy.why.explanation import Finding, Reason
from argosy.why.rules.phrases import about, change, count, subject
from argosy.why.snapshot import Snapshot, event_time, seconds

LOG_LINES: Final = 8
SETTLED_S: Final = 60.0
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
_NO_CAPABILITY: Final = ("capset: ", "unable to apply caps")
"""The errors that crun and runc report for an unavailable capability."""
_RUNTIME_PREAMBLE: Final = re.compile(r"^.*(?:OCI runtime \w+ failed|unable to start container process): ")
_NO_LOG: Final = "its log is empty"
_NOT_STARTED: Final = ("StartError", "ContainerCannotRun")


def exit_text(ended: JsonObject) -> str:
    """Describe a container's exit, such as `exit code 127 (command not found)`."""
    code = ended.get("exitCode", 0)
    meaning = "OOMKilled" if ended.get("reason") == "OOMKilled" else _EXIT_CODES.get(code) or _SIGNALS.get(code)
    return f"exit code {code} ({meaning})" if meaning else f"exit code {code}"


def state_of(status: JsonObject, name: str, field: str = "state") -> JsonObject | None:
    found: JsonObject | None = (status.get(field) or {}).get(name)
    return found


def bad_end(status: JsonObject, now: float) -> JsonObject | None:
    """Return the container's last `terminated` state if that termination is its current problem, or else None. A
    container in a crash loop may be terminated, waiting or briefly running.
    """
    ended, running = state_of(status, "terminated"), state_of(status, "running")
    before = state_of(status, "terminated", "lastState")
    if ended is not None:
        return ended
    if running is None:
        reason = (state_of(status, "waiting") or {}).get("reason")
        return before if reason in ("CrashLoopBackOff", "RunContainerError") else None
    is_young = now - seconds(running.get("startedAt")) < SETTLED_S
    return before if is_young and (not status.get("ready") or status.get("restartCount", 0) > 1) else None


class Container:
    """Diagnoses one container of a pod from its spec and status."""

    def __init__(
        self, snapshot: Snapshot, pod: JsonObject, spec: JsonObject, status: JsonObject, is_init: bool
    ) -> None:
        self.snapshot, self.pod, self.spec, self.status = snapshot, pod, spec, status
        self.name = str(spec.get("name", ""))
        self.title = f"{'init ' if is_init else ''}container {self.name}"
        self.runs_once = is_init and spec.get("restartPolicy") != "Always"
        self.waiting = state_of(status, "waiting") or {}

    def state(self) -> str:
        """Describe the container's state in one line, in kubectl's terms."""
        restarts = self.status.get("restartCount", 0)
        if (ended := state_of(self.status, "terminated")) is not None:
            state = f"terminated ({ended.get('reason') or 'no reason given'})"
        elif state_of(self.status, "running") is not None:
            state = "running" if self.status.get("ready") else "running, not ready"
        else:
            state = f"waiting ({self.waiting.get('reason') or 'no reason given'})"
        return f"{state}, {count(restarts, 'restart')}" if restarts else state

    def finding(self, reason: Reason, cause: str, evidence: list[str], next_step: tuple[str, str]) -> Finding:
        return Finding(reason, subject(self.pod), f"{self.title} {cause}", tuple(evidence), *next_step)

    def has_succeeded(self) -> bool:
        ended = state_of(self.status, "terminated")
        may_end = self.runs_once or meta.spec(self.pod).get("restartPolicy", "Always") != "Always"
        return may_end and ended is not None and ended.get("exitCode", 0) == 0

    def crash(self, ended: JsonObject) -> Finding:
        """Explain why the container terminated. `ended` is the result of `bad_end`."""
        snapshot, pod = self.snapshot, self.pod
        state = f"state: {self.state()}"
        message = str(ended.get("message") or "")
        if ended.get("reason") in _NOT_STARTED:
            said = _RUNTIME_PREAMBLE.sub("", message).removesuffix(": unknown")
            advice = "fix its command, or use an image that contains the command"
            if any(words in message for words in _NO_CAPABILITY):
                advice = (
                    "the node's host lacks a capability that the container adds: remove the capability, or "
                    "make the container privileged"
                )
            next_step = change(snapshot, pod, advice)
            return self.finding(Reason.CANNOT_START, "cannot be started", [said, state], next_step)
        if ended.get("reason") == "OOMKilled":
            return self._out_of_memory([f"it terminated with {exit_text(ended)}", state, *self._logs()])
        for probe in ("liveness", "startup"):
            if self._was_killed_by(probe, ended):
                return self._probe(probe, f"keeps restarting because its {probe} probe fails")
        evidence = [state, f"termination message: {message}" if message else "", *self._logs()]
        if ended.get("exitCode", 0) == 0:
            cause = "exits with code 0, but is expected to keep running"
            next_step = change(snapshot, pod, "give it a long-running command, or use a Job")
            return self.finding(Reason.CRASH, cause, evidence, next_step)
        verb = "failed" if meta.spec(pod).get("restartPolicy") == "Never" else "crashes"
        next_step = self._read_log() or change(
            snapshot, pod, "check its command, arguments and environment variables"
        )
        return self.finding(Reason.CRASH, f"{verb} with {exit_text(ended)}", evidence, next_step)

    def unready(self) -> Finding:
        """Explain why a running container is not ready."""
        since = self.snapshot.age((state_of(self.status, "running") or {}).get("startedAt"))
        follow = "follow its log", about(self.snapshot, "logs", self.pod, "-c", self.name, "--follow")
        if self.runs_once:
            evidence = [
                f"it has been running for {since}, and the other containers are waiting for it",
                *self._logs(),
            ]
            return self.finding(Reason.IN_PROGRESS, "has not finished", evidence, follow)
        probe = "startup" if self.spec.get("startupProbe") and not self.status.get("started") else "readiness"
        if self._failure(probe):
            return self._probe(probe, f"is running, but its {probe} probe fails")
        evidence = [f"it has been running for {since}", self._probe_text(probe), *self._logs()]
        cause = f"is running, but has not passed its {probe} probe yet"
        return self.finding(Reason.IN_PROGRESS, cause, evidence, follow)

    def _out_of_memory(self, evidence: list[str]) -> Finding:
        limit = ((self.spec.get("resources") or {}).get("limits") or {}).get("memory")
        if not limit:
            next_step = change(self.snapshot, self.pod, "request the memory that it needs")
            cause = "was killed because its pod or its node ran out of memory"
            return self.finding(Reason.OUT_OF_MEMORY, cause, evidence, next_step)
        more = f"--limits=memory={quantity.add(limit, limit)}"
        next_step = change(self.snapshot, self.pod, "raise the memory limit", "set resources", "-c", self.name, more)
        cause = f"was killed for using more memory than its limit of {limit}"
        return self.finding(Reason.OUT_OF_MEMORY, cause, evidence, next_step)

    def _events(self, reason: str) -> list[JsonObject]:
        return [
            event
            for event in self.snapshot.events(self.pod, reason)
            if str(event["involvedObject"].get("fieldPath", "")).endswith(f"{{{self.name}}}")
        ]

    def _was_killed_by(self, probe: str, ended: JsonObject) -> bool:
        # Repeated events are written late or not at all, so an older event suffices for a run killed by a signal.
        by_signal = ended.get("exitCode") in (137, 143)
        return bool(self.spec.get(f"{probe}Probe")) and any(
            f"failed {probe} probe" in str(event.get("message"))
            and (by_signal or seconds(event_time(event)) >= seconds(ended.get("startedAt")))
            for event in self._events("Killing")
        )

    def _failure(self, probe: str) -> str:
        messages = [str(event.get("message") or "") for event in self._events("Unhealthy")]
        return next((each for each in reversed(messages) if each.lower().startswith(probe)), "")

    def _probe(self, probe: str, cause: str) -> Finding:
        evidence = [self._probe_text(probe), self._failure(probe), f"state: {self.state()}", *self._logs()]
        next_step = change(self.snapshot, self.pod, f"fix the application, or its {probe}Probe if the probe is wrong")
        return self.finding(Reason.PROBE, cause, evidence, next_step)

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
        """Return the advice and command to read the terminated run's log, or None if that is known to be empty."""
        if self._logs() == [_NO_LOG]:
            return None
        flags = ["--previous"] if state_of(self.status, "terminated") is None else []
        return "read its full log", about(self.snapshot, "logs", self.pod, "-c", self.name, *flags)

    def _logs(self) -> list[str]:
        """Return the log tails of the current and previous runs, or just one if they are identical."""
        has_run_before = state_of(self.status, "terminated", "lastState") is not None
        now = self.snapshot.log(self.pod, self.name)
        before = self.snapshot.log(self.pod, self.name, previous=True) if has_run_before else None
        lines: list[str] = []
        if before and before != now:
            lines += ["log of the previous run:", *(f"| {line}" for line in before[-LOG_LINES:])]
        if now:
            lines += ["log:", *(f"| {line}" for line in now[-LOG_LINES:])]
        return lines if lines or now is None else [_NO_LOG]


def containers_of(snapshot: Snapshot, pod: JsonObject) -> list[Container]:
    """Return a diagnoser for each of a pod's containers, in start order."""
    found = []
    for specs, statuses in (("initContainers", "initContainerStatuses"), ("containers", "containerStatuses")):
        by_name = {each.get("name"): each for each in meta.status(pod).get(statuses) or ()}
        for spec in meta.spec(pod).get(specs) or ():
            found.append(Container(snapshot, pod, spec, by_name.get(spec.get("name"), {}), specs != "containers"))
    return found
