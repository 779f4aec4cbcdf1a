"""Explains what went wrong while a dependency or DNS was at fault: restarts, and the need for an optional one."""

import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from enum import Enum, auto
from typing import Final

from argosy._diagnosis.traffic import exits, patches
from argosy._diagnosis.traffic.samples import Outcome
from argosy._diagnosis.traffic.scene import SLACK_S, Scene, format_errors, format_seconds, group, shorten
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.evidence import Cause, Evidence, Exit, Fix, PodEvent, PodTimeline, Request
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

_SERVER_ERRORS: Final = (Outcome.SERVER_ERROR, Outcome.BAD_GATEWAY, Outcome.GATEWAY_TIMEOUT)
_NO_RESPONSE: Final = re.compile(r"timeout|timed out|deadline", re.IGNORECASE)
"""Matches what the kubelet says about a probe that timed out."""


class _Reason(Enum):
    """Why a kubelet's probe failed during a dependency's fault."""

    USES_DEPENDENCY = auto()
    NO_FREE_WORKER = auto()
    EITHER = auto()


def name_dependency(evidence: Evidence) -> str:
    """Return the name of what a scenario acted on."""
    if evidence.dependency:
        return evidence.dependency.name
    return evidence.outage.name or evidence.subject or "the application"


def describe_fault(evidence: Evidence) -> str:
    """Describe a scenario's fault, as in `postgres refused connections`."""
    return f"{name_dependency(evidence)} {evidence.outage.text}"


def explain_restarts(scene: Scene, evidence: Evidence, names: Sequence[str]) -> Iterator[Cause]:
    """Yield the cause of the first restart of each of these pods, or of the application's if there are no names."""
    own = evidence.dependency.workload if evidence.dependency else ""
    pods = [pod for pod in scene.pods if (pod.name in names if names else pod.workload != own)]
    first = [(pod, found[0]) for pod in pods if (found := exits.list_own_exits(scene, pod))]
    for same in group(first, lambda pair: (pair[0].workload, pair[1].failed_probe, pair[1].reason)).values():
        pod, ended = min(same, key=lambda pair: pair[1].at_s)
        is_new = exits.find_start_s(pod, ended) >= evidence.healed_s
        if ended.reason == "OOMKilled" or is_new or ended.failed_probe == "startup":
            cause = exits.describe_exit(scene, pod, ended)
        elif ended.failed_probe:
            cause = _describe_liveness(scene, evidence, pod, ended, len(same))
        else:
            cause = _describe_crash(evidence, pod, ended, len(same))
        if cause:
            yield cause


def _describe_crash(evidence: Evidence, pod: PodTimeline, ended: Exit, count: int) -> Cause:
    name, dependency = shorten(pod.workload), name_dependency(evidence)
    when = f"{format_seconds(ended.at_s - evidence.fault_s)} into the time in which {describe_fault(evidence)}"
    if ended.at_s > evidence.healed_s and not evidence.outage.replaces_pods:
        when = f"{format_seconds(ended.at_s - evidence.healed_s)} after {dependency} had returned"
    text = (
        f"{name} crashes when it loses {dependency}: {pluralize(count, 'pod')} exited with code {ended.code}, the "
        f"first {when}, and no failed probe had stopped it"
    )
    advice = (
        f"Handle errors from {dependency}, also those of idle connections and background tasks: fail the request, "
        "keep running, and connect again."
    )
    return Cause("crashes-without-dependency", pod.workload, text, advice)


def _describe_liveness(scene: Scene, evidence: Evidence, pod: PodTimeline, ended: Exit, count: int) -> Cause:
    container, dependency = exits.find_container(pod, ended.container), name_dependency(evidence)
    probe, reason = container.get("livenessProbe") or {}, _find_reason(scene, evidence, pod, "Liveness", ended.at_s)
    port, fix = patches.find_port(scene, pod, container), None
    if port and "tcpSocket" not in probe:
        fix = fix_probe(pod, container, "liveness", {"tcpSocket": {"port": port}})
    subject = f"the liveness probe of {shorten(pod.workload)} ({patches.describe_probe(probe)})"
    restarted = f"so the kubelet restarted {pluralize(count, 'pod')}"
    if reason is _Reason.USES_DEPENDENCY:
        text = f"{subject} needs {dependency}: it failed while {describe_fault(evidence)}, {restarted}"
        advice = "" if fix else _advise_on_probe(probe, "liveness", dependency)
        return Cause("liveness-needs-dependency", pod.workload, text, advice, fix)
    return _describe_busy_probe(evidence, pod, reason, f"{subject} timed out, {restarted}", fix)


