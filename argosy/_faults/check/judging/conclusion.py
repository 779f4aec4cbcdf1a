"""Computes a check's result from its logbook and from what the user lets pass."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from argosy._diagnosis.traffic.exits import find_container
from argosy._diagnosis.traffic.scene import group
from argosy._faults.check.judging import coverage, patches
from argosy._faults.check.judging.acceptance import KNOWN, Policy, Spellings
from argosy._faults.check.judging.attempts import Attempt, Finding
from argosy._faults.check.judging.keys import Key, join_names
from argosy._faults.check.judging.known import list_known
from argosy._faults.check.judging.records import Record, TrialResult, demote, list_records, list_shown
from argosy._faults.check.judging.risks import drop_reported, find_risks_of_version
from argosy._faults.check.judging.stand_ins import sort_doubts
from argosy._faults.check.logbook import Logbook, Role, Version
from argosy._faults.check.planning import WITHOUT_FAULTS
from argosy._faults.check.result import CheckFinding, CheckResult, CheckRisk, Excused, ScenarioResult
from argosy._faults.engine.account.allowances import Effect
from argosy._faults.engine.account.harms import Kind
from argosy._faults.engine.causes.facts import list_facts, read_output
from argosy._faults.engine.causes.logs import quote_new_lines
from argosy._faults.engine.evidence import Cause, Fix
from argosy._faults.engine.needs import measure_needs
from argosy._kube.objects import meta


@dataclass(frozen=True)
class Conclusion:
    """A result, with what its reports need beside it."""

    logbook: Logbook
    policy: Policy
    result: CheckResult
    records: Sequence[Record]
    """One for each of the result's scenarios."""
    risks: Sequence[Cause]
    """One for each of the result's risks."""
    outdated: Sequence[str]
    """The warnings about acceptances."""


def conclude(logbook: Logbook, policy: Policy) -> Conclusion:
    """Judge all runs of a check."""
    every, versions = list_records(logbook, policy.accepts_finding), logbook.checked
    if logbook.comparisons:
        policy = replace(policy, known=list(list_known(logbook, every)))
        every = list_records(logbook, policy.accepts_finding)
    every = list(map(demote, every))
    # A shard may have got nothing that applies, and only all of them together have to prove something.
    records = list_shown(every, [WITHOUT_FAULTS] if logbook.share else logbook.only)
    # An upgrade that is stuck leaves the pods of two versions, whose number and settings are those of neither.
    is_mixed = any(each.evidence and each.evidence.stuck for each in logbook.runs[:1])
    is_readable = versions and not (is_mixed and versions[-1].role is Role.UPGRADED)
    found = [
        *(find_risks_of_version(versions[-1]) if is_readable else ()),
        *(one for each in every for one in each.attempt.risks),
    ]
    found = list({Key.of_risk(each): each for each in found}.values())
    risks = drop_reported(found, [cause for each in records for one in each.attempt.findings for cause in one.causes])
    topology = versions[0].topology if versions else None
    stand_ins = sort_doubts(logbook, policy)
    result = CheckResult(
        logbook.target,
        logbook.requests,
        {name: [each.name for each in topology.dependencies if name in each.users] for name in topology.clients}
        if topology
        else {},
        [_build_scenario(logbook, each, policy) for each in records],
        _tabulate_needs(records),
        doubts=[*stand_ins.open, *coverage.list_doubts(logbook, records)],
        accepted_doubts=list(stand_ins.accepted),
        not_covered=list(dict.fromkeys([*stand_ins.accepted.values(), *coverage.list_gaps(logbook, records)])),
        notes=list(dict.fromkeys(_list_notes(logbook, records))),
        unrestored=logbook.unrestored,
        started_s=logbook.started_s,
        elapsed_s=logbook.elapsed_s,
        is_interrupted=logbook.is_interrupted,
        replay=logbook.replay,
        patch=patches.format_patch(patches.merge_edits(list_passed_fixes(records))),
        refused=logbook.refused,
        risks=[_build_risk(each, policy) for each in risks],
        is_strict=policy.is_strict,
        stand_ins=logbook.stand_ins,
        evidence=logbook.evidence,
        kept=logbook.kept,
        versions={each.name: list_images(each) for each in logbook.versions},
        part=_describe_part(logbook),
        excused=_list_excused([each.attempt for each in every if each.planned == WITHOUT_FAULTS], policy),
    )
    seen = [*map(Spellings.of_risk, found), *stand_ins.seen]
    for attempt in (each.attempt for each in records):
        seen += (Spellings.of_finding(attempt, each, key) for each in attempt.findings for key in each.by_key)
    is_complete = not (result.doubts or result.part) and all(
        each.outcome != "inconclusive" for each in result.scenarios
    )
    return Conclusion(
        logbook, policy, result, records, risks, list(policy.list_outdated(seen, is_complete=is_complete))
    )


def _describe_part(logbook: Logbook) -> str:
    if logbook.share:
        return str(logbook.share) if logbook.share.count > 1 else ""
    return "what --failed repeats" if logbook.repeated else ""


