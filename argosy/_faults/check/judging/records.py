"""Puts each scenario's outcome together with the runs behind it, and says what its trials and outages have shown."""

from collections.abc import Sequence, Set
from dataclasses import dataclass, replace
from typing import NamedTuple

from argosy._diagnosis.traffic.scene import group
from argosy._faults.check.judging.attempts import Attempt, Finding, assess, settle
from argosy._faults.check.judging.keys import Key
from argosy._faults.check.logbook import Decision, Logbook, Run, Tried
from argosy._faults.check.planning import SCENARIOS, Planned
from argosy._faults.engine import needs
from argosy._faults.engine.learnt import Fact


class TrialResult(NamedTuple):
    """What the trial of a fix has shown."""

    text: str = ""
    is_fixed: bool | None = None
    attempt: Attempt | None = None


@dataclass(frozen=True)
class Record:
    """One scenario, as it was decided."""

    decision: Decision
    attempt: Attempt
    runs: Sequence[Attempt] = ()
    trials: Sequence[TrialResult] = ()
    """That of each finding, once all trials are over."""

    @property
    def planned(self) -> Planned:
        """The scenario."""
        return self.decision.planned

    @property
    def title(self) -> str:
        """Its name with its subject, such as `rollout deployment/api`."""
        return f"{self.planned.name} {self.attempt.run.subject}".strip()


def list_records(logbook: Logbook) -> list[Record]:
    """Return the records of a check that is over, in the order of its plan."""
    relapses = {each.run: each for each in logbook.relapses}
    attempts = [assess(run, relapses.get(number)) for number, run in enumerate(logbook.runs)]
    decisions = sorted(logbook.decisions, key=lambda each: logbook.plan.index(each.planned))
    alone = (settle([attempts[at] for at in each.runs], set(), each.control) for each in decisions if each.runs)
    confirmed = {key for each in alone for key in each.keys}
    tried = {(each.failed, each.patch): each for each in logbook.trials}
    records: list[Record] = []
    for decision in decisions:
        runs = [attempts[at] for at in decision.runs]
        record = build_record(decision, runs, confirmed, records)
        own = ((each, tried.get((decision.planned, each.patch))) for each in record.attempt.findings)
        trials = [describe_trial(logbook, *each) for each in own]
        records.append(replace(record, runs=[*(attempts[at] for at in decision.set_aside), *runs], trials=trials))
    return records


def build_record(
    decision: Decision, runs: Sequence[Attempt], confirmed: Set[Key], earlier: Sequence[Record]
) -> Record:
    """Return a scenario's record. Without runs, it passes only if one of the earlier scenarios covers it."""
    if runs:
        return Record(decision, settle(runs, confirmed, decision.control), runs)
    if cover := find_cover(decision.planned, earlier):
        subject = ", ".join(cover.attempt.evidence.lost_nodes if cover.attempt.evidence else ())
        run = Run(decision.planned, subject, version=cover.attempt.run.version)
        return Record(decision, Attempt(run, "passed", f"covered by {cover.title}"))
    text = "it was skipped for a scenario that covers it, but that has not passed"
    return Record(decision, Attempt(Run(decision.planned, ""), "inconclusive", text))


def find_cover(planned: Planned, records: Sequence[Record]) -> Record | None:
    """Return the scenario whose pass makes another unnecessary, if there is one."""
    return next((each for each in records if each.planned.covers(planned) and each.attempt.outcome == "passed"), None)


def describe_trial(logbook: Logbook, finding: Finding, tried: Tried | None) -> TrialResult:
    """Say what has become of a finding's fix."""
    if tried is None or tried.run is None:
        return TrialResult(tried.text, tried.is_fixed) if tried else TrialResult()
    # No relapse counts against a fix, because that is noticed only after the fix was undone.
    run = assess(logbook.runs[tried.run])
    name = run.run.planned.name
    if run.run.planned != tried.planned:
        is_fixed = True if run.outcome == "passed" else None
        return TrialResult(
            f"With it, {name} {'passed' if is_fixed else 'ran'}, which covers {tried.planned.name}", is_fixed
        )
    left = [cause for each in run.findings for cause in each.causes]
    if left and finding.by_key.keys().isdisjoint(key for each in run.findings for key in each.by_key):
        return TrialResult(f"With it, {name} failed for another reason: {left[0].text}", None, run)
    verb, is_fixed = {"passed": ("passed", True), "failed": ("still failed", False)}.get(
        run.outcome, ("had no verdict", None)
    )
    return TrialResult(f"With it, {name} {verb}: {run.text}", is_fixed, run)


def list_lessons(records: Sequence[Record]) -> frozenset[Fact]:
    """Return what these scenarios have shown about the dependencies."""
    teachers = {each.kind for each in SCENARIOS.values() if each.scenario.teaches}
    facts: list[Fact] = []
    taught = (each.attempt for each in records if each.planned.scenario.teaches)
    for name, own in group(taught, lambda each: each.run.subject).items():
        decided = {
            each.run.planned.kind: each.outcome == "passed" for each in own if each.outcome in ("passed", "failed")
        }
        runs = [each.evidence for each in own if each.evidence]
        facts += needs.learn(name, runs, decided, is_all=teachers <= decided.keys())
    return frozenset(facts)
