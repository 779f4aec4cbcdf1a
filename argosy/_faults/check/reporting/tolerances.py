"""Says what a verdict has let pass, so that nobody takes a pass with exceptions for one without. This is pure."""

from collections.abc import Sequence
from typing import Final

from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.check.result import CheckResult, Excused
from argosy._faults.report.model import Excuse

SINGLETON: Final = "singleton"
"""The name of the allowance for the workloads that the user has declared singletons."""


def describe_condition(result: CheckResult, patches: Sequence[str], skipped: int = 0) -> str:
    """Return what a verdict depends on, such as `only with the patch a.yaml and 1 accepted finding`, if anything."""
    part = f"in {result.part}, which is not a whole check" if result.part else ""
    return ", ".join(filter(None, [part, _describe_exceptions(result, patches, skipped)]))


def _describe_exceptions(result: CheckResult, patches: Sequence[str], skipped: int) -> str:
    parts = []
    if patches:
        parts.append(f"the {'patch' if len(patches) == 1 else 'patches'} {', '.join(patches)}")
    if result.verdict != "passed":
        # Acceptances and singletons cannot have caused a failure, but a patch can.
        return f"with {parts[0]}" if parts else ""
    findings = (each for scenario in result.scenarios for each in scenario.findings)
    if accepted := {
        name for each in findings if each.is_accepted and not each.is_known for name in each.names or [each.id]
    }:
        parts.append(pluralize(len(accepted), "accepted finding"))
    if result.accepted_doubts:
        parts.append(pluralize(len(result.accepted_doubts), "accepted doubt"))
    if result.is_strict and result.risks:  # Other checks pass with their risks anyway.
        parts.append(pluralize(len(result.risks), "accepted risk"))
    if any(each.allowance == SINGLETON for scenario in result.scenarios for each in scenario.excused):
        parts.append("the downtime of declared singletons")
    if skipped:
        parts.append(pluralize(skipped, "skipped scenario"))
    return f"only with {' and '.join(parts)}" if parts else ""


def describe_news(result: CheckResult) -> str:
    """Return what a comparison with the released version has shown, such as `nothing new; 2 known failures`."""
    known = {
        name for scenario in result.scenarios for each in scenario.findings if each.is_known for name in each.names
    }
    parts = ["nothing new"] if result.verdict == "passed" else []
    return "; ".join([*parts, *([pluralize(len(known), "known failure")] if known else [])])


def describe_excused(excused: Excused) -> Excuse:
    """Return the row of a table that says what an allowance has excused."""
    harm = f"{excused.harm.replace('-', ' ')} ({excused.count:,})"
    return Excuse(excused.allowance, harm, ", ".join(excused.pods) or "-", excused.reason)
