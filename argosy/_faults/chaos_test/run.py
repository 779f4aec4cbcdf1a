"""Runs a chaos test from start to end: finds the target, plans the faults, runs them, shrinks them and reports."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from argosy._base.host import real_host
from argosy._faults.chaos_test import anomalies, timeline
from argosy._faults.chaos_test.attempt import Attempt
from argosy._faults.chaos_test.injection.leaders import select_leaders
from argosy._faults.chaos_test.injection.plan import (
    Pair,
    count_first_round,
    describe_step,
    plan_faults,
    select_steps,
)
from argosy._faults.chaos_test.judging.coverage import judge_coverage
from argosy._faults.chaos_test.judging.verdict import accept_known, add_judgement
from argosy._faults.chaos_test.kinds import KILL_OPERATOR, KINDS, STEP
from argosy._faults.chaos_test.opening import open_testbed
from argosy._faults.chaos_test.options import ChaosTestOptions, build_replay_command
from argosy._faults.chaos_test.report import build_report, plan_files
from argosy._faults.chaos_test.result import ChaosTestResult
from argosy._faults.chaos_test.shrink import shrink_faults
from argosy._faults.chaos_test.testbed import Testbed
from argosy._faults.chaos_test.workloads.address import format_workload
from argosy._faults.engine.changes.operators import ADVICE
from argosy._faults.engine.disturbances.deletion import is_replaceable
from argosy._faults.engine.disturbances.kubernetes_upgrade import UPGRADE, choose_version
from argosy._faults.engine.interrupt import stop_on_signals
from argosy._faults.engine.user_code import confine_to_cluster
from argosy._faults.injection import Injection
from argosy._faults.report.console import Console
from argosy._faults.report.files import files_for_errors, list_ci_files, reserve_path
from argosy._faults.report.model import Report
from argosy._faults.report.progress import Progress
from argosy._faults.report.text import format_text
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.schedule import FAILOVER_S, Step
from argosy.deploy.lifecycle import known_secrets
from argosy.deploy.spec.layout import Layout

MAX_SEED: Final = 1_000_000
MIN_IDLE_S: Final = 10.0


def run_test(cluster: str, options: ChaosTestOptions, console: Console) -> tuple[ChaosTestResult, Report]:
    """Run a test, print its progress and its verdict, and write its reports.

    Raises UserError, ValueError or OSError if the test cannot start.
    """
    with files_for_errors("chaos test", options.junit), known_secrets.follow(cluster):
        options.validate()
        if options.seed is None:
            options = replace(options, seed=real_host().rng.randrange(MAX_SEED))
        result = _run(cluster, options, Progress(console.say))
    timeline.record_result(Layout(cluster), result)
    files = plan_files(result)
    report = build_report(result)
    result.summary = format_text(report)
    console.conclude(report, result.summary, [*list_ci_files(report, options.junit), *files])
    result.doubts = [*result.doubts, *report.unwritten]
    return result, report


def _run(cluster: str, options: ChaosTestOptions, progress: Progress) -> ChaosTestResult:
    result = _new_result(options)
    lapses: list[str] = []
    with confine_to_cluster(cluster), open_testbed(cluster, options, progress, lapses.append) as (bed, chaos):
        result.report = reserve_path(options.report, "chaos-test", result.id)
        result.replay = build_replay_command(cluster, options)
        with stop_on_signals(bed.stop):
            if problems := _wait_until_ready(bed):
                result.doubts.append(f"the target is not ready even without faults: {'; '.join(problems[:3])}")
            else:
                _test(cluster, bed, chaos, result)
                _excuse_changes_by_others(bed, result)
    result.doubts += bed.application.journal.unrestored
    if bed.stop.is_set():
        result.is_interrupted = True
        result.doubts.append("the test was interrupted")
    if result.verdict == "inconclusive" and not result.doubts:
        result.doubts.append("no fault ran, so nothing was tested")
    result.notes += lapses
    return result


def _excuse_changes_by_others(bed: Testbed, result: ChaosTestResult) -> None:
    """Make the test inconclusive if somebody else has changed the target, which may have caused what went wrong."""
    try:
        change = bed.loop.run(bed.application.journal.others.take_changes())
    except ApiError as error:
        result.doubts.append(f"it is not known whether somebody else changed the target: {error.message}")
        return
    if change:
        result.doubts.insert(0, f"{change}; run the test again")
        result.doubts += [f"that may be why {each.text}" for each in result.anomalies]
        result.anomalies = []


def _new_result(options: ChaosTestOptions) -> ChaosTestResult:
    run_id = real_host().rng.token(4).hex()
    workload = format_workload(options.workload)
    return ChaosTestResult(" ".join(options.targets), workload, options.seed or 0, "", id=run_id)


def _test(cluster: str, bed: Testbed, chaos: Injection, result: ChaosTestResult) -> None:
    options = bed.options
    _check_leader_selector(bed)
    plan, steps, excused = _plan(bed, chaos, result)
    for warning in result.warnings:
        bed.progress.say(f"Warning: {warning}.")
    chosen = f", {len(steps)} of {len(plan)} faults:" if options.only else ":" if plan else ", without faults."
    bed.progress.say(f"Seed {result.seed}{chosen}")
    for number, step in steps.items():
        bed.progress.say(f"  {number}. at {step.at_s:g} s, {describe_step(step, options.targets)}")
    attempt = Attempt(bed, result)
    required = len(steps) if options.only else count_first_round(steps.values())
    attempt.run(steps, required, idle_s=options.duration_s if result.is_without_faults else 0.0)
    # This comes before the coverage is judged, because an accepted anomaly may have cut the test short.
    accept_known(result, options.accept)
    if not bed.stop.is_set():
        is_partial = bool(options.only)
        judgement = judge_coverage(result, options.targets, options.fault_kinds, excused, is_partial=is_partial)
        add_judgement(result, judgement)
    result.logs = bed.ask(bed.application.logs.list_lines)
    if not result.anomalies or not result.faults or not options.shrink_s or bed.stop.is_set():
        return
    if not attempt.checks.is_healthy:
        result.notes.append("the faults were not shrunk, because the target is unhealthy")
    elif not all(KINDS[fault.kind].later for fault in result.faults):
        result.notes.append("the faults were not shrunk, because a step or an upgrade runs only once")
    else:
        result.shrunk = list(_shrink(bed, plan, result))
        if result.needs_no_fault:
            result.replay = build_replay_command(cluster, options.without_faults())
        elif 0 < len(result.shrunk) < len(result.faults):
            shrunk = replace(options, only=result.shrunk)
            result.replay = build_replay_command(cluster, shrunk)


def _plan(bed: Testbed, chaos: Injection, result: ChaosTestResult) -> tuple[list[Step], dict[int, Step], set[Pair]]:
    """Return the whole plan, the steps to run by number, and the kinds and targets that are left out for a reason."""
    options, application = bed.options, bed.application
    excused = set[Pair]()
    pods = bed.list_pods_by_target()
    for warning in bed.workload.warnings:
        result.warn(warning)
    if not options.fault_kinds:
        result.is_without_faults = True
        result.warn("there are no faults, so this does not show that writes survive any")

    def list_irreplaceable() -> list[int]:
        return [i for i, own in enumerate(pods) if not any(is_replaceable(pod, application, i) for pod in own)]

    if "delete" in options.fault_kinds:
        for index in bed.ask(list_irreplaceable):
            excused.add(("delete", index))
            target = options.targets[index]
            result.warn(f"deleting a pod of {target} was skipped, because no replacement would match it")
    excused |= _prepare_changes(bed, result)
    plan = plan_faults(options, [list(map(meta.name, own)) for own in pods], excused)
    # A step or an operator may concern only some targets, so these kinds need not hit each.
    excused.update((kind, index) for kind in (STEP, KILL_OPERATOR) for index in range(len(pods)))
    if options.overlap and not any({"overlaps", "kills"} & step.fault.settings.keys() for step in plan):
        raise FaultError("--overlap: no two of these faults can overlap; choose kinds such as partition,kill")
    if unknown := [number for number in options.only if not 1 <= number <= len(plan)]:
        raise FaultError(f"--only {unknown[0]}: this schedule has the faults 1 to {len(plan)}")
    steps = select_steps(plan, options.only)
    if any(step.fault.kind == "power-cut" for step in steps.values()) and (
        obstacle := chaos.why_no_power_cut(*sorted({meta.spec(pod)["nodeName"] for own in pods for pod in own}))
    ):
        others = ",".join(kind for kind in options.fault_kinds if kind != "power-cut") or "kill"
        result.doubts.append(f"{obstacle}; to test without power cuts, pass --kinds {others}")
        bed.progress.say(f"Warning: this test cannot pass: {result.doubts[-1]}.")
        steps = {number: step for number, step in steps.items() if step.fault.kind != "power-cut"}
        excused.update(("power-cut", index) for index in range(len(pods)))
    longest_s = max(
        (step.for_s for step in steps.values() if step.fault.kind in ("partition", "split")), default=None
    )
    if len(bed.ask(application.pods)) > 1 and longest_s is not None and longest_s < FAILOVER_S:
        result.warn(f"partitions of {longest_s:g} s may be too short for a failover; raise --duration")
    return plan, steps, excused


def _check_leader_selector(bed: Testbed) -> None:
    """Raise FaultError if `--leader` matches no pod, although there has been time for an election."""
    selector = bed.options.leader
    has_leader = partial(bed.ask, lambda: select_leaders(bed.application, selector))
    if selector and not bed.wait_for(has_leader, bed.options.start_timeout_s) and not bed.stop.is_set():
        raise FaultError(f"--leader {selector}: no pod of the target has such labels")


def _shrink(bed: Testbed, plan: Sequence[Step], result: ChaosTestResult) -> tuple[int, ...]:
    """Return the fewest faults that were seen to cause the result's first kind of anomaly, and add a note."""
    clock = real_host().clock
    anomaly = result.anomalies[0]
    options = bed.options
    deadline_s = clock.monotonic() + options.shrink_s
    ending: str | None = None
    # A rare loss needs about as many writes as the test made, and the faults need the other half of the time.
    idle_s = min(options.duration_s, max(MIN_IDLE_S, options.shrink_s / 2))

    def reproduces(numbers: tuple[int, ...]) -> bool | None:
        nonlocal ending
        if not ending and (bed.stop.is_set() or clock.monotonic() >= deadline_s):
            ending = "; it was interrupted" if bed.stop.is_set() else "; then its time ran out"
        if ending:
            return None
        bed.progress.say(f"Shrinking: trying {_list_faults(numbers)}.")
        attempt = Attempt(bed, again := _new_result(options), is_patient=False)
        # All attempts share their keys, which hold the evidence of the first.
        attempt.run(select_steps(plan, numbers) if numbers else {}, len(numbers), idle_s=idle_s, cleans_up=False)
        if not attempt.checks.is_healthy:
            ending = "; then it stopped, because the target stayed unhealthy"
        found = next((each for each in again.anomalies if each.kind == anomaly.kind), None)
        bed.progress.say(f"Shrinking: {found.text if found else 'that did not reproduce it'}.")
        result.needs_no_fault |= found is not None and not again.faults
        return found is not None

    numbers = [fault.number for fault in result.faults if not fault.problem]
    losses = +Counter({fault.number: fault.lost for fault in result.faults})
    causes = anomalies.find_causes(result.faults, anomaly.operations)
    counts = losses or Counter({number: len(operations) for number, operations in causes.items()})
    suspects = [number for number, _ in counts.most_common(3)]
    best = shrink_faults(numbers, suspects, reproduces)
    if result.needs_no_fault:
        result.warn("shrinking reproduced it without any fault, so no fault is blamed")
        if anomaly.kind == "lost":
            for fault in result.faults:
                fault.lost, fault.first_lost_s = 0, None
        return ()
    outcome = f"reproduced it with {_list_faults(best)}" if len(best) < len(numbers) else "found no fewer faults"
    result.notes.append(f"shrinking {outcome}{ending or ''}")
    return best


