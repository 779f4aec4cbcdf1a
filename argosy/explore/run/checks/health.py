"""Applies the health rules once a run has settled: no panic, no recurring error and no loss of all pods.

They come after a point's own check, so that a known finding keeps its ID.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

from argosy.explore.core.baseline import Baseline
from argosy.explore.core.checks import logs
from argosy.explore.core.findings import Failure
from argosy.explore.core.health import is_custom
from argosy.explore.run.world import RunFailed, World
from argosy.host import RealClock
from argosy.objects import meta

POLL_S: Final = 0.5


def require_no_panic(world: World, since_s: float) -> None:
    """Raise RunFailed if the operator has logged a panic."""
    if panics := [text for _, text in world.read_problems(since_s) if logs.is_panic(text)]:
        raise RunFailed(logs.describe("panic", world.tracer.step, panics[:1]))


def require_no_new_panic(world: World, baseline: Baseline, since_s: float) -> None:
    """Raise RunFailed if the operator has logged a panic, unless it does so in the clean runs too."""
    if not any(logs.is_panic(text) for trace in baseline.traces for _, text in trace.logged_problems):
        require_no_panic(world, since_s)


async def require_no_new_error(
    world: World, baseline: Baseline, since_s: float, patience_s: float, report_idle: Callable[[Failure | None], None]
) -> None:
    """Raise RunFailed if an error that the clean runs lack recurs until the patience has run out."""
    known = logs.list_known(baseline.traces)
    deadline_s = world.activity.elapsed_s + patience_s
    while found := logs.find_recurring(world.read_problems(since_s), RealClock.now(), known):
        if any(map(logs.is_excused, found)):
            return
        if world.activity.elapsed_s > deadline_s:
            raise RunFailed(logs.describe("logged-error", world.tracer.step, found))
        report_idle(None)
        next_s = world.activity.elapsed_s + POLL_S
        while world.activity.elapsed_s < next_s:
            await world.activity.next_tick()


def require_no_outage(world: World, baseline: Baseline) -> None:
    """Raise RunFailed if the operator has scaled a workload to zero that never has zero replicas in a clean run."""
    usual = set()
    for trace in baseline.traces if world.trace.stopped else ():
        workloads = (item for step in trace.steps for item in step.objects if not is_custom(item[0]))
        empty = {ref for ref, obj in workloads if meta.spec(obj).get("replicas") == 0}
        usual |= {baseline.names.of(ref, trace) for ref in empty | trace.stopped}
    for ref in sorted(world.trace.stopped):
        if baseline.names.of(ref, world.trace) not in usual and not baseline.is_ignored(ref, "spec.replicas"):
            detail = f"the operator scales {ref} to zero, so that all its pods are lost before it recovers"
            output = world.list_logged_errors()[-2:]
            cause = ("outage", ref.resource)
            raise RunFailed(Failure("problem", world.tracer.step, detail=detail, output=output, cause=cause))
