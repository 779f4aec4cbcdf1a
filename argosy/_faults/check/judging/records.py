"""Puts each scenario's outcome together with the runs behind it, and says what its trials and outages have shown."""

from collections.abc import Iterator, Sequence, Set
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from argosy._diagnosis.traffic.scene import group
from argosy._faults.check.judging.attempts import Accepts, Attempt, Finding, accept_nothing, assess, settle
from argosy._faults.check.judging.keys import Key
from argosy._faults.check.logbook import Decision, Logbook, Run, Tried
from argosy._faults.check.planning import SCENARIOS, WITHOUT_FAULTS, Planned
from argosy._faults.engine import needs
from argosy._faults.engine.evidence import Cause, Evidence, Failure, Symptom
from argosy._faults.engine.learnt import Fact

_WORST_FIRST: Final = ("failed", "inconclusive", "at risk", "accepted", "passed", "not covered")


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


def list_records(logbook: Logbook, accepts: Accepts = accept_nothing) -> list[Record]:
    """Return the records of a check that is over, in the order of its plan."""
    relapses = {each.run: each for each in logbook.relapses}
    attempts = [assess(run, relapses.get(number)) for number, run in enumerate(logbook.runs)]
    decisions = sorted(logbook.decisions, key=lambda each: logbook.plan.index(each.planned))
    alone = (
        settle([attempts[at] for at in each.runs], set(), each.control, accepts) for each in decisions if each.runs
    )
    confirmed = {key for each in alone for key in each.keys}
    tried = {(each.failed, each.patch): each for each in logbook.trials}
    records: list[Record] = []
    for decision in decisions:
        runs = [attempts[at] for at in decision.runs]
        record = build_record(decision, runs, confirmed, records, accepts)
        own = ((each, tried.get((decision.planned, each.patch))) for each in record.attempt.findings)
        trials = [describe_trial(logbook, *each) for each in own]
        records.append(replace(record, runs=[*(attempts[at] for at in decision.set_aside), *runs], trials=trials))
    return [*_list_defects(logbook, accepts), *records]


def _list_defects(logbook: Logbook, accepts: Accepts) -> Iterator[Record]:
    """Yield the record of what is wrong with the objects themselves, which needs no fault to show."""
    if not logbook.defects:
        return
    planned, findings = WITHOUT_FAULTS, []
    for each in logbook.defects:
        failure = Failure(
            Symptom.STUCK, f"{each.workload} could never start", is_certain=True, workload=each.workload
        )
        findings.append(Finding(failure, {Key(each.rule, each.workload): [each]}))
    run = Run(planned, "", Evidence(planned.name, planned.category, "", ""))
    attempt = settle([Attempt(run, "passed", "").fail(findings)], set(), (), accepts)
    yield Record(Decision(planned, replay=logbook.replay), attempt, trials=[TrialResult()] * len(findings))


def list_shown(records: Sequence[Record], only: Sequence[Planned]) -> list[Record]:
    """Return the records that a report lists. The time without faults must add something, or be asked for."""
    shown = []
    for same in group(
        (each for each in records if each.planned != WITHOUT_FAULTS), lambda each: each.planned
    ).values():
        # Several shards run a scenario if others build on it. The worst counts, and any that has found more.
        worst, *others = sorted(same, key=lambda each: _WORST_FIRST.index(each.attempt.outcome))
        shown += [worst, *(each for each in others if not each.attempt.keys <= worst.attempt.keys)]
    calm = (each for each in records if each.planned == WITHOUT_FAULTS)
    for record in sorted(calm, key=lambda each: _WORST_FIRST.index(each.attempt.outcome)):
        attempt, listed = record.attempt, [each.attempt.outcome for each in shown if each.planned == WITHOUT_FAULTS]
        has_news = not attempt.keys <= {key for each in shown for key in each.attempt.keys}
        is_doubt = attempt.outcome == "inconclusive" and attempt.outcome not in listed
        if has_news or is_doubt or (WITHOUT_FAULTS in only and not listed):
            shown.append(record)
    return shown


def demote(record: Record) -> Record:
    """Return a record whose failure is a risk, and whose doubt a gap, if its scenario says so."""
    attempt, rule = record.attempt, record.planned.scenario.risk
    if not rule or attempt.outcome not in ("failed", "inconclusive"):
        return record
    if attempt.outcome == "inconclusive":
        return replace(record, attempt=replace(attempt, outcome="not covered", findings=()), trials=())
    first = attempt.findings[0]
    problem = "the change cannot be rolled back" if first.failure.is_lasting else "a rollback does harm"
    text = "; ".join([f"{problem}: {first.failure.text}", *(each.text for each in first.causes[:1])])
    advice = "Keep what the released version needs until a later release, or plan to fix forward."
    risk = Cause(rule, next(iter(first.by_key)).workload, text, advice)
    return replace(
        record, attempt=replace(attempt, outcome="at risk", findings=(), risks=[*attempt.risks, risk]), trials=()
    )


def build_record(
    decision: Decision, runs: Sequence[Attempt], confirmed: Set[Key], earlier: Sequence[Record], accepts: Accepts
) -> Record:
    """Return a scenario's record. Without runs, it passes only if one of the earlier scenarios covers it."""
    if runs:
        return Record(decision, settle(runs, confirmed, decision.control, accepts), runs)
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
        decided = {each.run.planned.kind: each.outcome == "passed" for each in own if each.is_decided}
        runs = [each.evidence for each in own if each.evidence]
        facts += needs.learn(name, runs, decided, is_all=teachers <= decided.keys())
    return frozenset(facts)