def _advise_on_probe(probe: JsonObject, kind: str, dependency: str) -> str:
    if "tcpSocket" in probe:  # Such a probe calls nothing.
        return f"Keep accepting connections on port {probe['tcpSocket']['port']} while {dependency} is down."
    return f"Leave {dependency} out of the {kind} probe."


def _describe_busy_probe(evidence: Evidence, pod: PodTimeline, reason: _Reason, what: str, fix: Fix | None) -> Cause:
    dependency, fault = name_dependency(evidence), describe_fault(evidence)
    advice = f"Shorten the time for which a request may wait for {dependency}, or let fewer workers wait for it."
    if reason is _Reason.NO_FREE_WORKER:
        text = f"while {fault}, the requests that waited for it left {shorten(pod.workload)} no free worker: {what}"
        return Cause("workers-exhausted", pod.workload, text, advice, fix)
    text = f"while {fault}, {what}: either the probe waits for {dependency} too, or waiting requests use every worker"
    return Cause(
        "probe-waits-for-dependency",
        pod.workload,
        text,
        f"If the probe calls {dependency}, leave that out. {advice}",
        fix,
    )


def _list_probe_failures(evidence: Evidence, pod: PodTimeline, title: str) -> list[PodEvent]:
    during = (each for each in pod.events if evidence.fault_s <= each.at_s <= evidence.ended_s)
    return [each for each in during if each.reason == "Unhealthy" and each.message.startswith(title)]


def _find_reason(scene: Scene, evidence: Evidence, pod: PodTimeline, title: str, until_s: float) -> _Reason:
    """Tell a probe that uses the dependency from one that only found no worker to respond to it."""
    failures = [each for each in _list_probe_failures(evidence, pod, title) if each.at_s <= until_s + 1.0]
    refusals = [each for each in evidence.earlier if each.outage.fails_at_once and each.subject == evidence.subject]
    earlier = [
        _list_probe_failures(run, each, title)
        for run in refusals
        for each in run.pods
        if each.workload == pod.workload and each.existed(run.fault_s)
    ]
    # Only the first failure counts, because the kubelet goes on probing a container that it is stopping.
    if any(not _NO_RESPONSE.search(found[0].message) for found in (failures, *earlier) if found):
        return _Reason.USES_DEPENDENCY
    since_s = min((each.at_s for each in failures), default=until_s) - SLACK_S
    sent = [each for each in scene.requests if each.pod == pod.name and since_s <= each.sent_s <= until_s - 1.0]
    if any(each.latency_s < 1.0 and each.outcome in (Outcome.OK, Outcome.SERVER_ERROR) for each in sent):
        return _Reason.USES_DEPENDENCY  # The server had a worker for others.
    if evidence.outage.fails_at_once and failures:
        siblings = (each for each in scene.pods_of(pod.workload) if each.existed(evidence.fault_s))
        earlier += [_list_probe_failures(evidence, each, title) for each in siblings]
    # A probe that needs the dependency fails in every pod when that refuses connections.
    has_passed = not all(earlier)
    # Requests that stayed quick during the fault need no dependency, so only a lack of workers stops them.
    quick = {
        each.name
        for each in scene.requests
        if not each.has_failed and each.latency_s < 0.5 and evidence.fault_s + 1.5 <= each.sent_s <= since_s
    }
    return _Reason.NO_FREE_WORKER if has_passed or quick & {each.name for each in sent} else _Reason.EITHER


def fix_probe(pod: PodTimeline, container: JsonObject, kind: str, handler: JsonObject) -> Fix | None:
    text = f"change the {kind} probe of {pod.workload} to {patches.describe_probe(handler)}"
    patch = patches.replace_handler(container.get(f"{kind}Probe") or {}, handler)
    return patches.fix_container(pod.workload, text, container, **{f"{kind}Probe": patch})


