"""Explains why a container is not running or not ready, from its exit status, its probes and its log."""

import math
import re
import signal
from dataclasses import replace
from typing import Final

from argosy._base.well_known import LIMIT_RANGER_ANNOTATION
from argosy._diagnosis.pod_facts import ContainerFacts
from argosy._diagnosis.pod_trace import has_ended
from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules import start_errors
from argosy._diagnosis.why.rules.any_kind import warnings
from argosy._diagnosis.why.rules.inference import helm_hooks, probes, secret_values, suspects
from argosy._diagnosis.why.rules.observed import failures, permissions, unusual
from argosy._diagnosis.why.rules.phrases import (
    Suspicion,
    add_suspicions,
    append_suspicions,
    format_list,
    format_object_name,
    kubectl_command,
    pluralize,
    suggest_recreate,
    suggest_spec_change,
)
from argosy._diagnosis.why.rules.progress.step import Step, explain_step
from argosy._diagnosis.why.snapshot import Snapshot, last_event_timestamp, to_unix_seconds
from argosy._kube.objects import conditions, meta, quantity
from argosy._kube.objects.sandbox_addresses import read_addresses
from argosy._kube.objects.types import JsonObject

SHOWN_LOG_LINES: Final = 8
MIN_MEMORY_BYTES: Final = 64 << 10
STABLE_UPTIME_S: Final = 60.0
"""A container that restarted several times counts as crashing until it has run for this long."""
EXIT_DELAY_S: Final = 8.0
"""How long a program may take to exit after the failure that ends it."""
RETRY_PERIOD_S: Final = 45.0
"""A program that waits for a dependency tries again within this time."""
_STALLED: Final = re.compile(r"statuscode: 5|deadline exceeded|timed out|connect: connection refused")
"""The kubelet's words for a probe of a server that cannot do its work, or has not begun it."""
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
_NO_LOG: Final = "its log is empty"
_LOST: Final = ("Unknown", "ContainerStatusUnknown")
"""The reasons that come with a made-up exit code."""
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


