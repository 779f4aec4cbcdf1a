"""Restarts or upgrades an operator that has nothing to do, which must not disturb its workload."""

from argosy._faults.errors import SetupError
from argosy._faults.explore.core.checks import clean_run, history
from argosy._faults.explore.core.checks.harm import find_harm
from argosy._faults.explore.core.findings import Difference, Failure
from argosy._faults.explore.run.checks.branch import Branch
from argosy._faults.explore.run.launch import add_operator
from argosy._faults.explore.run.settling import SLOW_CHANGE_S
from argosy._faults.explore.run.world import RunFailed


async def restart(branch: Branch) -> None:
    """Fail if a restart changes the state, or makes the operator create, delete or roll out anything."""
    await branch.world.kill_operators()
    branch.world.start_operators()
    await branch.settling.wait_for_state(branch.baseline, branch.point.step)


async def upgrade(branch: Branch) -> None:
    """Replace the previous version with the operator, and fail on any harm or if it cannot take over."""
    world = branch.world
    settings = branch.job.settings
    if not settings.upgrade_from:
        raise SetupError("an upgrade needs the previous version; pass its command with --upgrade-from")
    if not any(call.is_change and call.step for call in world.trace.calls):
        raise SetupError("the operator of --upgrade-from does not react to the scenario; check its command")
    before = branch.objects
    fresh = history.Expected(branch.baseline, branch.point.step)
    await world.kill_operators()
    world.operators.clear()
    seen = len(world.trace.calls)
    await add_operator(world, settings, settings.operator)
    world.start_operators()
    await branch.settle()
    deadline_s = world.activity.elapsed_s + SLOW_CHANGE_S
    watches = branch.baseline.steps[fresh.step].watches
    while not watches <= set(+world.tracer.watches) and world.activity.elapsed_s < deadline_s:
        await world.activity.next_tick()
    await branch.settle()

    def find_failure() -> Failure | None:
        objects = branch.objects
        if harm := branch.describe_problems(find_harm(before, objects, branch.baseline, world.trace)):
            raise RunFailed(harm)  # Waiting cannot undo it.
        refused = clean_run.find_rejections(world.trace, world.trace.calls[seen:], objects)
        rejected = branch.describe_problems([problem for problem in refused if problem.fault == "rejected"])
        found = [item for item in history.find_unapplied(objects, world.trace, fresh, None) if _must_follow(item)]
        return rejected or branch.describe_differences(found, "a new installation")

    await branch.require(find_failure)


def _must_follow(item: Difference) -> bool:
    """Return whether an upgrade could remove a difference without replacing pods."""
    return item.target.resource != "pods" and not item.path.startswith(("spec.template.", "spec.selector."))
