"""Judges one run of a scenario, and decides what several runs show together.

One failure may be chance or a busy machine. So a scenario is repeated, and its failure does not count if the
repetitions pass, or if the same requests also fail for a while without any fault. What the user has accepted is
left out of all this, so that it can neither confirm nor hide another failure.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from typing import Final

from argosy._faults.check.judging import patches
from argosy._faults.check.judging.keys import Key, sort_causes
from argosy._faults.check.logbook import Reason, Relapse, Run
from argosy._faults.engine.account.allowances import Account
from argosy._faults.engine.account.verdict import draw_account, judge, may_be_chance
from argosy._faults.engine.causes.explain import find_causes, find_rest
from argosy._faults.engine.causes.logs import quote_new_lines
from argosy._faults.engine.evidence import Category, Cause, Evidence, Failure, Fix, Request, Symptom
from argosy._faults.engine.judges.judgement import BUSY
from argosy._faults.engine.judges.requests import describe_losses, list_failed
from argosy._faults.engine.judges.stalls import MAX_LONGER_S, list_pauses
from argosy._faults.report.model import Outcome

MAX_RUNS: Final = 3
MAX_RARE: Final = 3
MANY_FAILED: Final = 0.5
MAX_UNEXPLAINED_SHARE: Final = 0.2
"""If the causes of a failure leave more of it unexplained, that part is a finding from the start."""


@dataclass(frozen=True)
class Finding:
    """A failure with its causes."""

    failure: Failure
    by_key: Mapping[Key, Sequence[Cause]]
    """The most important comes first. A key has no causes if none is known."""
    rest: Finding | None = None
    """The little that its causes do not explain. It becomes a finding when they are accepted."""

    @property
    def is_slight(self) -> bool:
        """Whether it is a single lost request in each of a few pods, or a pod that was unready for a while."""
        failure, lost = self.failure, self.failure.requests
        # Each pod that stops is another chance for the same race.
        are_single = len({each.pod for each in lost}) == len(lost) <= MAX_RARE and not any(
            each.is_command for each in lost
        )
        is_rare = failure.symptom is Symptom.LOST_REQUESTS and are_single
        return not failure.is_lasting and (is_rare or failure.symptom is Symptom.UNREADY)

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
    account: Account = field(default_factory=Account)
    otherwise: Attempt | None = None
    """What it is without its findings, if it has any."""

    @property
    def evidence(self) -> Evidence | None:
        """That of its run."""
        return self.run.evidence

    @property
    def keys(self) -> set[Key]:
        """The main key of each finding, by which two failures count as the same."""
        return {next(iter(each.by_key)) for each in self.findings}

    @property
    def is_decided(self) -> bool:
        """Whether it has shown what the application does."""
        return self.outcome in ("passed", "failed", "accepted")

    @property
    def is_explained(self) -> bool:
        """Whether it has failed, and each of its failures has a known cause."""
        return bool(self.findings) and all(each.causes for each in self.findings)

    @property
    def has_broken(self) -> bool:
        """Whether it has not left the application working."""
        return not self.evidence or bool(self.evidence.trouble or self.evidence.stuck)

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
        # A cause has tied the failure to a change, after which the application is no longer the same.
        is_tied = self.run.planned.scenario.makes_version and self.is_explained
        is_calm = self.run.planned.category is Category.CALM
        return not (is_calm or is_tied) and all(
            0 < len(each.requests) < MANY_FAILED * sent and not each.is_certain for each in failures
        )

    def has_met(self, reason: Reason) -> bool:
        """Return whether its run has no evidence for this reason."""
        return self.run.obstacle is not None and self.run.obstacle.reason is reason

    def is_proven(self, confirmed: Set[Key]) -> bool:
        """Return whether its failure needs no repetition. `confirmed` are the keys of other scenarios' failures."""
        is_sure = any(each.failure.is_lasting or each.failure.is_certain for each in self.findings)
        return is_sure or not self.keys.isdisjoint(confirmed)

    def doubt(self, text: str) -> Attempt:
        """Return it without a verdict."""
        return replace(self, outcome="inconclusive", text=text, findings=(), otherwise=None)

    def fail(self, findings: Sequence[Finding]) -> Attempt:
        """Return it with these findings in place of its own. If there are none, that is no failure."""
        base = self.otherwise or self
        text = "; ".join(each.failure.text for each in findings)
        return (
            replace(base, outcome="failed", text=text, findings=findings, is_busy=False, otherwise=base)
            if findings
            else base
        )