def problem_termination(snapshot: Snapshot, pod: JsonObject, status: JsonObject) -> JsonObject | None:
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
    is_young = snapshot.now - to_unix_seconds(running.get("startedAt")) < STABLE_UPTIME_S
    if not is_young or (status.get("ready") and status.get("restartCount", 0) <= 1):
        return None
    # A container that ended before its node came back has probably ended with the node.
    node = snapshot.get("Node", "", meta.spec(pod).get("nodeName", "")) or {}
    back_s = to_unix_seconds((conditions.get(node, "Ready") or {}).get("lastTransitionTime"))
    is_earlier = conditions.is_true(node, "Ready") and 0 < to_unix_seconds(before.get("finishedAt")) <= back_s
    return None if is_earlier else before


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
        self.is_sidecar = is_init and not self.runs_once
        # The status has the limit that applies, which differs from the spec's during a resize.
        self.memory_limit = ((status.get("resources") or spec.get("resources") or {}).get("limits") or {}).get(
            "memory"
        )

    @property
    def facts(self) -> ContainerFacts:
        """What the container's kubelet has found out about it. Reading this requests them."""
        return self.snapshot.facts_of(self.pod).of_container(self.name)

    def hook(self, name: str) -> JsonObject:
        """Return the container's `postStart` or `preStop` handler, which is empty if it has none."""
        return (self.spec.get("lifecycle") or {}).get(name) or {}

    def suggest_change(self, advice: str) -> tuple[str, str]:
        """Return the (advice, command) for changing the pod's spec."""
        return suggest_spec_change(self.snapshot, self.pod, advice)

    def find_impossible_limit(self) -> Finding | None:
        """Return a finding if no program fits into the memory limit. That makes mounts and sandboxes fail too."""
        limit = ((self.spec.get("resources") or {}).get("limits") or {}).get("memory")
        if not limit or not 0 < (size := quantity.parse_value(limit)) < MIN_MEMORY_BYTES:
            return None
        cause = f"has a memory limit of {limit}, which is only {pluralize(size, 'byte')}"
        evidence = ["the suffix m means millibytes, and a number without a suffix means bytes"]
        next_step = self.suggest_change("write its memory limit and request with the suffix Mi")
        return self.build_finding(FindingReason.CANNOT_START, cause, evidence, next_step)

    def count_killed_children(self) -> int:
        """Return how many processes the OOM killer has killed in the running container, which outlived them."""
        if not self.memory_limit or get_container_state(self.status, "running") is None:
            return 0
        container_id = self.status.get("containerID")
        return self.snapshot.count_oom_kills(self.pod, self.name, container_id) if container_id else 0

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
        if not may_end or termination is None or termination.get("exitCode", 0):
            return False
        # An OOM kill fails an init container whatever its exit code.
        is_failed = self.runs_once and meta.status(self.pod).get("phase") == "Failed"
        return not (is_failed and termination.get("reason") == "OOMKilled")

    def explain_termination(self, termination: JsonObject) -> Finding:
        """Explain why the container terminated. `termination` is the result of `problem_termination`."""
        snapshot, pod = self.snapshot, self.pod
        state = f"state: {self.describe_state()}"
        message = str(termination.get("message") or "")
        if termination.get("reason") in _NOT_STARTED:
            runtime_error = start_errors.read_runtime_error(message) or message
            error = start_errors.explain_start_error(snapshot, pod, self.spec, runtime_error)
            next_step, evidence = self.suggest_change(error.advice), [error.evidence, runtime_error, state]
            return self.build_finding(FindingReason.CANNOT_START, error.cause, evidence, next_step)
        if termination.get("reason") == "OOMKilled":
            evidence = [f"it terminated with {describe_exit(termination)}", state, *self.log_lines()]
            return self.explain_out_of_memory(evidence, is_child=termination.get("exitCode") != 137)
        if killed := self._explain_kill(termination):
            return killed
        if termination.get("reason") in _LOST:
            next_step = (
                "see the node's events",
                snapshot.kubectl_command("", "describe", f"node/{meta.spec(pod).get('nodeName')}"),
            )
            if meta.spec(pod).get("restartPolicy") == "Never" and meta.controller_of(pod) is None:
                next_step = suggest_recreate(snapshot, pod, "nothing restarts this pod, so read its log first")
            cause = "was lost: its runtime does not know how it ended"
            finding = self.build_finding(FindingReason.CRASH, cause, [state, message], next_step)
            return replace(finding, role="symptom", possible_causes=("its node or its runtime was restarted",))
        evidence = [state, f"termination message: {message}" if message else "", *self.log_lines()]
        if termination.get("exitCode", 0) == 0:
            cause = "exits with code 0, but is expected to keep running"
            next_step = suggest_spec_change(
                snapshot, pod, "give it a long-running command that stays in the foreground, or use a Job"
            )
            finding = self.build_finding(FindingReason.CRASH, cause, evidence, next_step)
            logged = suspects.find_in_log(snapshot, pod, self.spec, evidence)
            finding = add_suspicions(finding, [*self._suspect_hook(termination), *logged])
            return suspects.add_closed_stdin(finding, self.spec, termination)
        verb = "failed" if meta.spec(pod).get("restartPolicy") == "Never" else "crashes"
        next_step = (
            self._suggest_trace()
            or self._read_log()
            or self.suggest_change("check its command, arguments and environment variables")
        )
        finding = self.build_finding(
            FindingReason.CRASH, f"{verb} with {describe_exit(termination)}", evidence, next_step
        )
        finding = add_suspicions(
            replace(finding, role="symptom"), suspects.find_in_log(snapshot, pod, self.spec, evidence)
        )
        return self._explain_exec_problem(suspects.add_closed_stdin(finding, self.spec, termination))

    def _explain_exec_problem(self, crash: Finding) -> Finding:
        """Return the finding that the container's program cannot be started, or else `crash`, perhaps with a hint."""
        if (problem := self.facts.exec_problem) is None:
            return crash
        next_step = self.suggest_change(problem.advice)
        if not problem.is_certain:
            return add_suspicions(crash, [Suspicion(f"it {problem.text}", *next_step)])
        return self.build_finding(FindingReason.CANNOT_START, problem.text, list(crash.evidence), next_step)

    def _suggest_trace(self) -> tuple[str, str] | None:
        """Return the (advice, command) for tracing the container, if its kubelet reports facts and so is Argosy's."""
        # A suggested command must be harmless, and tracing a container that has ended would repeat its work.
        if not self.snapshot.facts_of(self.pod).now_s or has_ended(self.pod, self.spec, self.status):
            return None
        command = self.snapshot.why_command(meta.namespace(self.pod), format_object_name(self.pod))
        return "if its log does not say why, run it once more under a tracer", f"{command} --trace"

    def look_inside(self, finding: Finding) -> list[Finding]:
        """Return a finding about this container, with the cause that its node has observed or else plain facts."""
        if finding.role != "symptom" and finding.reason is not FindingReason.CRASH:
            return [finding]
        run = self._describe_run(has_crashed=finding.reason is FindingReason.CRASH)
        found = failures.find_cause(self.snapshot, self.pod, finding, run)
        if found[0].reason is not FindingReason.CONNECTION:
            found = permissions.find_cause(self.snapshot, self.pod, found[0], run)
        if found[0].role == "symptom":
            found = helm_hooks.find_deadlock(self.snapshot, self.pod, self.spec, found[0], run.logs)
        if found[0].role != "symptom":
            return found
        facts = unusual.list_facts(self.snapshot, self.pod, self.spec, run.since_s)
        padded = [
            *suspects.find_logged_refusal(self.snapshot, self.pod, run.logs),
            *secret_values.suspect_variables(self.snapshot, self.pod, self.spec),
        ]
        return [append_suspicions(replace(found[0], evidence=(*finding.evidence, *facts)), padded)]

    def _describe_run(self, *, has_crashed: bool) -> failures.Run:
        snapshot, ended = self.snapshot, problem_termination(self.snapshot, self.pod, self.status)
        state = ended or get_container_state(self.status, "running") or {}
        since_s, end_s = to_unix_seconds(state.get("startedAt")), to_unix_seconds(state.get("finishedAt"))
        runs = (False, True) if self.status.get("lastState") else (False,)
        logs = [snapshot.log_tail(self.pod, self.name, previous=each) or () for each in runs]
        if has_crashed:
            return failures.Run(since_s, logs, end_s - EXIT_DELAY_S, is_waiting=not any(logs))
        if self.runs_once:
            return failures.Run(since_s, logs, snapshot.now - RETRY_PERIOD_S, is_waiting=True)
        error = self._failure("liveness" if ended else "readiness") or self._failure("startup")
        if not ended:
            since_s = max(
                since_s, to_unix_seconds((conditions.get(self.pod, "Ready") or {}).get("lastTransitionTime"))
            )
        # The kubelet's own errors name the probed port, which says nothing about the pod's connections.
        is_own = "statuscode" in error or any(each in error for each in read_addresses(self.pod))
        return failures.Run(
            since_s,
            logs,
            # A server that rejects its probe's request is not waiting for anything.
            math.inf if "statuscode: 4" in error else end_s - RETRY_PERIOD_S,
            is_blocked=False,
            is_waiting=bool(_STALLED.search(error)),
            probe_output="" if is_own else error,
            starts=self.status.get("restartCount", 0) + 1 if ended else 0,
        )

    def _suspect_hook(self, termination: JsonObject) -> list[Suspicion]:
        """Return a suspicion if the postStart hook failed. It also does if the container ends first."""
        started_s = to_unix_seconds(termination.get("startedAt"))
        if not any(
            to_unix_seconds(last_event_timestamp(each)) >= started_s for each in self.events("FailedPostStartHook")
        ):
            return []
        return [Suspicion("it was stopped because its postStart hook failed", *self.suggest_change("fix the hook"))]

    def explain_not_ready(self) -> Finding:
        """Explain why a running container is not ready."""
        since_s = to_unix_seconds((get_container_state(self.status, "running") or {}).get("startedAt"))
        follow = "follow its log", kubectl_command(self.snapshot, "logs", self.pod, "-c", self.name, "--follow")
        if self.runs_once:
            facts = ["the other containers start only after that", *self.log_lines()]
            step = Step(f"{self.display_name} to exit", since_s, follow, facts, self._suspect_endless_init())
            return explain_step(self.snapshot, self.pod, step)
        probe = "startup" if self.spec.get("startupProbe") and not self.status.get("started") else "readiness"
        if self._failure(probe):
            return self.explain_probe(probe, f"is running, but its {probe} probe fails")
        spec = self.spec.get(f"{probe}Probe") or {}
        if probes.find_mistake(self.snapshot, self.pod, self.spec, spec, ""):
            return self.explain_probe(probe, f"is running, but cannot pass its {probe} probe")
        delay = (
            f"the probe's initialDelaySeconds is {spec['initialDelaySeconds']}"
            if spec.get("initialDelaySeconds")
            else ""
        )
        goal = (
            f"{self.display_name} to pass its {probe} probe" if spec else f"{self.display_name} to be reported ready"
        )
        step = Step(
            goal, since_s, follow, [probes.describe_probe(spec), delay, *self.log_lines()], self._suspect_children()
        )
        return explain_step(self.snapshot, self.pod, step)

    def _suspect_endless_init(self) -> list[Suspicion]:
        found = self._suspect_children()
        if ports := [each.get("containerPort") for each in self.spec.get("ports") or ()]:
            text = f"it is a server that never exits, as it declares port {format_list(ports)}"
            found.append(Suspicion(text, *self.suggest_change("make it a sidecar with restartPolicy: Always")))
        return found

    def _suspect_children(self) -> list[Suspicion]:
        if not (count := self.count_killed_children()):
            return []
        text = (
            f"it lost a child process: it has had {pluralize(count, 'OOM kill')} at its limit of {self.memory_limit}"
        )
        return [Suspicion(text, *self._suggest_more_memory())]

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
        for event in reversed(self.events("Unhealthy")):
            message = str(event.get("message"))
            is_of_this_run = to_unix_seconds(last_event_timestamp(event)) >= to_unix_seconds(running.get("startedAt"))
            if is_of_this_run and "Liveness probe errored" in message and warnings.is_recent(self.snapshot, event):
                cause = "has a liveness probe that cannot run, so it is never restarted if it hangs"
                next_step = suggest_spec_change(self.snapshot, self.pod, "fix its livenessProbe")
                evidence = [probes.describe_probe(self.spec["livenessProbe"]), message]
                return [*found, self.build_finding(FindingReason.PROBE, cause, evidence, next_step)]
        return found

    def explain_out_of_memory(self, evidence: list[str], *, is_child: bool = False) -> Finding:
        """Explain an OOM kill of the container, or of a process in it that `is_child` of its main one."""
        verb = "had a child process killed" if is_child else "was killed"
        if not self.memory_limit:
            advice = "request the memory that it needs"
            if pod_limit := ((meta.spec(self.pod).get("resources") or {}).get("limits") or {}).get("memory"):
                advice = f"raise its pod's memory limit of {pod_limit}"
            next_step = self.suggest_change(advice)
            cause = f"{verb} because its pod or its node ran out of memory"
            return self.build_finding(FindingReason.OUT_OF_MEMORY, cause, evidence, next_step)
        defaults = meta.annotations(self.pod).get(LIMIT_RANGER_ANNOTATION, "")
        if re.search(rf"memory limit for (?:init )?container {re.escape(self.name)}(?:;|$)", defaults):
            evidence = ["that limit is the default of a LimitRange", *evidence]
        for mount in self.spec.get("volumeMounts") or ():
            if (start_errors.find_volume(self.pod, mount).get("emptyDir") or {}).get("medium") == "Memory":
                evidence = [f"the files in volume {mount['name']} count as memory, and outlast restarts", *evidence]
        cause = f"{verb} for using more memory than its limit of {self.memory_limit}"
        return self.build_finding(FindingReason.OUT_OF_MEMORY, cause, evidence, self._suggest_more_memory())

    def _suggest_more_memory(self) -> tuple[str, str]:
        more = f"--limits=memory={quantity.add(self.memory_limit, self.memory_limit)}"
        return suggest_spec_change(
            self.snapshot, self.pod, "raise the memory limit", "set resources", "-c", self.name, more
        )

    def events(self, *reasons: str) -> list[JsonObject]:
        """Return the container's events with one of these reasons, oldest first."""
        return [
            event
            for event in self.snapshot.events_for(self.pod, *reasons)
            if str(event["involvedObject"].get("fieldPath", "")).endswith(f"{{{self.name}}}")
        ]

    def _explain_kill(self, termination: JsonObject) -> Finding | None:
        """Return a finding if the kubelet killed the container because a probe or its postStart hook failed."""
        by_signal = termination.get("exitCode") in (137, 143)
        is_final = meta.spec(self.pod).get("restartPolicy") == "Never"
        for probe in ("liveness", "startup"):
            # If the container will not restart, its Killing event does not name the probe.
            if is_final and by_signal and self._failure(probe):
                return self.explain_probe(probe, f"was killed because its {probe} probe failed")
        if killer := self.find_killing_probe(termination):
            return self.explain_probe(killer, f"keeps restarting because its {killer} probe fails")
        started_s = to_unix_seconds(termination.get("startedAt"))
        for event in self.events("FailedPostStartHook"):
            if by_signal and to_unix_seconds(last_event_timestamp(event)) >= started_s - warnings.RECENT_S:
                evidence = [f"state: {self.describe_state()}", *self.log_lines()]
                next_step = suggest_spec_change(self.snapshot, self.pod, "fix its postStart hook")
                cause = "was killed because its postStart hook failed"
                return self.build_finding(FindingReason.CRASH, cause, evidence, next_step)
        return None

    def find_killing_probe(self, termination: JsonObject) -> str:
        """Return `liveness` or `startup` if that probe's failure ended a run that was restarted, or else ""."""
        if termination.get("reason") == "OOMKilled":
            return ""
        return next((each for each in ("liveness", "startup") if self._was_killed_by(each, termination)), "")

    def _was_killed_by(self, probe: str, termination: JsonObject) -> bool:
        # Repeated events are written late or not at all, so an older event suffices for a run killed by a signal.
        by_signal = termination.get("exitCode") in (137, 143)
        return bool(self.spec.get(f"{probe}Probe")) and any(
            f"failed {probe} probe" in str(event.get("message"))
            and (
                by_signal
                or to_unix_seconds(last_event_timestamp(event)) >= to_unix_seconds(termination.get("startedAt"))
            )
            for event in self.events("Killing")
        )

    def _failure(self, probe: str) -> str:
        messages = [str(event.get("message") or "") for event in self.events("Unhealthy")]
        return next((each for each in reversed(messages) if each.lower().startswith(probe)), "")

    def explain_probe(self, probe: str, cause: str) -> Finding:
        """Return the finding about the `readiness`, `liveness` or `startup` probe. `cause` says what it does."""
        spec, failure, log = self.spec.get(f"{probe}Probe") or {}, self._failure(probe), self.log_lines()
        response = probes.describe_response(self.facts, probe)
        evidence = [probes.describe_probe(spec), failure, response, f"state: {self.describe_state()}", *log]
        mistake = probes.find_mistake(self.snapshot, self.pod, self.spec, spec, failure)
        if mistake := mistake or probes.find_unstartable(self.snapshot, self.pod, self.spec, probe, failure):
            why, advice = mistake
            return self.build_finding(FindingReason.PROBE, f"{cause}: {why}", evidence, self.suggest_change(advice))
        advice = f"fix the application, or its {probe}Probe if the probe is wrong"
        next_step = ("statuscode: 404" not in failure and self._suggest_trace()) or self.suggest_change(advice)
        suspicions = self._suspect_children()
        for text, advice in probes.suspect_port(self.snapshot, self.pod, self.spec, spec, failure):
            suspicions.append(Suspicion(text, *self.suggest_change(advice)))
        suspicions += suspects.find_in_log(self.snapshot, self.pod, self.spec, log)
        for text, advice in probes.find_possible_mistakes(self.spec, probe, failure, self.facts):
            suspicions.append(Suspicion(text, *self.suggest_change(advice)))
        finding = self.build_finding(FindingReason.PROBE, cause, evidence, next_step)
        return add_suspicions(replace(finding, role="symptom"), suspicions)

    def _read_log(self) -> tuple[str, str] | None:
        """Return (advice, kubectl command) for reading the terminated container's log, or None if the log is
        empty.
        """
        if self.log_lines() == [_NO_LOG]:
            return None
        flags = ["--previous"] if get_container_state(self.status, "terminated") is None else []
        return "read its full log", kubectl_command(self.snapshot, "logs", self.pod, "-c", self.name, *flags)

    def log_lines(self) -> list[str]:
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
