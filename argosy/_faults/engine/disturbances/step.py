"""Runs the user's own step, such as `helm upgrade`, and waits for what it sets off. It is not undone."""

import asyncio
import functools
from collections.abc import Callable, Coroutine, Sequence
from typing import Any, Final

from argosy._base.tasks import background
from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.account import changes
from argosy._faults.engine.application.groups import list_statuses
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.changes.change import Change, NoEffect, list_names
from argosy._faults.engine.changes.command_keeper import TERMINATION_S
from argosy._faults.engine.changes.operator_status import Unfinished, list_unfinished
from argosy._faults.engine.changes.restart_requests import describe_hold
from argosy._faults.engine.changes.runner import ChangeRunner, StepFailed
from argosy._faults.engine.disturbance import ALL, Disturbance, Kind, Phase, Scenario, Subject
from argosy._faults.engine.disturbances.rollout import ROLLOUT
from argosy._faults.engine.evidence import Category, Evidence
from argosy._faults.engine.new_lines import watch_logs
from argosy._faults.engine.under_traffic import prepare_change, run_change
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.deploy.faults.targets.owners import Owner

SETTLE_S: Final = 3.0
OPERATOR_SETTLE_S: Final = 15.0
"""How long the pods must stay as they are. Only an operator knows whether it is going to replace another."""
UNTIL_INTERVAL_S: Final = 1.0

Call = Callable[[], Coroutine[Any, Any, str | None]]
"""Runs a command or a function of the user's, and returns why it failed, if it did."""


async def run_step(change: Change, text: str, call: Call, *, is_trusted: bool, until: Call | None = None) -> None:
    """Run a step, and wait for its end. Raises StepFailed, NoEffect, Stuck, Interrupted or ApiError.

    With `is_trusted`, it counts for all pods even if it changes none. `until` succeeds once the step is over.
    Without it, the status of the operators' resources says so.
    """
    change.text = f"ran {text}"
    owners = [owner for pod in change.before for owner in change.owners.above(pod)]
    owners += [target.root for target in change.application.targets if target.root]
    resources = {} if until else {each.key: each for each in owners if each.is_custom}
    # A target's root is as it was at the start of the test. This also begins to watch one that no pod refers to.
    before = [
        change.owners.refresh(each) or Owner(each.resource, await change.owners.read(each.resource, each.name) or {})
        for each in resources.values()
    ]
    if problem := await wait_for_step(change, call):
        raise StepFailed(problem)
    patience_s = change.patience_s([] if is_trusted else owners)
    has_begun = await change.wait(lambda: _list_changed(change) or _list_rolling(change), patience_s)
    if until:
        await _wait_until(change, until)
    if has_begun or until or _list_unfinished(change, before):
        await _count_wanted_pods(change, is_trusted=is_trusted)
        has_operator = any(each.is_custom for each in owners)
        await _wait_until_settled(change, before, has_operator=has_operator, is_trusted=is_trusted)
    changed = _list_changed(change)
    change.note_hit(change.before if is_trusted else changed)
    if is_trusted and not changed:
        change.warning = (
            "changed no pod, and counts only because of --trust-steps; configuration that a pod reads at its start "
            "is tested only where a later fault restarted that pod"
        )
    if held := _list_rolling(change):
        raise NoEffect(f"not all pods got the new template, because {describe_hold(held[0])}")
    if not change.hit:
        advice = ", and restart the pods afterwards so that they start with what it changed"
        if change.is_followed_by_restart:
            advice = "; either way, the check restarts the stateless workloads next, to try what it changed"
        raise NoEffect(
            f"it replaced, restarted and relabeled none of {list_names(change.before)}; if that is expected, "
            f"pass --trust-steps{advice}"
        )


async def wait_for_step(change: Change, call: Call, timeout_s: float | None = None) -> str | None:
    """Run a step until it ends or makes no progress, and return why it failed. Raises Interrupted."""
    running = background.spawn(call(), "user step")
    try:
        if await change.wait(running.done, timeout_s):
            return running.result()
    finally:
        running.cancel()
        # A command gets time to clean up after each signal, and a function may ignore its cancellation for good.
        await asyncio.wait([running], timeout=3 * TERMINATION_S)
    return (
        f"it was stopped after {timeout_s or change.measure_limit_s():g} s without progress; see --recovery-timeout"
    )


async def _wait_until(change: Change, until: Call) -> None:
    """Repeat the user's condition until it succeeds. Raises StepFailed, as the condition may be what is wrong."""
    last = "it did not end"

    async def repeat() -> None:
        nonlocal last
        while problem := await until():
            last = problem
            await asyncio.sleep(UNTIL_INTERVAL_S)

    if await wait_for_step(change, repeat):
        waited_s = change.measure_limit_s()
        raise StepFailed(f"--step-until did not succeed after {waited_s:g} s without progress: {last}")


def _list_unfinished(change: Change, before: Sequence[Owner]) -> list[Unfinished]:
    """Say in what these resources are not yet as they were. One that has been deleted has nothing left to do."""
    return [
        each._replace(text=f"{old.text} has {each.text}")
        for old in before
        if (new := change.owners.refresh(old))
        for each in list_unfinished(old.obj, new.obj)
    ]


