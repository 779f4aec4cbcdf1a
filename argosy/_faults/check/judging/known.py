"""Says which failures the released version has too, and which scenarios must run there to find that out."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from argosy._faults.check.judging.acceptance import Known
from argosy._faults.check.judging.attempts import assess
from argosy._faults.check.judging.records import Record
from argosy._faults.check.logbook import Logbook
from argosy._faults.check.planning import Planned
from argosy._faults.engine.causes.explain import find_causes
from argosy._faults.engine.evidence import Category


def list_counterparts(record: Record) -> list[Planned]:
    """Return the scenarios that could show a failure on the released version."""
    planned = record.planned
    if not planned.scenario.makes_version:
        return [replace(planned, follows=None)] if record.attempt.findings and record.decision.runs else []
    if record.attempt.has_broken:  # However old the reason is, this version could not be deployed.
        return []
    # A change cannot be repeated, but the pods that it replaces may have an old weakness that any rollout shows.
    failures = (each.failure for each in record.attempt.findings)
    brief = [each for each in failures if not (each.is_lasting or each.is_certain)]
    as_rollout = record.attempt.evidence and replace(record.attempt.evidence, category=Category.CHANGE)
    keys = {(key.rule, key.workload) for each in record.attempt.findings for key in each.by_key}
    causes = (cause for each in brief if as_rollout for cause in find_causes(as_rollout, each))
    workloads = dict.fromkeys(each.workload for each in causes if (each.rule, each.workload) in keys)
    return [Planned.of(stand_in, each) for each in workloads if (stand_in := planned.scenario.trial_with)]


def list_known(logbook: Logbook, records: Sequence[Record]) -> Iterator[Known]:
    """Yield what the released version has shown in the counterparts of these scenarios."""
    runs = [(each.planned, assess(logbook.runs[at])) for each in logbook.comparisons for at in each.runs]
    for record in records:
        wanted = list_counterparts(record)
        for finding in (each for planned, attempt in runs if planned in wanted for each in attempt.findings):
            for one in filter(None, (finding, finding.rest)):
                yield from (Known(record.planned, key, one.failure.size) for key in one.by_key)
