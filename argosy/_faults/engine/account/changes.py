"""What a planned change, such as a rollout, may cost. It must finish, and lose no request."""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from enum import Enum, auto
from typing import Final

from argosy._diagnosis.traffic import exits, patches
from argosy._diagnosis.traffic.samples import Outcome, Via
from argosy._diagnosis.traffic.scene import PROXY_LAG_S, format_errors, group, shorten
from argosy._diagnosis.traffic.shutdown import PASS_SIGTERM
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.harms import REQUESTS, SLACK_S, Harm, Kind
from argosy._faults.engine.evidence import Category, Cause, Evidence, Exit, Failure, PodTimeline, Request, Symptom
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.requests import MAX_QUIET_S, describe_losses, list_failed
from argosy._kube.objects import conditions, meta

PUBLISH_SLACK_S: Final = 0.7
"""How much later than intended a pod may leave the endpoints before the cluster is to blame for what it loses."""
MIN_RETRIED: Final = 3
"""Fewer requests may have raced with a server that closed an idle connection, which HTTP allows."""
MIN_ENDING_S: Final = 0.5
"""How long after its deletion a pod without a hook has surely got SIGTERM."""
RECONNECT_S: Final = 15.0
"""How long after a dependency's only pod is back its absence may still show."""
RETRIED: Final = "refused or dropped, and sent again"


class Fate(Enum):
    """What became of one request during a change."""

    HARMLESS = auto()
    LOST = auto()
    RETRIED = auto()
    """A new or stopping pod failed it, and only a retry saved it."""
    LATE = auto()
    """It failed in a pod that this cluster took out of the endpoints later than intended."""
    CLOSED = auto()
    """Its kept connection closed before it reached any pod."""


def list_waiting(evidence: Evidence) -> list[PodTimeline]:
    """Return the pods that a change which did not finish was waiting for."""
    return [each for each in evidence.pods if each.gone_s is None and not conditions.is_true(each.pod, "Ready")]


def allow_hindrances(evidence: Evidence) -> Iterator[Allowance]:
    """Doubt a change that only this cluster or machine has kept from finishing."""
    waiting = list_waiting(evidence)
    # Kubernetes gives the reason only in the scheduler's message, whose wording is part of its interface.
    if any(
        "Insufficient " in ((conditions.get(each.pod, "PodScheduled") or {}).get("message") or "") for each in waiting
    ):
        yield Allowance(Rule.NO_ROOM, {Kind.STUCK})
    starting = {each.name for each in waiting if each.node and all(end.failed_probe for end in each.exits)}
    if evidence.is_overloaded and starting and evidence.stuck and evidence.category is not Category.STEP:
        yield Allowance(Rule.BUSY_MACHINE, {Kind.STUCK, Kind.EXIT}, pods={*starting, ""})


def allow_requests(evidence: Evidence) -> Iterator[Allowance]:
    """Excuse the few failures that no user would have seen, and doubt those that are the cluster's doing."""
    harmed = [each for each in evidence.list_sent() if each.has_failed or each.failed_pods]
    fates = {each: find_fate(evidence, each) for each in harmed}
    stopping = {each.name for each in evidence.pods if each.deleted_s}

    def has_fate(fate: Fate) -> Callable[[Harm], bool]:
        return lambda harm: fates.get(harm.requests[0]) is fate

    yield Allowance(Rule.RETRY, {Kind.RETRIED_REQUEST}, covers=has_fate(Fate.HARMLESS))
    own = {Kind.FAILED_REQUEST}, evidence.fault_s, math.inf
    yield Allowance(Rule.READINESS_PATH, *own, stopping, evidence.health_requests, has_fate(Fate.HARMLESS))
    counting = [each for each, fate in fates.items() if fate in (Fate.LOST, Fate.RETRIED) and not each.is_command]
    if len(counting) < MIN_RETRIED and not any(each.has_failed or _had_exited(evidence, each) for each in counting):
        yield Allowance(Rule.RETRY, {Kind.RETRIED_REQUEST}, covers=has_fate(Fate.RETRIED))
    yield Allowance(Rule.LATE_ENDPOINTS, *own, stopping, covers=has_fate(Fate.LATE))
    yield Allowance(Rule.NO_WAY_IN, *own, {""}, covers=has_fate(Fate.CLOSED))
    # A command's run names no pod. If the other requests were fine, it has met what the late ones met.
    for pod in (each for each in evidence.pods if each.deleted_s and not any(one.has_failed for one in counting)):
        due_s = (pod.deleted_s or 0.0) + evidence.endpoint_delay_s + PUBLISH_SLACK_S
        if pod.was_endpoint(due_s):
            left_s = next((at_s for at_s, is_up in pod.endpoint if at_s > due_s and not is_up), math.inf)
            yield Allowance(
                Rule.LATE_ENDPOINTS,
                own[0],
                due_s,
                left_s + PROXY_LAG_S,
                covers=lambda each: each.requests[0].is_command,
            )


