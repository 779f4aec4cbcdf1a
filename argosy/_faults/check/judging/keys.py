"""The one identity of a finding or a risk, by which it is accepted, grouped and compared.

Users commit these names, so a key holds nothing that differs between runs, such as the name of a pod or a node.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from argosy._faults.check.planning import Planned
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.evidence import Cause, Evidence, Failure

_EARLY_EXIT: Final = "exits-while-endpoint"
_WITH_EARLY_EXIT: Final = ("cuts-requests-in-flight", "drops-kept-connections")
"""An early exit shows these in some runs and not in others, so keys of their own would make a check flaky."""


class Key(NamedTuple):
    """What is wrong, with which workload, and during the fault of which dependency."""

    rule: str
    """That of the cause, or else the symptom with its scenario, as in `lost-requests in drain`."""
    workload: str = ""
    dependency: str = ""

    @classmethod
    def of_risk(cls, risk: Cause) -> Key:
        """Return the key of a risk."""
        return cls(f"risk {risk.rule}", risk.workload)

    def is_like(self, other: Key) -> bool:
        """Return whether two runs could give these keys to one weakness."""
        rules = {self.rule, other.rule}
        is_early_exit = _EARLY_EXIT in rules and rules <= {_EARLY_EXIT, *_WITH_EARLY_EXIT}
        return self == other or (is_early_exit and self._replace(rule=other.rule) == other)

    def __str__(self) -> str:
        words = (self.rule, self.workload, f"with {self.dependency}" if self.dependency else "")
        return " ".join(filter(None, words))


def join_names(keys: Iterable[Key]) -> str:
    """Return what `--accept` takes for all these keys."""
    return ", ".join(dict.fromkeys(map(str, keys)))


def sort_causes(
    planned: Planned, evidence: Evidence, failure: Failure, causes: Sequence[Cause]
) -> Mapping[Key, Sequence[Cause]]:
    """Return a failure's causes by their keys. A failure without a cause has a key for each workload that it hit."""
    dependency = evidence.dependency.name if evidence.dependency else ""
    workloads = _list_harmed(planned, evidence, failure)
    if not causes:
        return {Key(f"{failure.symptom} in {planned.name}", each, dependency): () for each in workloads}
    too_early = {each.workload for each in causes if each.rule == _EARLY_EXIT}
    found: dict[Key, dict[str, Cause]] = {}
    for cause in causes:
        rule = _EARLY_EXIT if cause.rule in _WITH_EARLY_EXIT and cause.workload in too_early else cause.rule
        for workload in [cause.workload] if cause.workload else workloads:
            found.setdefault(Key(rule, workload, dependency), {}).setdefault(cause.rule, cause)
    return {key: tuple(by_rule.values()) for key, by_rule in found.items()}


def _list_harmed(planned: Planned, evidence: Evidence, failure: Failure) -> list[str]:
    """Return the workload that failed or that the scenario acted on, or else those of the requests or pods."""
    if failure.workload:
        return [failure.workload]
    if planned.scenario.subject in (Subject.WORKLOAD, Subject.COMPONENT):
        return [evidence.subject]
    requests = (*failure.requests, *(each.request for each in failure.writes))
    serving = {workload for each in requests for workload in evidence.serving.get(each.name, ())}
    return sorted(serving or {each.workload for each in evidence.pods if each.name in failure.pods}) or [""]
