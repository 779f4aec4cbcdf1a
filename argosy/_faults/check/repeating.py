"""Finds the last saved run of a check, and chooses the scenarios that `--failed` repeats."""

import contextlib
import os
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Final

from argosy._base.errors import UserError
from argosy._faults.check.judging.acceptance import Policy, Spellings
from argosy._faults.check.judging.conclusion import Conclusion, conclude
from argosy._faults.check.judging.records import Record
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.options import CheckOptions
from argosy._faults.check.planning import WITHOUT_FAULTS, Planned, parse_planned, plan_change
from argosy._faults.check.reporting import saved_run
from argosy._faults.check.selection import list_foundations
from argosy._faults.engine.learnt import Learnt
from argosy.deploy.lifecycle.known_secrets import redact_output

MAX_READ: Final = 100
"""How many of the newest saved runs are searched. Several applications may have theirs in one directory."""


def repeat_failed(options: CheckOptions, logbook: Logbook) -> CheckOptions:
    """Return the options that repeat what the last run has not passed, and enter that in the logbook.

    Raises UserError if there is no such run, or nothing to repeat.
    """
    path, last = _find_last(logbook)
    conclusion = conclude(last, options.policy or Policy())
    if conclusion.result.verdict == "passed":
        raise UserError(f"--failed has nothing to repeat, because the last run has passed ({path}); leave it out")
    chosen, learnt = choose_repeats(conclusion)
    if not chosen:
        logbook.notes.append(f"--failed runs all scenarios, because none has begun in {path}")
        return options
    logbook.repeated = chosen
    logbook.notes.append(f"--failed has repeated {', '.join(chosen)} from {path}")
    return replace(options, only=chosen, selection=list(map(parse_planned, chosen)), known=learnt)


def _find_last(logbook: Logbook) -> tuple[Path, Logbook]:
    directory, own = Path(logbook.report).parent, (redact_output(logbook.origin), redact_output(logbook.target))
    found = []
    for path in directory.glob(f"*{saved_run.SUFFIX}"):
        with contextlib.suppress(FileNotFoundError):
            found.append((path.stat().st_mtime_ns, path))
    for _, path in sorted(found, reverse=True)[:MAX_READ]:
        # One that cannot be read is an error, because an older one may lack the last failures.
        last = saved_run.read(os.fspath(path)).logbook
        if (last.origin, last.target) == own:
            return path, last
    raise UserError(f"--failed found no saved run of {logbook.target} in {directory}; run the check without it first")


def choose_repeats(conclusion: Conclusion) -> tuple[list[str], Learnt]:
    """Return the values of `--only` for a run that has not passed, and the lessons that they start with.

    There are none if the whole check has to run.
    """
    last = conclusion.logbook
    if not last.plan or (not last.is_finished and WITHOUT_FAULTS not in last.plan and not last.only):
        return last.repeated, Learnt()  # It has ended before it knew its scenarios.
    decided = {each.planned for each in last.decisions}
    wanted = {each.planned for each in conclusion.records if _has_not_passed(each, conclusion.policy)}
    wanted |= set(last.plan) - decided - {WITHOUT_FAULTS}
    # A doubt about the whole check, or a risk in the manifests, shows without any fault.
    wanted = wanted or {WITHOUT_FAULTS}
    # What a dependency's faults have taught still holds, unless one of them is among the failures.
    outdated = {each.subject for each in wanted if each.scenario.teaches}
    wanted |= set(_list_needed(wanted, last, outdated))
    evidence = (each.evidence for each in last.runs if each.planned in wanted)
    facts = frozenset(one for each in evidence if each for one in each.learnt.facts if one.dependency not in outdated)
    ordered = [*(each for each in last.plan if each in wanted), *(wanted - set(last.plan))]
    return list(dict.fromkeys(str(each.follows or each) for each in ordered)), Learnt(facts)


def _has_not_passed(record: Record, policy: Policy) -> bool:
    is_at_risk = policy.is_strict and not all(policy.find(Spellings.of_risk(each)) for each in record.attempt.risks)
    return is_at_risk or record.attempt.outcome in ("failed", "inconclusive")


def _list_needed(wanted: set[Planned], last: Logbook, outdated: set[str]) -> Iterator[Planned]:
    """Yield the steps that have made the version which failed, and the faults whose lessons are outdated."""
    # The change from the released version has a cluster of its own, so nothing builds on it.
    plan = [each for each in last.plan if each not in plan_change()]
    for each in (one for planned in wanted for one in list_foundations(planned, plan)):
        if each.scenario.makes_version or (each.scenario.teaches and each.subject in outdated):
            yield each
