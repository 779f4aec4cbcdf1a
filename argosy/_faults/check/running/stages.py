"""Runs the scenarios of a check on its clusters, and enters the runs that decide each in the logbook."""

import asyncio
import contextlib
import functools
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, replace

from argosy._base.tasks import background
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.attempts import Attempt
from argosy._faults.check.judging.records import Record, build_record, find_cover, list_lessons
from argosy._faults.check.logbook import Decision
from argosy._faults.check.planning import WITHOUT_FAULTS, Planned, list_prerequisites
from argosy._faults.check.running.attempts import Attempts
from argosy._faults.check.running.fixes import Fixes
from argosy._faults.check.running.lanes import Lane, describe_time_left, use_lane
from argosy._faults.check.running.trials import Trial, list_trials
from argosy._faults.check.running.turns import Turn, Turns
from argosy._faults.check.running.versions import add_version, complete_topology
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.interrupt import Interrupted
from argosy._faults.engine.learnt import Learnt
from argosy._faults.report.model import LABELS


@dataclass(frozen=True)
class Orders:
    """What the user wants of the scenarios, beside their plan."""

    policy: Policy
    learnt: Learnt
    tries_fixes: bool
    format_replay: Callable[[Planned, Learnt], str]


class Runner:
    """The scenarios and trials of one check. Those that change something for good are the first cluster's last."""

    def __init__(self, first: Attempts, orders: Orders, stages: Sequence[list[Planned]], *, has_copies: bool) -> None:
        self._orders, self._shared, self.progress = orders, first.shared, first.bench.progress
        self._logbook = first.shared.logbook
        self._passive = [each for each in stages[0] if each.scenario.is_passive]
        self._main, self._lasting = [each for each in stages[0] if each not in self._passive], stages[1:]
        self._plan = [each for stage in stages for each in stage]
        self._logbook.plan += [*self._plan, WITHOUT_FAULTS]
        self._turns = Turns[Lane]([], is_shared=has_copies)
        self._leaving: list[asyncio.Task[None]] = []
        self._is_ending = False
        self._records: list[Record] = []
        self._begun: list[Planned] = []
        self._durations_s: list[float] = []
        self._fixes = Fixes(self._turns)
        self.add_lane(first)

    def add_lane(self, attempts: Attempts) -> None:
        """Put a cluster to use."""
        self._turns.add(Lane.open(attempts, self.progress, self._describe_rest))

    @property
    def lanes(self) -> int:
        """How many clusters get work."""
        return len(self._turns.lanes)

    def expect_lane(self) -> None:
        """Note that a further cluster is starting."""
        self._turns.is_shared = True

    def retire_lane(self, on_left: Callable[[Attempts], None]) -> bool:
        """Take a cluster out of use if one can be spared. `on_left` gets it once it may be removed."""
        if self._is_ending or (lane := self._turns.find_spare()) is None:
            return False

        async def leave() -> None:
            await self._turns.await_idle(lane)
            lane.progress.title = None
            await self._close(lane)
            on_left(lane.attempts)

        self._turns.retire(lane)
        self._leaving.append(asyncio.ensure_future(leave()))
        return True

    def needs_lane(self) -> bool:
        """Return whether enough work will still be waiting once a further cluster has started."""
        return len(set(self._main) - set(self._begun)) > len(self._turns.lanes)

    def _describe_rest(self) -> str:
        lanes = max(1, self._turns.running)
        return describe_time_left(self._durations_s, len(self._plan) - len(self._records), lanes)

    async def run_all(self) -> None:
        """Run everything. Raises Interrupted, or MachineTrouble if no cluster is left for some of it."""

        async def run_active() -> None:
            try:
                await self._turns.run_all([*map(self._run_main, self._main), self._run_lasting()])
            finally:
                self._is_ending = True
                for lane in self._turns.lanes:
                    lane.bench.is_ending, lane.progress.title = True, None

        try:
            await self._turns.run_all([*map(self._run_passive, self._passive), run_active()])
            await asyncio.gather(*map(self._close, self._turns.lanes), *self._leaving)
        finally:
            await background.cancel_and_wait(*self._leaving)
        self._logbook.is_finished = True

    async def _close(self, lane: Lane) -> None:
        """Account for a cluster's time between the scenarios."""
        with contextlib.suppress(Interrupted):  # The entrance notices Ctrl-C, and a lost cluster shows nothing.
            # In a serial run, the next scenario would have noticed what a cluster's last one has left broken.
            if lane not in self._turns.lanes[:1]:
                await lane.attempts.verify_last_pass()
            learnt, accepts = self._orders.learnt, self._orders.policy.accepts_finding
            decision, runs = await lane.attempts.decide(WITHOUT_FAULTS, learnt, accepts)
            decision = replace(decision, replay=self._orders.format_replay(WITHOUT_FAULTS, learnt))
            record = build_record(decision, runs, self._shared.confirmed, (), accepts)
            if record.attempt.outcome == "passed":
                self._logbook.decisions.append(decision)
            else:
                self._add(record, f"{record.title}: ")

    def _are_decided(self, wanted: Iterable[Planned]) -> bool:
        return set(wanted) <= {each.planned for each in self._records}

    async def _run_passive(self, planned: Planned) -> None:
        lane = self._turns.lanes[0]
        try:
            record = await self._decide(lane, planned)
        except Interrupted:
            if not lane.bench.is_lost:
                raise
            self._logbook.not_covered.append(f"{planned}, because its cluster stopped running")
        else:
            self._add(record, f"{record.title}: ")

    async def _run_main(self, planned: Planned) -> None:
        rank = self._plan.index(planned)
        needed = list_prerequisites(planned, self._plan[:rank])
        lane, record = await self._run_scenario(planned, Turn(rank, lambda: self._are_decided(needed)))
        # This yields only for a new version, so no other work sees the record without its trials.
        trials = await self._list_trials(lane, [record])
        # Scenarios of one category often need the same fix, so they begin first, and their trials can then join.
        # A single cluster gains nothing from an early trial, and might have to apply its patch twice.
        last_alike = max(self._plan.index(each) for each in self._main if each.category is planned.category)
        await self._fixes.try_all(trials, Turn(last_alike if self._turns.is_shared else len(self._plan)))

    async def _run_lasting(self) -> None:
        def is_ready() -> bool:
            # They run one after another, so they begin early if two clusters remain for the rest.
            lanes = len(self._turns.lanes)
            has_spare = lanes > 2 or (lanes > 1 and set(self._main) <= set(self._begun))
            is_rest_done = self._are_decided(self._main) and self._fixes.is_idle
            return is_rest_done or (
                has_spare and self._are_decided(one for one in self._main if one.scenario.teaches)
            )

        # Each takes a turn of its own, so that work which must be alone need not wait for all of them.
        final = Turn(-1, is_final=True)
        for stage in self._lasting:
            for planned in stage:
                # A new version cannot be made twice, so it is made alone in the first place.
                is_new = planned.scenario.makes_version
                turn = replace(final, is_ready=is_ready, is_alone=is_new, is_movable=not is_new and final.is_movable)
                await self._run_scenario(planned, turn)
                # What follows builds on this cluster's state, so no other one could take over.
                final = replace(final, is_movable=turn.is_movable and len(stage) == 1)
            records = [each for each in self._records if each.planned in stage]
            trials = await use_lane(self._turns, final, functools.partial(self._list_trials, records=records))
            own = [each for each in trials if not self._fixes.share(each)]
            # What was tried on other manifests says nothing about these.
            await Fixes(self._turns).try_all(own, final)

    async def _list_trials(self, lane: Lane, records: Sequence[Record]) -> list[Trial]:
        return await list_trials(lane.attempts, records, self._orders.policy, is_wanted=self._orders.tries_fixes)

    async def _run_scenario(self, planned: Planned, turn: Turn) -> tuple[Lane, Record]:
        """Decide a scenario, and return the cluster that it has just left, and its record."""

        async def decide(lane: Lane, first: Record | None = None) -> tuple[Lane, Record]:
            # Another scenario may have shown the same causes while this one waited to be alone.
            return lane, first if first and not self._must_run_alone(first) else await self._decide(
                lane, planned, first
            )

        lane, record = await use_lane(self._turns, turn, decide)
        if self._must_run_alone(record):
            lane.bench.say(f"  {record.attempt.text}; it will run again alone")
            # Emptying the clusters wastes their time, so it waits until they are idle unless others have to follow.
            is_awaited = any(planned in list_prerequisites(each, self._main) for each in self._main)
            if planned in self._main and not is_awaited and not record.attempt.findings:
                turn = replace(turn, is_ready=lambda: not self._turns.running)
            again = functools.partial(decide, first=record)
            lane, record = await use_lane(self._turns, replace(turn, is_alone=True), again)
        self._add(record, f"{record.title}: " if self._turns.is_shared else "")
        return lane, record

    def _must_run_alone(self, record: Record) -> bool:
        """Return whether load could explain an outcome, and no decided scenario has failed for the same causes."""
        attempt = record.attempt
        proven = {key for each in self._records for key in each.attempt.keys}
        if not (self._turns.is_shared and attempt.may_be_load) or (attempt.is_explained and attempt.keys <= proven):
            return False
        if record.planned in self._main:
            return True
        # The others have changed their cluster for good, so a second run may not show what the first one has broken.
        is_brief = attempt.outcome == "failed" and not any(each.failure.is_lasting for each in attempt.findings)
        return not record.planned.scenario.makes_version and (attempt.is_busy or is_brief)

    async def _decide(self, lane: Lane, planned: Planned, first: Record | None = None) -> Record:
        bench, scenario = lane.bench, planned.scenario
        learnt = Learnt(self._orders.learnt.facts | list_lessons(self._records))
        is_step = scenario.subject is Subject.STEP
        subject = bench.changes.steps.steps[int(planned.subject) - 1].text if is_step else planned.subject
        title = f"{planned.name} {subject}".rstrip()
        if self._turns.is_shared and not scenario.is_passive:
            lane.progress.title = title
        if planned not in self._begun:
            self._begun.append(planned)
        bench.say(f"[{self._begun.index(planned) + 1}/{len(self._plan)}] {title}: {scenario.goal}")
        decision, runs, begun_s = Decision(planned), list[Attempt](), bench.now()
        if not find_cover(planned, self._records):
            decision, runs = await lane.attempts.decide(planned, learnt, self._orders.policy.accepts_finding)
        if scenario.makes_version:
            await complete_topology(bench)
            add_version(lane.attempts, f"after {planned.name} {planned.subject}".rstrip())
        if not scenario.is_passive:
            self._durations_s.append(bench.now() - begun_s)
        replay = self._orders.format_replay(planned.follows or planned, learnt)
        decision = replace(decision, set_aside=first.decision.runs if first else (), replay=replay)
        return build_record(
            decision, runs, self._shared.confirmed, self._records, self._orders.policy.accepts_finding
        )

    def _add(self, record: Record, prefix: str) -> None:
        self._records.append(record)
        self._logbook.decisions.append(record.decision)
        self.progress.say(f"  {prefix}{LABELS[record.attempt.outcome]}: {record.attempt.text}")
