"""Runs one schedule: starts the clients, injects each fault once the last is overcome, and has the result judged."""

import contextlib
import dataclasses
import math
from collections.abc import Iterable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from argosy._base.errors import UserError, describe_error
from argosy._base.host import RealClock
from argosy._faults.chaos_test import availability
from argosy._faults.chaos_test.injection import leaders
from argosy._faults.chaos_test.injection.plan import describe_step, group_steps
from argosy._faults.chaos_test.injection.victims import Leaders, choose_victims
from argosy._faults.chaos_test.judging import coverage
from argosy._faults.chaos_test.judging.checks import Checks
from argosy._faults.chaos_test.judging.downtime import judge_downtime, judge_failed_requests
from argosy._faults.chaos_test.judging.preflight import Preflight
from argosy._faults.chaos_test.judging.verdict import add_judgement
from argosy._faults.chaos_test.judging.writes import ClientWrites
from argosy._faults.chaos_test.kinds import KINDS, NEXT_POD, STEP
from argosy._faults.chaos_test.result import ChaosTestResult, FaultRun
from argosy._faults.chaos_test.running import Running, RunningChange, TimedFault
from argosy._faults.chaos_test.testbed import Testbed
from argosy._faults.chaos_test.traffic.address_guard import GuardedServers
from argosy._faults.chaos_test.traffic.clients import Clients
from argosy._faults.chaos_test.traffic.keys import choose_keys
from argosy._faults.chaos_test.traffic.transaction_clients import TransactionClients
from argosy._faults.chaos_test.waiting import Waiter
from argosy._faults.engine.strike import Victims
from argosy._kube.objects import meta
from argosy.deploy.faults.fault import join_names
from argosy.deploy.faults.schedule import WRITER, Step

LEAD_S: Final = 3.0
"""How long the clients write after a recovery, at least, before the next fault."""
INJECTION_ATTEMPTS: Final = 3
SLOW_FAULT_S: Final = 5.0
"""How much longer than planned a fault may last before its description says so."""


