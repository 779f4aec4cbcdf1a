"""Judges one run of a scenario, and decides what several runs show together.

One failure may be chance or a busy machine. So a scenario is repeated, and its failure does not count if the
repetitions pass, or if the same requests also fail for a while without any fault.
"""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, replace
from typing import Final

from argosy._faults.check.judging import patches
from argosy._faults.check.judging.keys import Key, sort_causes
from argosy._faults.check.logbook import Reason, Relapse, Run
from argosy._faults.engine.causes.explain import find_causes
from argosy._faults.engine.evidence import Cause, Evidence, Failure, Fix, Request, Symptom
from argosy._faults.engine.judges.judgement import BUSY
from argosy._faults.engine.judges.requests import describe_losses, list_failed, quote_output
from argosy._faults.engine.judges.singletons import allow_singletons
from argosy._faults.engine.judges.stalls import MAX_LONGER_S, list_pauses
from argosy._faults.engine.judges.verdict import judge, may_be_chance
from argosy._faults.report.model import Outcome

MAX_RUNS: Final = 3
MANY_FAILED: Final = 0.5


@dataclass(frozen=True)
class Finding:
    """A failure with its causes."""

    failure: Failure
    by_key: Mapping[Key, Sequence[Cause]]
    """The most important comes first. A key has no causes if none is known."""

    @property
    def causes(self) -> list[Cause]:
        """Those of all its keys."""
        return [cause for each in self.by_key.values() for cause in each]

    @property
    def fixes(self) -> list[Fix]:
        """The changes to manifests that should cure it."""
        return patches.drop_superseded(each.fix for each in self.causes if each.fix)

    @property
    def patch(self) -> str:
        """Those changes as YAML."""
        return patches.format_patch(patches.merge_edits(self.fixes))


@dataclass(frozen=True)
class Attempt:
    """The outcome of a run."""

    run: Run
    outcome: Outcome
    text: str
    findings: Sequence[Finding] = ()
    risks: Sequence[Cause] = ()
    notes: Sequence[str] = ()
    is_busy: bool = False
    """Whether only the load on this machine keeps it from a verdict."""

    @property
    def evidence(self) -> Evidence | None:
        """That of its run."""
        return self.run.evidence

    @property
    def keys(self) -> set[Key]:
        """The main key of each finding, by which two failures count as the same."""
        return {next(iter(each.by_key)) for each in self.findings}

    @property
    def is_explained(self) -> bool:
        """Whether it has failed, and each of its failures has a known cause."""
        return bool(self.findings) and all(each.causes for each in self.findings)

    @property
    def may_be_load(self) -> bool:
        """Whether the work of other clusters could explain why it has not passed."""
        if self.outcome == "failed" and self.evidence:
            return self.evidence.is_overloaded and not all(each.failure.is_certain for each in self.findings)
        return self.outcome == "inconclusive"

    @property
    def needs_control(self) -> bool:
        """Whether so few requests have failed that they might do so without any fault."""
        sent = len(self.evidence.list_sent()) if self.evidence else 0
        failures = (each.failure for each in self.findings)
        return all(0 < len(each.requests) < MANY_FAILED * sent and not each.is_certain for each in failures)

    def has_met(self, reason: Reason) -> bool:
        """Return whether its run has no evidence for this reason."""
        return self.run.obstacle is not None and self.run.obstacle.reason is reason

    def is_proven(self, confirmed: Set[Key]) -> bool:
        """Return whether its failure needs no repetition. `confirmed` are the keys of other scenarios' failures."""
        is_sure = any(each.failure.is_lasting or each.failure.is_certain for each in self.findings)
        return is_sure or self.keys <= confirmed

    def doubt(self, text: str) -> Attempt:
        """Return it without a verdict."""
        return replace(self, outcome="inconclusive", text=text, findings=())


