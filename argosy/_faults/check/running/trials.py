"""Tries the fixes that are changes to manifests: it applies each, repeats the scenarios, and undoes it."""

import contextlib
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field

from argosy._base.errors import UserError, describe_error
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.attempts import Attempt, Finding
from argosy._faults.check.judging.patches import merge_edits
from argosy._faults.check.judging.records import Record
from argosy._faults.check.logbook import Logbook, Reason, Tried
from argosy._faults.check.planning import Planned
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Edit, Evidence
from argosy._faults.report.model import LABELS
from argosy._kube.objects.errors import ApiError
from argosy._sdk.resource import PatchType
from argosy.deploy.faults.undo.journal import address_of
from argosy.deploy.faults.undo.records import Step


@dataclass(frozen=True)
class Trial:
    """The fix of one finding."""

    logbook: Logbook
    record: Record
    finding: Finding
    evidence: Evidence
    """That of the failure."""
    planned: Planned
    """The scenario that tests the fix."""

    def conclude(self, text: str = "", is_fixed: bool | None = None, run: int | None = None) -> None:
        """Enter the trial's run in the logbook, or why it has none."""
        self.logbook.trials.append(Tried(self.record.planned, self.finding.patch, self.planned, run, text, is_fixed))

    def is_like(self, other: Trial) -> bool:
        """Return whether this failure shows nothing but what the scenario that stands in for it has shown."""
        return (
            self.planned == other.record.planned != self.record.planned
            and not self.record.planned.scenario.has_changed_objects(self.evidence)
            and self.finding.patch == other.finding.patch
            and self.finding.by_key.keys() <= other.finding.by_key.keys()
        )


@dataclass
class Series:
    """The trials of one patch. More may join while it is applied, which saves rolling it out and back again."""

    waiting: deque[Trial] = field(default_factory=deque)
    """Those that have no result yet. The first may be running."""
    runs: dict[int, Attempt] = field(default_factory=dict)
    """The runs with the patch whose results stand, by their numbers."""
    is_served: bool = False
    """Whether it has a cluster, or waits for one."""

    def add(self, trial: Trial) -> None:
        """Let a trial wait, unless its result is known."""
        if not self.conclude_known(trial):
            self.waiting.append(trial)

    def conclude_known(self, trial: Trial) -> bool:
        """Conclude a trial from the runs so far, and return whether that was possible."""
        for number, each in self.runs.items():
            planned = each.run.planned
            if planned == trial.planned or (planned.covers(trial.planned) and each.outcome == "passed"):
                trial.conclude(run=number)
                return True
        return False


async def list_trials(
    attempts: Attempts, records: Sequence[Record], policy: Policy, *, is_wanted: bool
) -> list[Trial]:
    """Return the trials of the fixes that can be tried, and conclude the others. Raises Interrupted."""
    bench, possible = attempts.bench, []
    for record, finding in ((one, each) for one in records for each in one.attempt.findings if each.fixes):
        assert record.attempt.evidence is not None
        planned = _choose_scenario(bench, record.planned, finding)
        trial = Trial(attempts.shared.logbook, record, finding, record.attempt.evidence, planned)
        if not is_wanted:
            trial.conclude("It was not tried, because of --no-fixes")
        elif policy.accepts_finding(record.attempt, finding):
            trial.conclude("It was not tried, because the finding was accepted")
        elif obstacle := _find_obstacle(bench, trial) or await _reproduce(attempts, trial):
            trial.conclude(f"It was not tried, because {obstacle}")
        else:
            possible.append(trial)
    return possible


async def try_fix(attempts: Attempts, series: Series, *, is_alone: bool = True) -> list[Trial]:
    """Apply a series' patch, run its trials until none is waiting, and undo it. Raises Interrupted.

    Unless `is_alone`, return the trials whose results the load of other clusters could explain.
    """
    await attempts.verify_last_pass()  # The patch may replace the pods that it has harmed.
    bench, fixes, doubtful = attempts.bench, series.waiting[0].finding.fixes, list[Trial]()
    bench.say(f"Trying a fix: {', and '.join(each.text for each in fixes)}")
    calm = bench.observer.calm
    calm.end(bench.now())
    calm.is_suspended = True
    async with contextlib.AsyncExitStack() as undoing:
        try:
            for edit in merge_edits(fixes):
                undoing.push_async_callback(bench.application.journal.undo, await _apply(bench, edit))
            doubtful = await _repeat(attempts, series, is_alone=is_alone)
        except (ApiError, UserError) as error:
            await bench.require_cluster()
            while series.waiting:
                series.waiting.popleft().conclude(f"It could not be applied: {describe_error(error)}")
    bench.say("  undid the fix")
    await bench.wait_for_rollouts()
    calm.is_suspended = False
    return doubtful