class Attempt:
    """One run of a schedule, with values of its own. `run` fills in the result."""

    def __init__(self, bed: Testbed, result: ChaosTestResult, *, is_patient: bool = True) -> None:
        self._bed, self._options, self._application, self._result = bed, bed.options, bed.application, result
        self._origin_s = RealClock().monotonic()
        servers = GuardedServers(bed.application, bed.guard, bed.options.namespace)
        count = len(bed.ask(bed.application.pods))
        self._keys = choose_keys(
            bed.options, count, bed.count_run(), has_key_per_write=bed.workload.has_key_per_write
        )
        make_clients = TransactionClients if bed.options.isolation else Clients
        self._clients = make_clients(bed.workload, servers, bed.options, self._keys, self._now_s)
        self._clients.is_pod_ready = bed.application.is_named_pod_ready
        self._waiter = Waiter(bed, self._clients, result)
        self.checks = Checks(bed, self._clients, self._waiter, result, is_patient=is_patient)
        self._has_missed_leader = self._is_out_of_time = False
        self._members = coverage.Membership()
        self._lead_s = min(LEAD_S, bed.options.duration_s / 20)

    def run(self, steps: dict[int, Step], required: int, *, idle_s: float = 0.0, cleans_up: bool = True) -> None:
        """Run the steps, by number. Those after the first `required` are skipped once the duration has passed.

        Without steps, the clients run for `idle_s`. With `cleans_up`, the keys are deleted unless they are evidence.
        """
        result = self._result
        result.started_s = RealClock().now() - self._now_s()
        result.operations, result.name = self._clients.operations, self._keys.name
        try:
            if not self._prepare():
                return
            start_s = self._now_s()
            self._bed.ask(self._clients.start)
            try:
                problem = self._run_faults(steps, required, idle_s)
            finally:
                self._bed.loop.run(self._clients.stop())
            stopped_s = self._now_s()
            self._warn_of_unrun(steps, has_recovered=not problem)
            self.checks.judge(problem)
            self._measure_downtime(start_s, stopped_s, is_cut_short=bool(problem) or self._bed.stop.is_set())
            if steps:
                self._judge_availability()
            is_paired = any(len(group) > 1 for group in group_steps(steps))
            if is_paired and not (result.anomalies or result.doubts or any(each.overlaps for each in result.faults)):
                result.doubts.append("each fault was over before the next began, so --overlap was not tested")
            if self._keys.count == 1 and not self._options.isolation:
                result.warn("the workload ignores its `key`, so only one key, and thus one shard, was tested")
            self._tabulate()
            if cleans_up:
                self._clean_up()
        finally:
            result.elapsed_s = self._now_s()
            events = self._bed.ask(lambda: list(self._application.events))
            result.events = [
                replace(each, at_s=each.at_s - self._origin_s) for each in events if each.at_s >= self._origin_s
            ]

    def _warn_of_unrun(self, steps: dict[int, Step], *, has_recovered: bool) -> None:
        """Name the faults after the last that ran, unless the duration has ended the test."""
        last = max((each.number for each in self._result.faults), default=0)
        later = {number: step for number, step in steps.items() if number > last and not self._is_pointless(step)}
        unrun = [f"{number} ({step.fault.kind})" for number, step in later.items()]
        if unrun and not self._is_out_of_time:
            reason = "the test ended early" if has_recovered else "the test could not go on without a recovery"
            noun = "faults" if unrun[1:] else "fault"
            self._result.warn(f"{noun} {join_names(unrun)} never ran, because {reason}")

    def _judge_availability(self) -> None:
        result, limit_s = self._result, self._options.max_downtime_s
        # Only the clients of an HTTP Service can be spared every failure, by its endpoints and their own retries.
        is_implied = self._bed.workload.is_http and self._application.is_behind_service and limit_s is not None
        judgements = [judge_downtime(result.faults, limit_s)] if limit_s is not None else []
        judgements.append(judge_failed_requests(result.faults, self._options.max_failed, is_implied=is_implied))
        for each in judgements:
            # An earlier doubt already says why no planned change ran.
            add_judgement(result, dataclasses.replace(each, doubts=()) if result.doubts else each)

    def _now_s(self) -> float:
        return RealClock().monotonic() - self._origin_s

    def _prepare(self) -> bool:
        """Return whether the target and the workload work without faults. If not, add a doubt."""
        result = self._result
        if problem := self._waiter.wait_for_pods(self._options.recovery_timeout_s, steady_s=self._lead_s):
            result.doubts.append(f"the target is not ready even without faults: {problem}")
        elif problem := Preflight(self._bed, self._clients, self._keys).run(result, self.checks.catch_up_s):
            result.doubts.append(f"the workload does not work even without faults: {problem}")
        self._note_members()
        return not problem

    def _run_faults(self, steps: dict[int, Step], required: int, idle_s: float) -> str | None:
        """Inject and heal the faults. Return why the target did not recover, if it did not."""
        waiter, stop, timeout_s = self._waiter, self._bed.stop, self._options.recovery_timeout_s
        start_s = self._now_s()
        waiter.sleep_until(start_s + next((step.at_s for step in steps.values()), idle_s))
        if not stop.is_set() and not self.checks.check_before_faults():
            waiter.say("writes are missing although no fault has run")
            return None
        # An operator that adds one instance after another may have been at work when the test began.
        self._bed.ask(self._application.remember_workloads)
        for group in group_steps(steps):
            number, step = next(iter(group.items()))
            index = list(steps).index(number)
            if not self._options.only and all(map(self._is_pointless, group.values())):
                continue
            if index >= required and self._now_s() + step.for_s > start_s + self._options.duration_s:
                self._result.warn(f"recovery was slow, so there was no time for faults {number} and later")
                self._is_out_of_time = True
                break
            waiter.sleep_until(start_s + step.at_s)
            # A fault that finds no write in flight proves nothing.
            if (problem := waiter.wait_for_write(self._now_s())) or stop.is_set():
                return problem
            fault, problem = self._run_group(group)
            if any(each.is_stuck for each in self._result.faults):
                return waiter.wait_for_pods(0.0)
            if any(each.kind == STEP and each.caveat for each in self._result.faults) and not self.checks.is_healed:
                break  # Nobody knows what a failed step has left behind.
            if problem := problem or waiter.wait_for_write(fault.healed_s):
                return problem
            # The next fault could restart a pod that would never have become ready by itself.
            if problem := waiter.wait_for_pods(timeout_s, steady_s=self._lead_s):
                return problem
            for each in self._result.faults[-len(group) :]:
                each.recovered_s = each.recovered_s or max(each.healed_s, self._now_s() - self._lead_s)
            is_last = index + len(group) == len(steps) or stop.is_set()
            if is_last or not self.checks.check_after(fault):
                return self.checks.problem
        return waiter.wait_for_pods(timeout_s, steady_s=self._lead_s)

    def _is_pointless(self, step: Step) -> bool:
        """Return whether a step repeats a change that had no effect, which takes long to find out."""
        kind, earlier = step.fault.kind, self._result.faults
        is_repeated = KINDS[kind].is_change and kind != STEP
        return is_repeated and any(each.kind == kind and not each.counts for each in earlier)

    def _run_group(self, steps: dict[int, Step]) -> tuple[FaultRun, str | None]:
        """Run a fault, and any that overlaps it. Return the last, and what the target has failed to do since."""
        waiter = self._waiter
        running = list[Running]()
        outstanding = None
        with contextlib.ExitStack() as healing:
            for number, step in steps.items():
                if running and not waiter.wait_for(running[0].is_midway, math.inf):
                    break
                fault = FaultRun(number, step.fault.kind, describe_step(step, self._options.targets), self._now_s())
                self._result.faults.append(fault)
                if begun := self._inject(step, fault, running):
                    healing.callback(begun.end)
                    fault.overlaps = running[0].fault.number if running and not running[0].is_due() else 0
                    running.append(begun)
                    waiter.say(f"fault {number}: {fault.text}", fault.begun_s)
                else:
                    fault.healed_s = self._now_s()
                    fault.roles = {}
                    waiter.say(f"fault {number} had no effect: {fault.problem}")
            while not self._bed.stop.is_set() and not all(each.is_ended for each in running):
                waiter.wait_for(lambda: any(each.is_due() and not each.is_ended for each in running), math.inf)
                for each in running:
                    if each.is_due():
                        each.end()
        waiter.lifted_s = self._now_s()
        for each in running:
            outstanding = self._finish(each, is_alone=len(running) == 1) or outstanding
        self._note_members()
        return self._result.faults[-1], outstanding

    def _finish(self, ended: Running, *, is_alone: bool) -> str | None:
        """Wait until a fault is over, and return what the target has failed to do for that."""
        bed, fault = self._bed, ended.fault
        outstanding = None
        self.checks.is_healed &= ended.is_healed
        if isinstance(ended, TimedFault):
            active = ended.active
            timeout_s = self._options.recovery_timeout_s + active.grace_s
            if not self._waiter.wait_for(lambda: not bed.ask(active.outstanding), timeout_s, "waiting for pods"):
                outstanding = None if bed.stop.is_set() else bed.ask(active.outstanding)
        fault.healed_s = self._now_s()
        fault.roles = {pod: role for pod, role in fault.roles.items() if pod in fault.pods}
        lasted_s = fault.healed_s - fault.begun_s
        if isinstance(ended, RunningChange):
            if fault.counts and not fault.is_stuck:
                fault.text += f", which took {lasted_s:.0f} s"
        elif is_alone and lasted_s > ended.step.for_s + SLOW_FAULT_S:
            fault.text += f" ({lasted_s:.0f} s with injecting and healing)"
        if fault.overlaps:
            fault.text += f", during fault {fault.overlaps}"
        if fault.problem:
            self._waiter.say(f"fault {fault.number} had no effect: {fault.problem}")
        return outstanding

    def _inject(self, step: Step, fault: FaultRun, running: Sequence[Running]) -> Running | None:
        earlier = self._result.faults[:-1]
        busy = [pod for each in running for pod in each.fault.pods]
        for attempt in range(INJECTION_ATTEMPTS):
            try:
                # While another fault is in effect, the leader may be frozen, and a wait would prolong that fault.
                known = self._find_leaders(waits=step.fault.targets[0] in (WRITER, NEXT_POD) and not running)
                former = [pod for each in running for pod, role in each.fault.roles.items() if role == "leader"]
                known = Leaders(known.named, known.writers, former)
                if step.fault.targets[0] == WRITER and not running:
                    known = self._wait_for_ready_leader(step, known)
                self._note_members()
                # Not every fault can be injected into a pod that has another, so a further attempt leaves that out.
                choose = partial(
                    choose_victims, step, self._application, known, earlier, busy, spares_busy=attempt > 0
                )
                victims = self._bed.ask(choose)
                fault.roles = self._bed.ask(partial(known.list_roles, self._application, len(self._options.targets)))
                fault.begun_s = self._now_s()
                fault.problem = ""
                fault.pods = victims.names
                begun = self._start(step, fault, victims, running)
            except (UserError, OSError) as error:
                fault.problem = describe_error(error)
            else:
                self._note_aim(step, fault, victims)
                return begun
            if self._bed.stop.wait(self._lead_s):
                break
        return None

    def _note_aim(self, step: Step, fault: FaultRun, victims: Victims) -> None:
        """Say so if a fault that was meant for the leader has hit other pods, or may have."""
        result = self._result
        index = step.fault.settings.get("target")
        unknown = f"the leader of {result.target if index is None else self._options.targets[index]} is unknown"
        if victims.is_guess:
            result.warn(f"{unknown}, so faults may have missed it; see --leader")
        elif victims.miss:
            hit = join_names(victims.names)
            result.warn(f"fault {fault.number} was meant for the leader {victims.miss}, and hit {hit} instead")
        elif victims.is_widened:
            result.notes.append(f"{unknown}, so fault {fault.number} hit all of its ready pods")

    def _start(self, step: Step, fault: FaultRun, victims: Victims, running: Sequence[Running]) -> Running:
        if not KINDS[step.fault.kind].is_change:
            return TimedFault(self._bed, step, fault, self._now_s, self._bed.inject(step, victims))
        change = RunningChange(self._bed, step, fault, self._result)
        writes = ClientWrites(
            self._clients,
            self._options.recovery_timeout_s,
            lambda: self.checks.check_scaled_down(fault, change.is_stopped),
        )
        change.start(victims, writes, lambda: any(each is not change and not each.is_ended for each in running))
        return change

    def _find_leaders(self, *, waits: bool = True) -> Leaders:
        """Return who leads. If the user can tell, and with `waits`, wait a while for an election to end."""
        bed = self._bed
        named = list[str]()

        def is_named() -> bool:
            if self._options.leader:
                named[:] = bed.ask(lambda: leaders.select_leaders(self._application, self._options.leader))
            else:
                named[:] = bed.loop.run(leaders.ask_for_leaders(self._application, self._clients))
            return bool(named)

        # After one long wait in vain, the next faults do not wait again.
        patience_s = self._options.start_timeout_s if waits and not self._has_missed_leader else 0.0
        can_tell = self._options.leader or bed.workload.has_leader
        if can_tell and not self._waiter.wait_for(is_named, patience_s) and waits:
            self._has_missed_leader = True
            source = f"--leader {self._options.leader}" if self._options.leader else "the workload's `leader`"
            self._result.warn(f"{source} did not always name a pod of the target")
        return Leaders(named, bed.ask(self._clients.list_writers))

    def _wait_for_ready_leader(self, step: Step, known: Leaders) -> Leaders:
        """Return who leads once one of them is ready. Most faults hit only ready pods, and probes lag."""
        application = self._application
        index = step.fault.settings.get("target", 0)

        def is_awaited() -> bool:
            pods = known.among(application.pods_of(index), application.owners)
            return bool(pods) and not any(map(application.is_ready, pods))

        def has_ready_leader() -> bool:
            nonlocal known
            known = self._find_leaders()
            return not self._bed.ask(is_awaited)

        if self._bed.ask(is_awaited):
            patience_s = self._options.start_timeout_s
            self._waiter.wait_for(has_ready_leader, patience_s, "waiting for the leader to be ready")
        return known

    def _note_members(self) -> None:
        self._members.note(map(meta.name, pods) for pods in self._bed.list_pods_by_target())

    def _tabulate(self) -> None:
        self._note_members()
        result, targets = self._result, self._options.targets
        kinds = [kind for kind in KINDS if kind in self._options.fault_kinds]
        result.coverage = coverage.tabulate(result, self._members, targets, kinds)
        result.role_coverage = coverage.tabulate_roles(result, self._members, targets, kinds)

    def _measure_downtime(self, start_s: float, stopped_s: float, *, is_cut_short: bool) -> None:
        result = self._result
        min_s = max(1.0, 2 * self._clients.interval_s)
        if (limit_s := self._options.max_downtime_s) is not None and limit_s < min_s:
            result.warn(f"gaps of less than {min_s:.1f} s do not count against --max-downtime")
        writes = [each for each in result.operations if each.kind == "write"]
        # A Service leaves open connections alone, so only clients that bypass it get more than its own would.
        served = [
            each for each in writes if each.done and (self._application.is_behind_service or not each.was_unready)
        ]
        until_s, is_open = stopped_s, False
        if is_cut_short:  # The writes of the final read show how long an outage went on after the clients stopped.
            ends = [each.ended_s for each in served if each.ended_s >= stopped_s]
            until_s, is_open = min(ends, default=max(stopped_s, *(each.ended_s for each in writes))), not ends
        outages = availability.find_outages(served, until_s, min_s)

        def clean(found: Iterable[availability.Outage]) -> list[availability.Outage]:
            # The checks before the clients started have gaps of their own.
            clipped = [
                each._replace(begun_s=max(each.begun_s, start_s)) for each in availability.merge_outages(found)
            ]
            return [each for each in self._clients.gate.subtract_holds(clipped) if each.length_s >= min_s]

        # The empty name stands for the keys that were down only when all were.
        own = {"": [], **self._clients.failing_keys.list_outages()}
        by_key = {key: clean([*outages, *each]) for key, each in own.items()}
        result.worst_key = max(by_key, key=lambda key: availability.sum_outages(by_key[key]))
        result.outages = by_key[result.worst_key]
        of_any = [outage for each in by_key.values() for outage in each]
        last_s = max((each.begun_s for each in served), default=0.0)
        for index, fault in enumerate(result.faults, 1):
            later = (each.begun_s for each in result.faults[index:] if not each.overlaps)
            next_s = next(later, self._now_s())
            fault.downtime_s = max(availability.sum_outages(each, fault.begun_s, next_s) for each in by_key.values())
            is_down = is_open and any(fault.begun_s < each.ended_s == until_s <= next_s for each in of_any)
            if last_s > fault.healed_s and not is_down:
                fault.time_to_recover_s = availability.time_to_recover_s(of_any, fault.healed_s, next_s)
            ended_s = max(fault.recovered_s or next_s, fault.healed_s + (fault.time_to_recover_s or 0.0))
            fault.failed_share = availability.measure_failed_share(writes, fault.begun_s, ended_s)
            # A pod that was replaced may still be stopping when the target counts as recovered.
            requests = availability.list_requests(result.operations, fault.begun_s, min(next_s, stopped_s))
            failed = [each for each in requests if each.failed]
            fault.failed, fault.failed_while_up = len(failed), availability.count_outside(failed, of_any)

    def _clean_up(self) -> None:
        result = self._result
        if result.anomalies or not self.checks.is_healthy:
            result.notes.append(f"the keys {result.name}_* are kept for you to inspect")
        elif not self._bed.loop.run(self._clients.clean_up()):
            result.notes.append(f"the keys {result.name}_* could not be deleted ({self._clients.last_error})")