def assess(run: Run, relapse: Relapse | None = None) -> Attempt:
    """Return the outcome that a run shows, with the causes of its failures."""
    planned, evidence = run.planned, run.evidence
    if evidence is None:
        assert run.obstacle is not None
        reason, text = run.obstacle.reason, run.obstacle.text
        if reason in (Reason.DOES_NOT_APPLY, Reason.TOO_FEW_NODES):
            return Attempt(run, "not covered", text)
        return Attempt(run, "inconclusive", f"it was not run, because {text}" if reason is Reason.UNHEALTHY else text)
    judgement = judge(evidence, [allow_singletons(planned.scenario.judges)])
    passed = Attempt(
        run, "passed", "; ".join([evidence.text, *judgement.covered]), (), judgement.risks, judgement.notes
    )
    if judgement.findings:
        findings = [_explain(run, evidence, each) for each in judgement.findings]
        text = "; ".join(each.text for each in judgement.findings)
        # Other scenarios are repeated to rule out chance.
        is_unexplained = all(not each.causes and may_be_chance(evidence, each.failure) for each in findings)
        if planned.scenario.makes_version and is_unexplained:
            return passed.doubt(
                f"{text}, but nothing links that to the step, and it runs only once; repeat it to be sure"
            )
        return replace(passed, outcome="failed", text=text, findings=findings)
    if judgement.doubts:
        return replace(passed.doubt(judgement.doubts[0]), is_busy=judgement.is_busy)
    if judgement.gaps:
        return replace(passed, outcome="not covered", text=judgement.gaps[0])
    if relapse is None:
        return passed
    text = f"afterwards, the check had to replace pods: {relapse.trouble}"
    if relapse.is_overloaded:
        return passed.doubt(f"{BUSY}: {text}")
    failure = Failure(Symptom.NOT_RECOVERED, text, is_lasting=True)
    finding = Finding(failure, sort_causes(planned, evidence, failure, ()))
    return replace(passed, outcome="failed", text=text, findings=[finding])


def _explain(run: Run, evidence: Evidence, failure: Failure) -> Finding:
    causes = run.planned.scenario.explain(evidence, failure, find_causes(evidence, failure))
    quoting = replace(failure, text=failure.text + quote_output(failure.requests))
    return Finding(quoting, sort_causes(run.planned, evidence, failure, causes))


def needs_another(attempts: Sequence[Attempt], confirmed: Set[Key]) -> bool:
    """Return whether a scenario must run again before its outcome can be trusted."""
    last, failed = attempts[-1], [each for each in attempts if each.outcome == "failed"]
    if len(attempts) >= MAX_RUNS or last.run.planned.scenario.makes_version or last.has_met(Reason.DISTURBED):
        return False
    if not failed:
        return last.is_busy
    return len(failed) == 1 and not failed[0].is_proven(confirmed) and not last.has_met(Reason.UNHEALTHY)


def settle(attempts: Sequence[Attempt], confirmed: Set[Key], control: Sequence[Request] = ()) -> Attempt:
    """Return the outcome of a scenario's runs. `control` has the requests that were sent without faults."""
    last, failed = attempts[-1], [each for each in attempts if each.outcome == "failed"]
    if not failed or last.has_met(Reason.DISTURBED):
        return last
    if last is failed[-1] or len(failed) > 1 or failed[0].is_proven(confirmed):
        return _compare(failed[-1], control)
    if last.run.obstacle and last.has_met(Reason.UNHEALTHY):  # The failure has left nothing to repeat it on.
        text = f"{failed[0].text}, and afterwards {last.run.obstacle.text}"
        return (
            failed[0].doubt(f"{BUSY}: {text}") if last.run.obstacle.is_overloaded else replace(failed[0], text=text)
        )
    return failed[0].doubt(f"it failed in only one of {len(attempts)} runs: {failed[0].text}")


def _compare(attempt: Attempt, control: Sequence[Request]) -> Attempt:
    """Return a failed attempt, or an inconclusive one if its few errors also occur without any fault."""
    if not attempt.needs_control:
        return attempt
    if failed := list_failed(control):
        return attempt.doubt(f"{attempt.text}, but {describe_losses(failed, control)} even without faults")
    pauses = (pause for name in {each.name for each in control} for pause in list_pauses(control, name))
    is_stall = all(each.failure.symptom is Symptom.STALL for each in attempt.findings)
    if is_stall and any(each.length_s >= MAX_LONGER_S / 2 for each in pauses):
        return attempt.doubt(f"{attempt.text}, but answers stop even without faults")
    return attempt