type Accepts = Callable[[Attempt, Finding], bool]


def accept_nothing(_attempt: Attempt, _finding: Finding) -> bool:
    """Stand in for the user's policy."""
    return False


def assess(run: Run, relapse: Relapse | None = None) -> Attempt:
    """Return the outcome that a run shows, with the causes of its failures."""
    scenario, evidence = run.planned.scenario, run.evidence
    if evidence is None:
        assert run.obstacle is not None
        reason, text = run.obstacle.reason, run.obstacle.text
        if reason in (Reason.DOES_NOT_APPLY, Reason.TOO_FEW_NODES, Reason.SKIPPED):
            return Attempt(run, "not covered", text)
        return Attempt(run, "inconclusive", f"it was not run, because {text}" if reason is Reason.UNHEALTHY else text)
    account = draw_account(evidence, scenario.allowers)
    judgement = judge(evidence, account, scenario.judges)
    text = "; ".join([evidence.text, *judgement.covered])
    attempt = Attempt(run, "passed", text, (), judgement.risks, judgement.notes, account=account)
    findings = [finding for each in judgement.findings for finding in _explain(run, evidence, each)]
    if judgement.doubts:
        attempt = replace(attempt.doubt(judgement.doubts[0]), is_busy=judgement.is_busy)
    elif judgement.gaps:
        attempt = replace(attempt, outcome="not covered", text=judgement.gaps[0])
    elif relapse:
        failure = Failure(
            Symptom.NOT_RECOVERED, f"afterwards, the check had to replace pods: {relapse.trouble}", is_lasting=True
        )
        if relapse.is_overloaded:
            attempt = attempt.doubt(f"{BUSY}: {failure.text}")
        else:
            findings.append(Finding(failure, sort_causes(run.planned, evidence, failure, ())))
    return attempt.fail(findings)


def _explain(run: Run, evidence: Evidence, failure: Failure) -> Iterator[Finding]:
    def build(failure: Failure, usual: list[Cause]) -> Finding:
        causes = run.planned.scenario.explain(evidence, failure, usual)
        if causes and (quoted := quote_new_lines(evidence, failure)):
            causes = [replace(causes[0], text="; ".join([causes[0].text, *quoted])), *causes[1:]]
        return Finding(failure, sort_causes(run.planned, evidence, failure, causes))

    finding, rest = build(failure, find_causes(evidence, failure)), find_rest(evidence, failure)
    if rest is None or rest.size <= MAX_UNEXPLAINED_SHARE * failure.size:
        yield replace(finding, rest=build(rest, []) if rest else None)
    else:
        left = {id(each) for each in (*rest.requests, *rest.writes)}
        requests = [each for each in failure.requests if id(each) not in left]
        writes = [each for each in failure.writes if id(each) not in left]
        text = f"{failure.text}, of which {failure.size - rest.size} had a known cause"
        own = replace(failure, text=text, requests=requests, writes=writes)
        yield from (replace(finding, failure=own), build(rest, []))


def _sort_findings(attempt: Attempt, accepts: Accepts) -> tuple[Attempt, list[Finding]]:
    """Return an attempt with only the findings that count, and the accepted ones."""
    accepted = [each for each in attempt.findings if accepts(attempt, each)]
    rests = [each.rest for each in accepted if each.rest]
    accepted += [each for each in rests if accepts(attempt, each)]
    counting = [each for each in (*attempt.findings, *rests) if not accepts(attempt, each)]
    return attempt.fail(counting) if accepted else attempt, accepted