def allow_replaced_dependencies(evidence: Evidence) -> Iterator[Allowance]:
    """Let the users of what was replaced restart, and fail while the user's step replaces a dependency's only pod."""
    replaced = {each.workload for each in evidence.pods if (each.deleted_s or 0.0) >= evidence.fault_s - SLACK_S}
    yield from scope.allow_dependents(
        evidence, replaced & {one for each in evidence.dependencies for one in each.workloads}
    )
    # The members of a database depend on each other.
    members = scope.list_pods(evidence, {each for each in replaced if not each.startswith("deployment/")})
    yield Allowance(Rule.DEPENDENCY_AWAY, {Kind.UNREADY}, evidence.fault_s, pods=members)
    if evidence.category is not Category.STEP:
        return
    for each in evidence.dependencies:
        if each.workload in replaced and evidence.is_lone_backend(each.workload):
            pods = [one for one in evidence.pods if one.workload == each.workload]
            since_s = min(one.deleted_s for one in pods if one.deleted_s)
            until_s = max(at_s for one in pods for at_s, _ in one.ready) + RECONNECT_S
            names = scope.list_requests(evidence, {*each.users, *scope.list_users(evidence, [each.workload])})
            circumstance = f"while the only pod of {each.name} was away"
            yield Allowance(
                Rule.DEPENDENCY_AWAY, REQUESTS, since_s, until_s, requests=names, circumstance=circumstance
            )


def allow_grace_kills(evidence: Evidence) -> Iterator[Allowance]:
    """Make a kill at the end of a grace period a risk. What it has lost is a harm of its own."""
    own = {each.name for each in evidence.pods if not evidence.targets or each.workload in evidence.targets}
    yield Allowance(Rule.GRACE_PERIOD, {Kind.GRACE_KILL}, pods=own)
    yield Allowance(Rule.CUT_SHORT, {Kind.GRACE_KILL})


def describe_grace_kills(evidence: Evidence, harms: Sequence[Harm]) -> list[Cause]:
    """Return the risk of each workload whose containers had to be killed."""
    risks = []
    for workload, (first, *_) in group(harms, lambda each: each.workload).items():
        pod = next(each for each in evidence.pods if each.name == first.pod and each.grace_s)
        name = first.detail.container if isinstance(first.detail, Exit) else ""
        text = f"container {name} of {shorten(workload)} got SIGKILL when its grace period of {pod.grace_s} s ended"
        if patches.read_pre_stop_sleep_s(exits.find_container(pod, name)) >= (pod.grace_s or 0) - SLACK_S > 0:
            advice = "Let terminationGracePeriodSeconds cover the preStop sleep, and the work that follows it."
            risks.append(Cause("grace-period-too-short", workload, f"{text}, right after its preStop sleep", advice))
        else:
            text += ": it had not stopped on SIGTERM, so whatever it was doing was cut off"
            risks.append(Cause("ignores-sigterm", workload, text, PASS_SIGTERM))
    return risks


def describe_lost_requests(evidence: Evidence, harmed: Sequence[Request]) -> Failure:
    """Word the requests that a change has lost. One that a retry saved counts, as most clients do not retry."""
    sent, lost = evidence.list_sent(), list_failed(harmed)
    retried = [_find_first_attempt(each) for each in harmed if not each.has_failed]
    if not lost:
        states = sorted({"new" if _measure_ending(evidence, each) is None else "stopping" for each in retried})
        text = f"{len(retried)} of {len(sent)} requests failed in a {' or '.join(states)} pod"
        return Failure(Symptom.LOST_REQUESTS, f"{text}, and succeeded only on a retry", retried)
    text = describe_losses(lost, sent) + (f", and {len(retried)} more succeeded only on a retry" if retried else "")
    if evidence.category is Category.CALM:  # Only the requests around its failures are kept.
        text = f"{pluralize(len(lost), 'request')} failed ({format_errors(lost)})"
    is_lasting = evidence.trouble is not None and lost[-1].sent_s > evidence.ended_s - MAX_QUIET_S
    return Failure(Symptom.LOST_REQUESTS, text, [*lost, *retried], is_lasting=is_lasting)


def count_requests(evidence: Evidence) -> Judgement[Failure]:
    """Say how many requests were sent."""
    return Judgement(covered=[f"{len(evidence.list_sent())} requests, none lost"])


