"""Lets the restart of a singleton, which has one pod on purpose, interrupt the requests that need it."""

import math
from collections.abc import Collection, Iterator, Sequence

from argosy._diagnosis.traffic.scene import PROXY_LAG_S
from argosy._faults.engine.account import scope
from argosy._faults.engine.account.allowances import Allowance, Rule
from argosy._faults.engine.account.changes import RECONNECT_S, describe_lost_requests
from argosy._faults.engine.account.harms import REQUESTS, SLACK_S, Harm
from argosy._faults.engine.causes.downtime import list_absences
from argosy._faults.engine.causes.explain import build_scene, find_causes
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, PodTimeline
from argosy._faults.engine.judges.judgement import Judgement
from argosy._faults.engine.judges.requests import list_failed


def allow_singletons(evidence: Evidence) -> Iterator[Allowance]:
    """Let the requests that need a singleton fail while it is away, but not in a pod of it that should serve."""
    is_cut_off = evidence.category is Category.LOSS and bool(evidence.lost_nodes)
    for workload, names in evidence.singletons.items():
        own = [each for each in evidence.pods if each.workload == workload]
        clients = scope.list_pods(evidence, {each.workload for each in evidence.pods} - {workload})
        # The check itself decides for how long a node is away.
        limit_s = math.inf if is_cut_off else evidence.max_downtimes_s.get(workload, math.inf)
        circumstance = f"while the singleton {workload} {'was cut off' if is_cut_off else 'restarted'}"
        for begun_s, ended_s in list_absences(evidence, build_scene(evidence), workload):

            def is_not_served(harm: Harm, own: list[PodTimeline] = own) -> bool:
                return not any(each.name == harm.pod and _should_serve(evidence, each, harm) for each in own)

            since_s, last_s = begun_s - SLACK_S, _find_last_s(evidence, names, begun_s, limit_s)
            until_s = min(ended_s + evidence.endpoint_delay_s + PROXY_LAG_S, last_s)
            yield Allowance(Rule.SINGLETON, REQUESTS, since_s, until_s, None, names, is_not_served, circumstance)
            indirect = {name for name in names if list(evidence.serving.get(name, ())) != [workload]}
            until_s = min(ended_s + RECONNECT_S, last_s)
            yield Allowance(
                Rule.SINGLETON, REQUESTS, since_s, until_s, {*clients, ""}, indirect, circumstance=circumstance
            )


def _find_last_s(evidence: Evidence, names: Collection[str], begun_s: float, limit_s: float) -> float:
    """Return when the limit runs out. It counts from the first failure, because a stopping pod may still serve."""
    failed = (
        each for each in list_failed(evidence.requests) if each.name in names and each.ended_s >= begun_s - SLACK_S
    )
    return min((each.sent_s for each in failed), default=begun_s) + limit_s


def _should_serve(evidence: Evidence, pod: PodTimeline, harm: Harm) -> bool:
    is_up = all(pod.existed(at_s) and pod.was_ready(at_s) for at_s in (harm.begun_s, harm.ended_s + SLACK_S))
    # Kubernetes notices a loss late.
    noticed_s = (evidence.noticed_s or evidence.healed_s) + PROXY_LAG_S
    return is_up and not (
        evidence.category is Category.LOSS and pod.name in evidence.hit and harm.begun_s <= noticed_s
    )


def judge_shared_node(evidence: Evidence) -> Judgement[Failure]:
    """Say if a lost node shows nothing about its other pods, because all requests needed a singleton there."""
    if evidence.category is not Category.LOSS or not evidence.lost_nodes:
        return Judgement()
    hit = [each for each in evidence.pods if each.name in evidence.hit]
    away = sorted({each.workload for each in hit} & evidence.singletons.keys())
    others = [each.name for each in hit if each.workload not in away]
    failed = {each.name for each in list_failed(evidence.list_sent())}
    needing = {name for each in away for name in evidence.singletons[each]}
    if away and others and {each.name for each in evidence.requests} <= failed & needing:
        return Judgement(
            gaps=[f"all requests need the singleton {', '.join(away)}, which was lost with {', '.join(others)}"]
        )
    return Judgement()


def list_needless_losses(evidence: Evidence, harms: Sequence[Harm]) -> list[Cause]:
    """Return the risks that a singleton's old pod has shown, by losing requests although its new one was ready."""
    stopping = {each.name: each for each in evidence.pods if each.deleted_s and each.workload in evidence.singletons}

    def is_needless(harm: Harm) -> bool:
        others = (
            each for each in evidence.pods if each.workload == stopping[harm.pod].workload and not each.deleted_s
        )
        return any(each.was_ready(harm.begun_s) for each in others)

    lost = [each.requests[0] for each in harms if each.pod in stopping and is_needless(each)]
    return find_causes(evidence, describe_lost_requests(evidence, lost)) if lost and evidence.is_change else []