def needs_another(attempts: Sequence[Attempt], confirmed: Set[Key], accepts: Accepts = accept_nothing) -> bool:
    """Return whether a scenario must run again before its outcome can be trusted."""
    counting = [_sort_findings(each, accepts)[0] for each in attempts]
    last, failed = counting[-1], [each for each in counting if each.findings]
    if len(attempts) >= MAX_RUNS or last.run.planned.scenario.makes_version or last.has_met(Reason.DISTURBED):
        return False
    if not failed:
        return last.is_busy
    return len(failed) == 1 and not failed[0].is_proven(confirmed) and not last.has_met(Reason.UNHEALTHY)


def settle_unaccepted(
    attempts: Sequence[Attempt], confirmed: Set[Key], control: Sequence[Request], accepts: Accepts
) -> Attempt:
    """Return the outcome of a scenario's runs, as if nothing that is accepted had happened."""
    counting = [_sort_findings(each, accepts)[0] for each in attempts]
    last, failed = counting[-1], [each for each in counting if each.findings]
    if not failed or last.has_met(Reason.DISTURBED):
        return last
    first, evidence = failed[0], failed[0].evidence
    if evidence and first.run.planned.scenario.makes_version:  # Other scenarios are repeated to rule out chance.
        is_chance = all(not each.causes and may_be_chance(evidence, each.failure) for each in first.findings)
        doubt = f"nothing links that to the {first.run.planned.name}, and it runs only once"
        text = f"{first.text}, but {doubt}; repeat it to be sure"
        return first.doubt(text) if is_chance else _compare(first, control)
    if len(failed) > 1 or first.is_proven(confirmed):
        return _compare(failed[-1], control)
    if all(each.is_slight for each in first.findings):
        if sum(each.outcome == "passed" for each in counting) == MAX_RUNS - 1:
            passed = next(each for each in reversed(counting) if each.outcome == "passed")
            return replace(passed, risks=[*passed.risks, *(_describe_rarity(first, each) for each in first.findings)])
    elif last is first:
        return _compare(first, control)
    if last.run.obstacle and last.has_met(Reason.UNHEALTHY):  # The failure has left nothing to repeat it on.
        text = f"{first.text}, and afterwards {last.run.obstacle.text}"
        return first.doubt(f"{BUSY}: {text}") if last.run.obstacle.is_overloaded else replace(first, text=text)
    if len(attempts) == 1:
        return first.doubt(f"{first.text}, and it was not repeated to rule out chance")
    return first.doubt(f"it failed in only one of {len(attempts)} runs: {first.text}")


def settle(
    attempts: Sequence[Attempt],
    confirmed: Set[Key],
    control: Sequence[Request] = (),
    accepts: Accepts = accept_nothing,
) -> Attempt:
    """Return the outcome of a scenario's runs. `control` has the requests that were sent without faults."""
    settled = settle_unaccepted(attempts, confirmed, control, accepts)
    own = next(each for each in attempts if each.run is settled.run)
    if settled.findings or settled.outcome == "inconclusive":
        return replace(settled, findings=[*settled.findings, *_sort_findings(own, accepts)[1]])
    # A finding's requests and pods are those of its own run.
    for each in (own, *reversed(attempts)):
        if accepted := _sort_findings(each, accepts)[1]:
            return replace(each.fail(accepted), outcome="accepted", risks=settled.risks)
    return settled


def _describe_rarity(attempt: Attempt, finding: Finding) -> Cause:
    rule = "rare-unreadiness" if finding.failure.symptom is Symptom.UNREADY else "rare-lost-request"
    text = f"in one of {MAX_RUNS} runs of {attempt.run.planned.name}, {finding.failure.text}"
    text += "".join(f": {each.text}" for each in finding.causes[:1])
    advice = next((each.advice for each in finding.causes if each.advice), "Raise --rate to see whether it recurs.")
    return Cause(rule, next(iter(finding.by_key)).workload, text, advice)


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