def judge_reach(evidence: Evidence) -> Judgement[Failure]:
    """Require that a missing preStop hook could have shown: that a request came to a server after its SIGTERM."""
    served = {workload for each in evidence.requests if each.pod for workload in evidence.serving.get(each.name, ())}
    stopped = (
        each
        for each in evidence.pods
        if each.deleted_s and each.name in evidence.hit and each.was_endpoint(each.deleted_s)
    )
    doubts = []
    for workload, pods in group(stopped, lambda each: each.workload).items():
        has_hook = any(map(patches.read_pre_stop, meta.spec(pods[0].pod).get("containers") or ()))
        names = {each.name for each in pods}
        own = (first for each in evidence.list_sent() if (first := _find_first_attempt(each)).pod in names)
        has_met = any((_measure_ending(evidence, each) or 0.0) >= MIN_ENDING_S or each.has_failed for each in own)
        if workload in served - evidence.singletons.keys() and not has_hook and not has_met:
            doubts.append(f"no request reached a stopping pod of {workload}; raise --rate, or add a GET")
    return Judgement(doubts=doubts, is_busy=bool(doubts))


def _had_exited(evidence: Evidence, request: Request) -> bool:
    """Return whether the pod that first got a request had stopped by then, which is no race."""
    pod = _find_pod(evidence, _find_first_attempt(request))
    return pod is not None and any(
        (pod.deleted_s or math.inf) - SLACK_S <= each.at_s <= request.ended_s for each in pod.exits
    )


def find_fate(evidence: Evidence, request: Request) -> Fate:
    """Decide whose doing it is if a request has failed, at first or for good."""
    first = _find_first_attempt(request)
    if not first.has_failed:
        return Fate.HARMLESS
    pod = _find_pod(evidence, first)
    ending_s = _measure_ending(evidence, first)
    # A client's own connection to a Service stays with its pod, whatever the endpoints say.
    is_pinned = request.is_reused and not request.failed_pods and request.via is Via.SERVICE
    is_late = ending_s is not None and ending_s > evidence.endpoint_delay_s + PUBLISH_SLACK_S and not is_pinned
    if not request.has_failed:
        is_stopping = ending_s is not None and not is_late
        is_new = ending_s is None and pod is not None and (pod.created_s or 0.0) >= evidence.fault_s
        # A new pod that has answered on this connection is past its start, and may close it like any other.
        has_served = request.is_reused and request.via is Via.SERVICE
        return Fate.RETRIED if is_stopping or (is_new and not has_served) else Fate.HARMLESS
    # A terminating pod may rightly say that it is no longer ready.
    if request.name in evidence.health_requests and ending_s is not None and request.outcome is Outcome.SERVER_ERROR:
        return Fate.HARMLESS
    # Long after the pod has left the endpoints, only the sender can be to blame for still using it.
    has_left = pod is not None and not pod.was_endpoint(first.sent_s - MAX_QUIET_S)
    # Without another endpoint, a proxy rightly keeps using a terminating pod.
    others = (each for each in evidence.pods if pod and each.workload == pod.workload and each is not pod)
    if is_late and not has_left and any(each.was_endpoint(first.sent_s) for each in others):
        return Fate.LATE
    if request.is_reused and not request.pod and request.outcome in (Outcome.REFUSED, Outcome.BROKEN):
        return Fate.CLOSED
    return Fate.LOST


def _find_first_attempt(request: Request) -> Request:
    """Return a request as it went before any retry."""
    if not request.failed_pods:
        return request
    first = replace(request, pod=request.failed_pods[0])
    return first if request.has_failed else replace(first, outcome=Outcome.BROKEN, error=RETRIED)


def _find_pod(evidence: Evidence, request: Request) -> PodTimeline | None:
    """Return the pod that a request went to. Of a StatefulSet's pods with that name, it is the last to have run."""
    named = [each for each in evidence.pods if each.name == request.pod]
    started = [each for each in named if each.starts and each.starts[0][0] <= request.sent_s]
    return next(reversed(started or named), None)


def _measure_ending(evidence: Evidence, request: Request) -> float | None:
    """Return for how long a request's pod had been terminating when it was sent, or None if it was not."""
    pod = _find_pod(evidence, request)
    # A deletion's time has a resolution of one second.
    if pod is None or pod.deleted_s is None or pod.deleted_s > request.ended_s + 1.0:
        return None
    return request.sent_s - pod.deleted_s


ALLOWERS: Final = (allow_replaced_dependencies, allow_requests, allow_grace_kills, allow_hindrances)
JUDGES: Final = (count_requests, judge_reach)