def list_passed_fixes(records: Sequence[Record]) -> list[Fix]:
    """Return the fixes that have passed a trial."""
    tried = (pair for each in records for pair in zip(each.attempt.findings, each.trials, strict=True))
    return patches.drop_superseded(fix for finding, trial in tried if trial.is_fixed for fix in finding.fixes)


def _build_scenario(logbook: Logbook, record: Record, policy: Policy) -> ScenarioResult:
    attempt, planned = record.attempt, record.planned
    findings = [_build_finding(record, *each, policy) for each in zip(attempt.findings, record.trials, strict=True)]
    version = logbook.versions[attempt.run.version].name if logbook.versions else ""
    excused = _list_excused([attempt], policy)
    outcome = (
        "known" if attempt.outcome == "accepted" and any(each.is_known for each in findings) else attempt.outcome
    )
    return ScenarioResult(
        planned.name,
        attempt.run.subject,
        outcome,
        attempt.text,
        findings,
        planned.scenario.goal,
        version,
        excused,
    )


def list_images(version: Version) -> list[str]:
    """Return the images that a version's pods ran, each with its digest."""
    found = set()
    for timeline in version.objects.pods:
        for status in (
            each for each in meta.status(timeline.pod).get("containerStatuses") or () if each.get("imageID")
        ):
            name = find_container(timeline, status["name"]).get("image") or status.get("image", "")
            found.add(f"{name.partition('@')[0]}@{status['imageID'].rpartition('@')[2]}")
    return sorted(found)


def _list_excused(attempts: Sequence[Attempt], policy: Policy) -> list[Excused]:
    claims = (claim for each in attempts for claim in each.account.claimed)
    harms = [
        (one.rule, each) for one, own in claims for each in own if one.rule.effect in (Effect.EXCUSED, Effect.RISK)
    ]
    excused = []
    for (rule, kind), same in group(harms, lambda pair: (pair[0], pair[1].kind)).items():
        excused.append(
            Excused(str(rule), rule.reason, kind.value, len(same), sorted({each.pod for _, each in same} - {""}))
        )
    for attempt, finding in (
        (one, each) for one in attempts for each in one.findings if policy.accepts_finding(one, each)
    ):
        failure, names = finding.failure, join_names(finding.by_key)
        name, reason = (
            ("known", f"{KNOWN}: {names}")
            if policy.knows_finding(attempt, finding)
            else ("accepted", f"you have accepted {names}")
        )
        harm = Kind.LOST_KEY if failure.writes else Kind.FAILED_REQUEST if failure.requests else failure.symptom
        count = failure.size - (finding.rest.failure.size if finding.rest else 0)
        pods = sorted({*failure.pods, *(each.pod for each in failure.requests)} - {""})
        excused.append(Excused(name, reason, harm.value, count, pods))
    return excused


def _build_finding(record: Record, finding: Finding, trial: TrialResult, policy: Policy) -> CheckFinding:
    causes, failure, evidence = finding.causes, finding.failure, record.attempt.evidence
    assert evidence is not None
    return CheckFinding(
        join_names(finding.by_key),
        failure.symptom.value,
        failure.text,
        rule=causes[0].rule if causes else "",
        workload=next(iter(finding.by_key)).workload,
        cause="\n".join(dict.fromkeys(each.text for each in causes)),
        facts=[]
        if causes
        else [*quote_new_lines(evidence, failure), *list_facts(evidence, failure), *evidence.diagnosis.splitlines()],
        advice="\n".join(dict.fromkeys(each.advice for each in causes if each.advice)),
        fix=", and ".join(each.text for each in finding.fixes),
        patch=finding.patch,
        trial=trial.text,
        is_fixed=trial.is_fixed,
        is_accepted=policy.accepts_finding(record.attempt, finding),
        replay=record.decision.replay,
        is_known=policy.knows_finding(record.attempt, finding),
        names=list(map(str, finding.by_key)),
        output=read_output(failure.requests),
    )


def _build_risk(risk: Cause, policy: Policy) -> CheckRisk:
    fix, patch = (risk.fix.text, patches.format_patch(risk.fix.edits)) if risk.fix else ("", "")
    is_accepted = bool(policy.find(Spellings.of_risk(risk)))
    return CheckRisk(
        str(Key.of_risk(risk)), risk.rule, risk.workload, risk.text, risk.advice, fix, patch, is_accepted
    )


def _tabulate_needs(records: Sequence[Record]) -> dict[str, dict[str, dict[str, str]]]:
    needs: dict[str, dict[str, dict[str, str]]] = {}
    for attempt in (each.attempt for each in records if each.planned.scenario.teaches):
        if (evidence := attempt.evidence) and attempt.is_decided:
            for name, need in measure_needs(evidence).items():
                needs.setdefault(name, {}).setdefault(evidence.subject, {})[evidence.kind] = need.text
    return needs


def _list_notes(logbook: Logbook, records: Sequence[Record]) -> Iterator[str]:
    yield from logbook.notes
    for version in logbook.checked:
        for each in version.topology.dependencies:
            # The target's manifests cannot change this, so it is no risk of theirs.
            is_own = each.namespace == version.namespace and each.workload in version.topology.targets
            if each.replicas == 1 and not is_own:
                yield f"{each.name} has one replica, so it is a single point of failure"
    yield from (note for each in records for note in each.attempt.notes)
