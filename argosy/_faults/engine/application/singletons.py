"""Finds the workloads that the user has declared singletons, and the requests that need them. This is pure."""

from collections.abc import Iterable, Sequence

from argosy._faults.engine.application.topology import Survey, Topology, is_named
from argosy.deploy.faults.fault import FaultError


def find_singletons(words: Sequence[str], topology: Topology, survey: Survey) -> dict[str, list[str]]:
    """Return the requests that need each singleton. Raises FaultError."""
    found = {}
    for workload in (_find_workload(each, survey) for each in words):
        own = (each for each in topology.dependencies if workload in each.workloads)
        needing = {workload, *(user for each in own for user in topology.list_affected(each))}
        # Nothing says which workloads a command's requests use.
        found[workload] = [name for name, behind in topology.serving.items() if not behind or needing & {*behind}]
    return found


def find_max_downtimes(limits: Iterable[tuple[str, float | None]], survey: Survey) -> dict[str, float]:
    """Return the seconds that each singleton may be down, from the user's words for them. Raises FaultError."""
    found: dict[str, float] = {}
    for word, limit_s in limits:
        if limit_s is not None and found.setdefault(_find_workload(word, survey), limit_s) != limit_s:
            raise FaultError(f"--singleton {word}: it is named twice, with different values of --max-downtime")
    return found


def _find_workload(word: str, survey: Survey) -> str:
    counts = {each.workload: len(each.pods) for each in survey.groups if each.namespace == survey.namespace}
    matching = [each for each in counts if is_named(each, word)]
    if len(matching) != 1:
        raise FaultError(f"--singleton {word}: expected one of the workloads {', '.join(sorted(counts))}")
    if counts[workload := matching[0]] != 1:
        raise FaultError(f"--singleton {word}: it has {counts[workload]} pods, but a singleton has one")
    return workload