async def _count_wanted_pods(change: Change, *, is_trusted: bool) -> None:
    """Learn how many pods an operator should run after the step. Only a `scale` subresource says that."""
    for target in change.application.targets:
        if target.root and target.other_pods:
            wanted = await change.owners.count_wanted(target.root)
            target.other_pods = wanted or (0 if is_trusted else target.other_pods)


async def _wait_until_settled(
    change: Change, before: Sequence[Owner], *, has_operator: bool, is_trusted: bool
) -> None:
    application, last = change.application, set[str]()

    def is_settled() -> bool:
        nonlocal last
        earlier, last = last, set(map(meta.uid, application.pods()))
        is_rolling = any(has_operator or not describe_hold(each) for each in _list_rolling(change))
        return earlier == last and change.is_healthy() and not is_rolling and not _list_unfinished(change, before)

    steady_s = OPERATOR_SETTLE_S if has_operator else SETTLE_S
    has_settled = await change.wait(is_settled, steady_s=steady_s)
    # Only time tells a failover, whose replacement comes late, from a step that asked for fewer instances.
    if not has_settled and (removed := application.list_unreplaced()):
        application.remember_workloads()
        if not is_trusted and change.is_healthy():
            raise NoEffect(f"nothing has replaced {', '.join(removed)}; if the step removes it, pass --trust-steps")
        change.text += f" and thereby removed {', '.join(removed)}"
        has_settled = await change.wait(is_settled, 2 * steady_s, steady_s=steady_s)
    if has_settled:
        await application.count_pods_again()
        return
    rolling = _list_rolling(change)
    if (unfinished := _list_unfinished(change, before)) and change.is_healthy() and not rolling:
        change.note_hit(_list_changed(change))
        if unhealthy := [each.text for each in unfinished if each.is_unhealthy]:
            raise await change.explain_stuck("the rollout after the step", unhealthy[0])
        raise NoEffect(f"it may not be over, because {unfinished[0].text}; say when it is with --step-until")
    if not change.is_healthy() or not rolling or _list_changed(change):
        change.note_hit(_list_changed(change))
        reason = f"{rolling[0].text} has pods with the old template" if rolling and change.is_healthy() else ""
        raise await change.explain_stuck("the rollout after the step", reason)


def _list_changed(change: Change) -> list[JsonObject]:
    """Return the pods that were added, deleted, restarted or relabeled, as in a switchover."""
    before = {meta.uid(pod): pod for pod in change.before}
    now = {meta.uid(pod): pod for pod in change.application.pods()}
    return [
        pod
        for uid, pod in (now | before).items()
        if uid not in before or uid not in now or _fingerprint(before[uid]) != _fingerprint(now[uid])
    ]


def _fingerprint(pod: JsonObject) -> object:
    return meta.labels(pod), [each.get("containerID") for each in list_statuses(pod)]


def _list_rolling(change: Change) -> list[Owner]:
    """Return the workloads of the targets' pods that still have pods with an old template."""
    found = [each for target in change.application.targets for each in target.list_workloads()]
    found += [each for pod in change.application.pods() for each in change.owners.above(pod)]
    return [each for each in {one.key: one for one in found if one.is_workload}.values() if not each.is_rolled_out]


async def _run_users_step(change: Change, runner: ChangeRunner) -> None:
    assert change.step is not None
    given, step = runner.steps, runner.steps.steps[change.step]
    call = functools.partial(runner.run_outside, step.run)
    until = functools.partial(runner.run_outside, given.until.run) if given.until else None
    async with change.journal.others.expect_changes():
        await run_step(change, step.text, call, is_trusted=given.is_trusted, until=until)


async def _run_scenario(bench: Bench, evidence: Evidence) -> None:
    change = prepare_change(bench, bench.application.targets[0], bench.application.pods()[0])
    change.step = int(evidence.subject) - 1
    change.timeout_s += bench.settings.recovery_timeout_s  # A migration shows no progress in the pods.
    change.is_followed_by_restart = bool(bench.topology.stateless)
    evidence.subject = bench.changes.steps.steps[change.step].text
    await bench.lingering.enter_async_context(watch_logs(bench, evidence))
    outcome = await run_change(bench, evidence, _run_users_step, change)
    if outcome.has_failed and (problems := change.list_problems()):
        evidence.stuck = f"the step did not finish: {'; '.join(problems[:3])}; {outcome.problem}"
        evidence.diagnosis = (await change.explain_stuck("the step")).explanation
    changed = [] if change.warning else [pod for pod in change.before if meta.name(pod) in evidence.hit]
    evidence.text = f"replaced or changed {pluralize(len(changed), 'pod')}"


STEP: Final = Disturbance(
    Category.STEP,
    Scenario(
        "step",
        "it must finish, and no request may fail",
        Subject.STEP,
        order=1,
        action=_run_scenario,
        allowers=changes.ALLOWERS,
        judges=changes.JUDGES,
        makes_version=True,
        # What it has changed may affect only the next pod to start.
        then=(Phase(ROLLOUT, lambda topology: topology.stateless),),
        trial_with=ROLLOUT,
        has_changed_objects=lambda _evidence: True,
    ),
    Kind("step", "run step", 0, 10, change=_run_users_step, first=ALL, later=(), spans_targets=True),
)