def _find_obstacle(bench: Bench, trial: Trial) -> str | None:
    owners, edited = bench.application.owners, {each.target for each in merge_edits(trial.finding.fixes)}
    for workload in (each for each in owners.list_workloads() if each.text in edited):
        if workload.text not in (*bench.topology.components, *bench.topology.others):
            return f"it would replace the pods of {workload.text}, which could lose data"
        if resource := owners.find_custom_owner(workload.obj):
            return f"the operator of {resource.text} would revert it"
    return None


def _choose_scenario(bench: Bench, failed: Planned, finding: Finding) -> Planned:
    if failed.scenario.trial_with is None:
        return failed
    edited = (each.target for each in merge_edits(finding.fixes) if each.target in bench.topology.components)
    return Planned.of(failed.scenario.trial_with, next(edited, finding.causes[0].workload))


async def _reproduce(attempts: Attempts, trial: Trial) -> str | None:
    """Say why the stand-in for a scenario that runs only once proves nothing, if it does not fail likewise."""
    failed, own = trial.record.planned, trial.planned
    if not failed.scenario.makes_version:
        return None
    if own.subject not in attempts.bench.topology.components:
        return f"the {failed.name} runs only once"
    attempts.bench.say(f"Running {own.name} {own.subject}, to see whether that fails as the {failed.name} did")
    _, attempt = await attempts.run_once(own, trial.evidence.learnt)
    return None if attempt.findings else f"the {failed.name} runs only once, and a {own.name} does not fail like it"


async def _apply(bench: Bench, edit: Edit) -> Step:
    """Apply an edit, and return the step that undoes it. Raises ApiError or UserError."""
    owners, journal = bench.application.owners, bench.application.journal
    kind, _, name = edit.target.partition("/")
    # A CRD may have the name of a built-in kind.
    if not (found := [each for each in owners.find_resources(kind) if each.group in ("", "apps", "policy")]):
        raise UserError(f"{edit.target} is not of a built-in kind")
    if edit.is_new != (await owners.read(found[0], name) is None):
        raise UserError(f"{edit.target} {'exists already' if edit.is_new else 'does not exist'}")
    address = address_of(found[0], name, owners.namespace)
    text = f"the trial of a fix with {edit.target}"
    if edit.is_new:
        step = await journal.create(text, address, edit.body)
    else:
        step = await journal.patch(text, address, edit.body, patch_type=PatchType.STRATEGIC)
    await journal.others.watch([address])
    return step


async def _repeat(attempts: Attempts, series: Series, *, is_alone: bool) -> list[Trial]:
    """Run the scenarios of the trials while their fix is applied, and return those to be repeated alone."""
    bench, doubtful = attempts.bench, []
    is_ready = await bench.wait_for_rollouts()
    # Somebody's change may have taken the fix away, as a GitOps controller does. No later run counts then either.
    change = await bench.application.journal.others.take_changes()
    while series.waiting:
        trial = series.waiting[0]
        if series.conclude_known(trial):
            pass
        elif change:
            trial.conclude(f"Its trial is inconclusive, because {change}")
            bench.say(f"  the trial is inconclusive, because {change}")
        elif not is_ready:
            trial.conclude(f"With it, the application did not become ready: {bench.describe_trouble()}", False)
            if not is_alone and bench.observer.is_overloaded:
                doubtful.append(trial)
        else:
            number, run = await attempts.run_once(trial.planned, trial.evidence.learnt)
            if run.has_met(Reason.DISTURBED):
                change = run.text
                continue
            trial.conclude(run=number)
            bench.say(f"  {trial.planned.name} with the fix: {LABELS[run.outcome]}")
            if not is_alone and run.may_be_load:
                doubtful.append(trial)
            else:
                series.runs[number] = run
        series.waiting.popleft()
    return doubtful
