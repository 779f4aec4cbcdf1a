"""Chooses the rules for a failure. Those that need no dependency are in `argosy._diagnosis.traffic`."""

import math
from collections.abc import Iterable
from dataclasses import replace
from functools import partial

from argosy._diagnosis.traffic import availability, exits, lineup, startup
from argosy._diagnosis.traffic.scene import Explained, Loss, Scene, format_errors
from argosy._faults.engine.causes import downtime, outages, pods, recovery, repeats, steps, stuck, writes
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Symptom
from argosy._faults.engine.judges.calls import explain_storm


def find_causes(evidence: Evidence, failure: Failure) -> list[Cause]:
    """Return the causes that any scenario can have, the most important first. `Scenario.explain` may add others."""
    return list(_apply_rules(build_scene(evidence), evidence, failure))


def find_rest(evidence: Evidence, failure: Failure) -> Failure | None:
    """Return the part of a failure that its causes do not explain, if they explain only some requests or keys."""
    if failure.symptom is Symptom.LOST_WRITES:
        keys = writes.list_unexplained_writes(evidence, failure.writes)
        if 0 < len(keys) < len(failure.writes):
            text = f"no cause was found for {len(keys)} of the {len(failure.writes)} lost keys"
            return replace(failure, text=text, writes=keys)
    if failure.symptom is Symptom.LOST_REQUESTS:
        explained = _explain_requests(build_scene(evidence), evidence, failure)
        taken = {request for each in explained for request in each.requests}
        if taken and (rest := [each for each in failure.requests if each not in taken]):
            text = f"no cause was found for {len(rest)} of the {len(failure.requests)} lost requests"
            is_lasting = failure.is_lasting and max(failure.requests, key=lambda each: each.sent_s) in rest
            return replace(failure, text=f"{text} ({format_errors(rest)})", requests=rest, is_lasting=is_lasting)
    return None


def _explain_requests(scene: Scene, evidence: Evidence, failure: Failure) -> list[Explained]:
    # Errors that outlast the change come from a client that has not followed it.
    if evidence.trouble and (lasting := recovery.explain_no_recovery(scene, evidence, failure)):
        return [Explained(each, failure.requests) for each in lasting]
    # A step's Job can be what made pods unready or slow, so it is considered early.
    own = partial(downtime.explain_downtimes, evidence), partial(steps.explain_step_jobs, evidence)
    return lineup.explain_losses(scene, [each for each in failure.requests if each.has_failed], (*own, *lineup.RULES))


def _apply_rules(scene: Scene, evidence: Evidence, failure: Failure) -> Iterable[Cause]:
    lost = [each for each in failure.requests if each.has_failed]
    match failure.symptom:
        case Symptom.LOST_REQUESTS:
            return [each.cause for each in _explain_requests(scene, evidence, failure)]
        case Symptom.UNREADY:
            return pods.explain_unreadiness(scene, failure)
        case Symptom.FAILED_JOB:
            return [pods.explain_failed_job(failure)]
        case Symptom.FAILED_TEST:
            return [pods.explain_failed_test(failure)]
        case Symptom.LOST_DATA:
            return [pods.explain_lost_data(evidence, failure)]
        case Symptom.RESTARTS if evidence.category is not Category.OUTAGE or _is_memory(failure):
            return pods.explain_ends(scene, evidence, failure)
        case Symptom.LOST_WRITES:
            return writes.explain_lost_writes(evidence, failure.writes)
        case Symptom.REPEATED_WORK:
            return repeats.explain_repeats(evidence, failure)
        case Symptom.STALL:
            return list(steps.explain_stall(evidence, scene, failure))
        case Symptom.NOT_RECOVERED | Symptom.LASTING_ERRORS | Symptom.NOT_SERVING if (
            loops := recovery.explain_crash_loops(evidence)
        ):
            return loops
        case Symptom.STUCK:
            return stuck.explain_stuck_change(scene, evidence)
        case Symptom.RESTARTS:
            return outages.explain_restarts(scene, evidence, failure.pods)
        case Symptom.NEEDS_OPTIONAL:
            return outages.explain_need(scene, evidence, lost)
        case Symptom.NEEDLESS_OUTAGE:
            withheld = (each for each in scene.pods if each.name in failure.pods)
            return [cause for each in withheld for cause in outages.explain_needless_outage(scene, evidence, each)]
        case Symptom.OUTAGE:
            rules: tuple[lineup.Rule, ...] = availability.explain_gaps, exits.explain_exits
            found = lineup.explain_losses(scene, lost or [each for each in scene.requests if each.has_failed], rules)
            return [each.cause for each in found] or recovery.explain_no_recovery(scene, evidence, failure)
    causes = recovery.explain_no_recovery(scene, evidence, failure) or explain_storm(evidence)
    if not causes and evidence.category is Category.LOSS:
        rules = startup.explain_unready_endpoints, *lineup.RULES[2:]
        causes = [each.cause for each in lineup.explain_losses(scene, lost, rules)]
    if causes or (evidence.category is not Category.OUTAGE and failure.symptom is not Symptom.LASTING_ERRORS):
        return causes
    new = [each for each in evidence.pods if each.name in failure.pods]
    if failure.symptom is Symptom.NOT_SERVING and all(each.was_ready(evidence.ended_s) for each in new):
        return []  # A new pod may crash until its dependency is back, and these have come through that.
    return outages.explain_restarts(scene, evidence, failure.pods)


def _is_memory(failure: Failure) -> bool:
    return any(each.reason == "OOMKilled" for each in failure.exits.values())


def build_scene(evidence: Evidence) -> Scene:
    """Return the part of a scenario's evidence that the rules for lost requests read."""
    upstream: dict[str, list[str]] = {}
    for dependency in (each for each in evidence.dependencies if each.workload):
        for user in dependency.users:
            upstream.setdefault(user, []).extend(dependency.workloads)
    losses = []
    if evidence.category is Category.LOSS and not evidence.lost_nodes:
        # A container that restarts in its pod is back as soon as it runs.
        starts = (
            at_s for pod in evidence.pods if pod.name in evidence.hit and not pod.deleted_s for at_s, _ in pod.starts
        )
        back_s = min((at_s for at_s in starts if at_s > evidence.fault_s), default=math.inf)
        losses = [Loss(evidence.fault_s, back_s, pods=evidence.hit)]
    elif evidence.category is Category.LOSS:
        losses = [Loss(evidence.fault_s, evidence.healed_s, nodes=evidence.lost_nodes)]
    return Scene(
        evidence.fault_s,
        # Fixes allow for the slowest request that succeeded, and a command's whole run is none.
        [each for each in evidence.requests if each.has_failed or not each.is_command],
        evidence.pods,
        evidence.serving,
        evidence.workloads,
        evidence.services,
        evidence.pdbs,
        evidence.nodes,
        upstream,
        losses,
        evidence.endpoint_delay_s,
        evidence.is_temporary,
        sorted({each.workload for each in evidence.pods} - evidence.singletons.keys()),
    )