def explain_need(scene: Scene, evidence: Evidence, lost: Sequence[Request]) -> Iterator[Cause]:
    """Yield the reasons why requests failed without a dependency that is meant to be optional."""
    dependency, fault = name_dependency(evidence), describe_fault(evidence)
    users = evidence.dependency.users if evidence.dependency else ()
    workloads = {*users, *(workload for each in lost for workload in scene.serving.get(each.name, ()))}
    pods = [pod for pod in scene.pods if pod.workload in workloads]
    restarts = list(explain_restarts(scene, evidence, [pod.name for pod in pods]))
    yield from restarts
    unready = [found for pod in pods if (found := describe_readiness(scene, evidence, pod))]
    # The readiness of a workload that only calls the dependency's user is a consequence.
    yield from [each for each in unready if each.workload in users] or unready
    own = [each for each in lost if (pod := scene.find_pod(each)) and _was_up(scene, pod, each)]
    is_busy = any(each.rule != "readiness-needs-dependency" for each in unready)
    if not own or restarts or is_busy or (unready and not any(each.outcome in _SERVER_ERRORS for each in own)):
        return
    workload = next((each for each in scene.serving.get(own[0].name, ()) if each in users), next(iter(users), ""))
    failed = f"while {fault}, {shorten(workload)} stayed up but failed {own[0].name} ({format_errors(own)})"
    if sum(each.has_waited for each in own) * 2 > len(own):
        waited = format_seconds(max(each.latency_s for each in own))
        advice = (
            f"Let the whole wait for {dependency} end sooner, including connecting, waiting for the pool and all "
            "retries, and then go on without it."
        )
        yield Cause("no-timeout", workload, f"{failed}: requests waited for up to {waited}", advice)
    else:
        advice = f"Catch the errors of calls to {dependency}, and go on without it."
        yield Cause("no-fallback", workload, f"{failed}: it does not go on without {dependency}", advice)


def _was_up(scene: Scene, pod: PodTimeline, request: Request) -> bool:
    return all(each.at_s > request.ended_s + 1.0 for each in exits.list_own_exits(scene, pod))


def has_only_timed_out(evidence: Evidence, name: str) -> bool:
    """Return whether a pod's readiness probe may have failed only for lack of time, as it can on a busy machine."""
    failures = [
        one
        for each in evidence.pods
        if each.name == name
        for one in _list_probe_failures(evidence, each, "Readiness")
    ]
    return (
        all(_NO_RESPONSE.search(each.message) for each in failures) if failures else not evidence.outage.fails_at_once
    )


def explain_needless_outage(scene: Scene, evidence: Evidence, pod: PodTimeline) -> list[Cause]:
    """Return the cause for a pod that served its requests while it was unready, if its probe needs the dependency."""
    cause, dependency = describe_readiness(scene, evidence, pod), name_dependency(evidence)
    if cause is None or cause.rule != "readiness-needs-dependency":
        return []
    advice = f"If other requests do need {dependency}, add one of them with --request."
    text = f"{cause.text}, although they still served the requests"
    return [replace(cause, text=text, advice=f"{cause.advice} {advice}".lstrip())]


def describe_readiness(scene: Scene, evidence: Evidence, pod: PodTimeline) -> Cause | None:
    """Say why a pod that kept running became unready during a fault, if it did."""
    unready_s = next((at_s for at_s, is_ready in pod.ready if not is_ready and at_s >= evidence.fault_s), None)
    failures = _list_probe_failures(evidence, pod, "Readiness")
    if unready_s is None or any(each.at_s <= unready_s + 1.0 for each in exits.list_own_exits(scene, pod)):
        return None
    # The kubelet limits the rate of a pod's Events, so earlier outages may have used them up.
    has_responded = any(each.pod == pod.name and not each.has_failed for each in evidence.direct)
    probed = [
        each["name"] for each in meta.spec(pod.pod)["containers"] if has_responded and each.get("readinessProbe")
    ]
    if not failures and not probed:
        return None
    container = exits.find_container(pod, failures[0].container if failures else probed[0])
    probe, liveness = container.get("readinessProbe") or {}, container.get("livenessProbe") or {}
    subject = f"the readiness probe of {shorten(pod.workload)} ({patches.describe_probe(probe)})"
    reason = _find_reason(scene, evidence, pod, "Readiness", unready_s)
    if not failures and evidence.outage.fails_at_once:  # No request has waited, so workers were free.
        reason = _Reason.USES_DEPENDENCY
    timed_out = f"{subject} timed out, so its pods left the endpoints"
    if reason is _Reason.NO_FREE_WORKER:
        return _describe_busy_probe(evidence, pod, reason, timed_out, None)
    port = patches.find_port(scene, pod, container)
    handler: JsonObject = {"tcpSocket": {"port": port}} if port and "tcpSocket" not in probe else {}
    has_stayed_live = not _list_probe_failures(evidence, pod, "Liveness")
    if has_stayed_live and liveness.get("httpGet") not in (None, probe.get("httpGet")):
        handler = {"httpGet": liveness["httpGet"]}  # It kept passing, and says more than an open port.
    fix = fix_probe(pod, container, "readiness", handler) if handler else None
    if reason is _Reason.EITHER:
        return _describe_busy_probe(evidence, pod, reason, timed_out, fix)
    dependency = name_dependency(evidence)
    text = f"{subject} needs {dependency}: it failed while {describe_fault(evidence)}, so its pods left the endpoints"
    advice = "" if fix else _advise_on_probe(probe, "readiness", dependency)
    return Cause("readiness-needs-dependency", pod.workload, text, advice, fix)
