"""Regroups a check's findings and risks by their keys, so that the report explains each once. This is pure."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import group
from argosy._faults.check.judging import patches
from argosy._faults.check.judging.acceptance import Acceptance, Spellings, describe_reasons
from argosy._faults.check.judging.conclusion import Conclusion, list_passed_fixes
from argosy._faults.check.judging.keys import Key, join_names
from argosy._faults.check.judging.records import Record
from argosy._faults.check.reporting.lost_keys import LostKey, list_lost_keys, tabulate_lost_keys
from argosy._faults.check.reporting.plots import draw_run
from argosy._faults.check.result import CheckFinding
from argosy._faults.engine.evidence import Cause, Fix
from argosy._faults.report.model import Problem, Risk, Showing

BRIEF_OUTPUT_LINES: Final = 4


class _Sighting(NamedTuple):
    """One key of one finding."""

    record: Record
    finding: CheckFinding
    key: Key
    causes: Sequence[Cause]
    acceptances: Sequence[Acceptance]
    lost_keys: Sequence[LostKey]


def list_problems(conclusion: Conclusion, *, is_brief: bool = False) -> list[Problem]:
    """Return the problems: the program's, those without a cause, the manifests', and last the accepted ones.

    With `is_brief`, workloads that need the same kind of fix share a problem, which has as few lines as possible.
    """
    sightings = []
    for record, scenario in zip(conclusion.records, conclusion.result.scenarios, strict=True):
        for finding, public in zip(record.attempt.findings, scenario.findings, strict=True):
            for key, causes in finding.by_key.items():
                acceptances = conclusion.policy.find_for(record.attempt, finding, key)
                lost = list_lost_keys(record, finding.failure)
                sightings.append(_Sighting(record, public, key, causes, acceptances, lost))

    def name_group(each: _Sighting) -> tuple[bool, Key]:
        # One mistake may show with each dependency, and has the same fix for all of them.
        shared = Key(each.key.rule, "" if is_brief else each.key.workload)
        return bool(each.acceptances), shared if each.causes else each.key._replace(workload="")

    passed = list_passed_fixes(conclusion.records)
    groups = enumerate(group(sightings, name_group).values(), 1)
    problems = [_build(number, same, passed, is_brief=is_brief) for number, same in groups]
    return sorted(
        problems, key=lambda each: (each.is_accepted, each.is_fixed is True, bool(each.fix), not each.advice)
    )


def _show(sighting: _Sighting) -> Showing:
    title, cause = sighting.record.title, "; and ".join(each.text for each in sighting.causes)
    if cause and sighting.acceptances and not sighting.finding.is_accepted:
        return Showing(title, cause)  # The failure has another cause too, so its own text is not what is accepted.
    return Showing(title, sighting.finding.text, cause or None)


def _build(number: int, sightings: list[_Sighting], passed: list[Fix], *, is_brief: bool) -> Problem:
    first, causes = sightings[0], [cause for each in sightings for cause in each.causes]
    showings = list(dict.fromkeys(map(_show, sightings)))
    problem = Problem(join_names(each.key for each in sightings), showings, bool(first.acceptances))
    problem.names = list(dict.fromkeys(str(each.key) for each in sightings))
    problem.is_known = any(each.is_known for each in first.acceptances)
    problem.reason = describe_reasons(one for each in sightings for one in each.acceptances)
    if not causes:
        facts = first.finding.facts
        problem.explanation = ["No cause was found." + (" This was observed:" if facts else ""), *facts]
    problem.output = first.finding.output
    problem.advice = next((each.advice for each in causes if each.advice), None)
    _add_fix(problem, [each for each in sightings if any(one.fix for one in each.causes)], passed, is_brief=is_brief)
    if is_brief:
        problem.explanation = problem.explanation[:2]
        problem.output = "\n".join(problem.output.splitlines()[-BRIEF_OUTPUT_LINES:])
        if others := sorted({each.workload for each in causes} - {each.workload for each in causes[:1]}):
            showings[0] = showings[0]._replace(cause=f"{showings[0].cause}; likewise {', '.join(others)}")
    else:
        showings[0] = showings[0]._replace(plot=draw_run(first.record.attempt))
        problem.replay = first.finding.replay
        problem.table = tabulate_lost_keys(f"lost-{number}", [key for each in sightings for key in each.lost_keys])
    return problem


def _add_fix(problem: Problem, sightings: list[_Sighting], passed: list[Fix], *, is_brief: bool) -> None:
    """Add the fix that has passed a trial, or else the one that was proposed, with the outcomes of its trials."""
    if not sightings:
        return
    chosen = [each for each in sightings if each.finding.is_fixed] or sightings
    own = [cause.fix for each in chosen for cause in each.causes if cause.fix]
    # Another cause may need more of the same, and two amounts would contradict each other.
    greater = [fix for fix in passed if any(patches.includes(fix, each) for each in own)]
    fixes = patches.drop_superseded([*greater, *own])
    problem.fix = ", and ".join(each.text for each in fixes)
    verdicts = {each.finding.is_fixed for each in sightings}
    problem.is_fixed = next((each for each in (True, False) if each in verdicts), None)
    problem.trials = list(dict.fromkeys(each.finding.trial or "The check did not try it" for each in sightings))
    if problem.is_fixed is None:
        problem.patch = (patches.format_briefly if is_brief else patches.format_patch)(patches.merge_edits(fixes))
    if is_brief:
        problem.trials = [each.finding.trial for each in chosen if each.finding.trial][:1]


def list_risks(conclusion: Conclusion, *, is_brief: bool = False) -> list[Risk]:
    """Return the risks for a report. With `is_brief`, those of one rule share a line, and accepted ones have none."""
    shown = []
    for risk, public in zip(conclusion.risks, conclusion.result.risks, strict=True):
        remedy = f"Fix (not tried): {public.fix}." if risk.fix else f"Advice: {risk.advice}"
        brief_patch = patches.format_briefly(risk.fix.edits) if risk.fix else None
        is_failure = conclusion.policy.is_strict and not public.is_accepted
        reason = describe_reasons(conclusion.policy.find(Spellings.of_risk(risk)))
        name = f"{risk.rule} {risk.workload}"
        own = Risk(
            public.id,
            name,
            risk.text,
            remedy,
            public.patch or None,
            brief_patch,
            public.is_accepted,
            is_failure,
            reason,
        )
        shown.append((risk, own))
    if not is_brief:
        return [each for _, each in shown]
    merged = []
    for same in group((pair for pair in shown if not pair[1].is_accepted), lambda pair: pair[0].rule).values():
        (_, first), *others = same
        text = first.text + (f"; likewise {', '.join(risk.workload for risk, _ in others)}" if others else "")
        if any(risk.fix for risk, _ in same):
            text += "; the report has the patch"
        names = join_names(Key.of_risk(risk) for risk, _ in same)
        merged.append(replace(first, id=names, text=text, remedy="", brief_patch=None))
    return merged
