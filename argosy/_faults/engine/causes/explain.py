"""Chooses the rules for a failure. Those that need no dependency are in `argosy._diagnosis.traffic`."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from argosy._diagnosis.traffic import availability, exits, lineup, startup
from argosy._diagnosis.traffic.scene import Explained, Loss, Scene
from argosy._faults.engine.causes import outages, recovery, steps, stuck, writes
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Symptom

MAX_UNEXPLAINED_SHARE: Final = 0.2


def find_causes(evidence: Evidence, failure: Failure) -> list[Cause]:
    """Return the causes that any scenario can have, the most important first. `Scenario.explain` may add others."""
    return list(_apply_rules(build_scene(evidence), evidence, failure))


def _apply_rules(scene: Scene, evidence: Evidence, failure: Failure) -> Iterable[Cause]:
    lost = [each for each in failure.requests if each.has_failed]
    match failure.symptom:
        case Symptom.LOST_REQUESTS:
            # A step's Job can be what made pods unready or slow, so it is considered first.
            rules: tuple[lineup.Rule, ...] = partial(steps.explain_step_jobs, evidence), *lineup.RULES
            # Errors that outlast the change come from a client that has not followed it.
            lasting = recovery.explain_no_recovery(scene, evidence, failure) if evidence.trouble else []
            return lasting or _admit_rest(lineup.explain_losses(scene, lost, rules), len(lost))
        case Symptom.LOST_WRITES:
            return writes.explain_lost_writes(evidence, failure.writes)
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
        case Symptom.OUTAGE:
            rules = availability.explain_gaps, exits.explain_exits
            found = lineup.explain_losses(scene, lost or [each for each in scene.requests if each.has_failed], rules)
            return [each.cause for each in found] or recovery.explain_no_recovery(scene, evidence, failure)
    causes = recovery.explain_no_recovery(scene, evidence, failure)
    if not causes and evidence.category is Category.LOSS:
        rules = startup.explain_unready_endpoints, *lineup.RULES[2:]
        causes = [each.cause for each in lineup.explain_losses(scene, lost, rules)]
    if causes or (evidence.category is not Category.OUTAGE and failure.symptom is not Symptom.LASTING_ERRORS):
        return causes
    pods = [each for each in evidence.pods if each.name in failure.pods]
    if failure.symptom is Symptom.NOT_SERVING and all(each.was_ready(evidence.ended_s) for each in pods):
        return []  # A new pod may crash until its dependency is back, and these have come through that.
    return outages.explain_restarts(scene, evidence, failure.pods)


def _admit_rest(explained: Sequence[Explained], lost: int) -> list[Cause]:
    """Return the causes, the greatest first. The last says so if many of the lost requests remain unexplained."""
    explained = sorted(explained, key=lambda each: -len(each.requests))
    causes, rest = [each.cause for each in explained], lost - sum(len(each.requests) for each in explained)
    if causes and rest > MAX_UNEXPLAINED_SHARE * lost:
        causes[-1] = replace(
            causes[-1], text=f"{causes[-1].text}; no cause was found for {rest} of the {lost} requests"
        )
    return causes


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