def _list_faults(numbers: Sequence[int]) -> str:
    return f"only fault{'s' * (len(numbers) > 1)} {', '.join(map(str, numbers))}" if numbers else "no faults"


def _wait_until_ready(bed: Testbed) -> list[str]:
    """Wait for the target's pods, and return what is wrong with them if they do not become ready."""
    list_problems = partial(bed.ask, bed.application.list_problems)
    if not (problems := list_problems()):
        return []
    bed.progress.say(f"Waiting for the target: {problems[0]}.")
    timeout_s = bed.options.recovery_timeout_s + bed.ask(bed.application.measure_delay_s)
    return [] if bed.wait_for(lambda: not list_problems(), timeout_s) else list_problems()


def _prepare_changes(bed: Testbed, result: ChaosTestResult) -> set[Pair]:
    """Return the kinds and targets that are skipped. Raises FaultError if a chosen change is impossible."""
    options, kinds = bed.options, bed.options.fault_kinds
    if not bed.workload.has_read and (guarded := [kind for kind in kinds if KINDS[kind].removes_copy]):
        raise FaultError(f"--kinds {guarded[0]} needs a workload with `read`, to check that another pod has the data")
    if UPGRADE.kind and UPGRADE.kind.name in kinds:
        choose_version(bed.changes.config)
    if KILL_OPERATOR not in kinds:
        return set()
    try:
        bed.loop.run(bed.changes.find_operator(options.operator))
    except ApiError as error:
        raise FaultError(f"cannot look for the operator: {error.message}") from None
    if bed.changes.operator:
        return set()
    reason = f"no operator's resource owns the pods of {result.target}"
    if KILL_OPERATOR in (options.kinds or ()):
        raise FaultError(f"--kinds {KILL_OPERATOR}: {reason}; if it has an operator, {ADVICE}")
    result.warn(f"killing the operator was skipped, because {reason}")
    return {(KILL_OPERATOR, index) for index in range(len(options.targets))}
