"""Test whole scenarios and trials of fixes on a simulated cluster, with requests and faults that are fakes."""

import asyncio
import contextlib
from collections import deque
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from argosy._diagnosis.pod_facts import PodFacts
from argosy._faults.check.judging.acceptance import Policy
from argosy._faults.check.judging.attempts import Attempt, Finding, assess, settle
from argosy._faults.check.judging.conclusion import conclude
from argosy._faults.check.judging.keys import Key
from argosy._faults.check.judging.records import Record, TrialResult, describe_trial, list_records
from argosy._faults.check.logbook import Decision, Logbook, Run
from argosy._faults.check.planning import Planned, parse_planned
from argosy._faults.check.running.attempts import Attempts, Shared
from argosy._faults.check.running.repair import repair
from argosy._faults.check.running.stages import Orders, Runner
from argosy._faults.check.running.trials import Series, list_trials
from argosy._faults.check.running.trials import try_fix as try_series
from argosy._faults.engine.application.observer import Observer
from argosy._faults.engine.application.topology import Topology
from argosy._faults.engine.bench import Bench, Settings
from argosy._faults.engine.changes.runner import ChangeRunner
from argosy._faults.engine.evidence import Cause, Dependency, Edit, Evidence, Failure, Fix, Request, Symptom
from argosy._faults.engine.interrupt import Interrupt, Interrupted
from argosy._faults.engine.learnt import Learnt
from argosy._faults.report.progress import Progress
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from tests.support.scene import scene
from tests.unit.argosy._faults.engine.builders import NAME, request
from tests.unit.argosy._faults.engine.simulated import PROBE, World, in_cluster
from tests.unit.control_plane.controllers.world import deployment

API, DB = "deployment/api", "deployment/db"
ROLLOUT = parse_planned(f"rollout:{API}")
SPEED_UP = Edit(API, {"spec": {"minReadySeconds": 1, "template": {"spec": {"terminationGracePeriodSeconds": 7}}}})


@pytest.fixture(autouse=True)
def without_threads(monkeypatch: pytest.MonkeyPatch) -> None:
    """Call the fake faults directly, because virtual time has no threads."""

    async def call(function, *arguments):
        return function(*arguments)

    monkeypatch.setattr(asyncio, "to_thread", call)
    monkeypatch.setattr(Observer, "is_overloaded", False)  # The real machine's load says nothing about virtual time.


class RunnerWithoutSteps(ChangeRunner):
    def __post_init__(self) -> None:
        """Start no thread for the user's commands."""


class FakeTraffic:
    """Ten requests a second, which fail when `fails` says so."""

    slack_s = 0.0
    ledgers = reads = ()

    def __init__(self, now: Callable[[], float]) -> None:
        self.now, self.start_s, self.fails = now, now(), lambda sent_s: False

    def list_since(self, since_s: float) -> list[Request]:
        times = (at / 10 for at in range(int(max(since_s, self.start_s) * 10) + 1, int(self.now() * 10)))
        return [request(NAME, each, 0.01, "HTTP 500" if self.fails(each) else "") for each in times]

    def find_horizon(self, since_s: float) -> float:
        return self.now()


@contextlib.asynccontextmanager
async def open_bench(world: World) -> AsyncIterator[tuple[Bench, Attempts]]:
    for name, replicas in (("api", 3), ("db", 1)):
        workload = deployment(name, replicas, selector={"matchLabels": {"app": name}})
        workload["spec"]["template"]["metadata"]["labels"] = {"app": name}
        await world.create(workload)
    async with world.follow(API, DB) as application, contextlib.AsyncExitStack() as stack:
        now = (host := world.cluster.host("check")).clock.now
        await (observer := Observer(application, host)).start(stack)

        async def read_facts(pods: list[JsonObject]) -> dict[str, PodFacts]:
            return {meta.name(each): PodFacts(now_s=now()) for each in pods}  # A hollow node observes nothing.

        observer.read_facts = read_facts
        changes = RunnerWithoutSteps(application, Mock(), chaos := Mock())
        settings = Settings("test", "default", 10.0, 90.0, 0.0, is_temporary=False)
        bench = Bench(settings, application, observer, FakeTraffic(now), chaos, changes, Interrupt(), Progress(print))
        dependency = Dependency("db", (API,), DB, "default", replicas=1)
        bench.topology = Topology({NAME: [API]}, [API, DB], [API], [dependency], {"db": "it has no PVC"})
        chaos.pod.inject.return_value.hits = 1
        bench.calm_s = now()
        yield bench, Attempts(bench, Shared(Logbook(API)))


async def decide(attempts: Attempts, planned: Planned) -> Attempt:
    decision, runs = await attempts.decide(planned, Learnt())
    attempts.shared.logbook.plan.append(planned)
    attempts.shared.logbook.decisions.append(decision)
    return settle(runs, attempts.shared.confirmed, decision.control)


def judge_again(attempts: Attempts) -> Attempt:
    """Return the outcome of the first scenario, with all that is known by now."""
    return list_records(attempts.shared.logbook)[0].attempt


async def try_fix(attempts: Attempts, edit: Edit) -> TrialResult:
    finding = Finding(
        Failure(Symptom.LOST_REQUESTS, ""), {Key("rule", API): [Cause("rule", API, "", fix=Fix("", (edit,)))]}
    )
    failed = Attempt(
        Run(ROLLOUT, API, Evidence("rollout", ROLLOUT.category, API, "default")), "failed", "", [finding]
    )
    if trials := await list_trials(attempts, [Record(Decision(ROLLOUT), failed)], Policy(), is_wanted=True):
        await try_series(attempts, Series(deque(trials)))
    return describe_trial(attempts.shared.logbook, finding, attempts.shared.logbook.trials[-1])


def uids(bench: Bench, workload: str) -> set[str]:
    return set(map(meta.uid, bench.observer.list_pods([workload])))


def fail_during_runs(bench: Bench, *numbers: int) -> None:
    """Let a few requests fail at the start of these planned changes."""
    begun: list[float] = []
    bench.chaos.pod.endpoint_delay = lambda *_, **__: begun.append(bench.now()) or SimpleNamespace(heal=bool)
    bench.traffic.fails = lambda at_s: any(1 < at_s - begun[each - 1] < 1.3 for each in numbers if each <= len(begun))


@scene(in_cluster)
async def test_no_scenario_removes_the_pod_of_a_dependency_without_a_pvc(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        before, node = uids(bench, DB), meta.spec(bench.observer.list_pods([DB])[0])["nodeName"]
        assert (await decide(attempts, parse_planned(f"drain:{node}"))).outcome == "passed"
        moved = await decide(attempts, parse_planned("dependency-moves:db"))
        assert moved.outcome == "not covered" and "could lose data" in moved.text
        finding = await try_fix(attempts, Edit(DB, SPEED_UP.body))
        assert "could lose data" in finding.text
        assert uids(bench, DB) == before and not meta.spec(await world.client.nodes.get(node)).get("unschedulable")


@scene(in_cluster)
async def test_a_pdb_that_blocks_drains_is_found_and_its_fix_is_tried_and_undone(world: World) -> None:
    spec = {"minAvailable": 3, "selector": {"matchLabels": {"app": "api"}}}
    pdb = await world.create(
        {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": "api"}, "spec": spec}
    )
    async with open_bench(world) as (_, attempts):
        orders = Orders(Policy(), Learnt(), True, lambda planned, _: f"--only {planned}")
        await Runner(attempts, orders, [[parse_planned("drain")]], has_copies=False).run_all()
        (finding,) = conclude(replace(attempts.shared.logbook, is_finished=False), Policy()).result.findings
        assert finding.is_fixed and "maxUnavailable: 1" in finding.patch and finding.replay == "--only drain"
        assert meta.spec(await (await world.client.resource_of(pdb)).get("api")) == spec


@scene(in_cluster)
async def test_an_interrupted_trial_leaves_the_object_and_its_field_managers_as_they_were(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        before = await world.client.deployments.get("api")
        trying = asyncio.create_task(try_fix(attempts, SPEED_UP))
        await asyncio.sleep(4)
        assert meta.spec(await world.client.deployments.get("api"))["minReadySeconds"] == 1
        bench.stop.set()
        with pytest.raises(Interrupted):
            await trying
        after = await world.client.deployments.get("api")

        def owners(obj) -> list:
            return [each for each in obj["metadata"]["managedFields"] if each.get("subresource") != "status"]

        assert after["spec"] == before["spec"] and owners(after) == owners(before)


@scene(in_cluster)
async def test_a_failure_counts_only_if_it_happens_again(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        fail_during_runs(bench, 1, 4, 6)
        once = await decide(attempts, ROLLOUT)
        assert once.outcome == "inconclusive" and once.text.startswith("it failed in only one of 3 runs")
        assert (await decide(attempts, ROLLOUT)).outcome == "failed"


@scene(in_cluster)
async def test_errors_that_also_occur_without_faults_are_inconclusive(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        bench.traffic.fails = lambda at_s: round(at_s * 10) % 60 == 0
        attempt = await decide(attempts, ROLLOUT)
        assert attempt.outcome == "inconclusive" and attempt.text.endswith("even without faults")


@pytest.mark.parametrize(("causes", "comparisons"), [([Cause("rule", API, "")], 1), ([], 2)])
@scene(in_cluster)
async def test_clusters_share_the_comparison_without_faults_only_for_a_known_cause(
    world: World, *, causes: list[Cause], comparisons: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("argosy._faults.check.judging.attempts.find_causes", lambda *_: causes)
    async with open_bench(world) as (bench, attempts):
        fail_during_runs(bench, 1, 2, 3)
        bench.progress = Progress((lines := list[str]()).append)
        for each in (attempts, Attempts(bench, attempts.shared)):
            assert (await decide(each, ROLLOUT)).outcome == "failed"
        assert sum("for comparison" in each for each in lines) == comparisons


@scene(in_cluster)
async def test_a_failure_needs_no_third_run_once_another_cluster_has_confirmed_it(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        fail_during_runs(bench, 1)
        runs, confirmed = attempts.shared.logbook.runs, attempts.shared.confirmed
        bench.progress.say = lambda text: "again" in text and confirmed.update(assess(runs[0]).keys)
        assert (await decide(attempts, ROLLOUT)).outcome == "failed" and len(runs) == 2


@scene(in_cluster)
async def test_a_trial_does_not_hide_what_the_scenario_before_it_has_broken(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        await decide(attempts, ROLLOUT)
        bench.settings = replace(bench.settings, recovery_timeout_s=15.0)
        since_s = bench.now()
        bench.traffic.fails = lambda at_s: since_s < at_s < since_s + 16
        await asyncio.sleep(1)
        assert (await try_fix(attempts, SPEED_UP)).is_fixed and judge_again(attempts).outcome == "failed"


@scene(in_cluster)
async def test_an_interrupted_repetition_still_reports_the_first_failure(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        fail_during_runs(bench, 1)
        bench.progress.say = lambda text: "again" in text and bench.stop.set()
        with pytest.raises(Interrupted):
            await decide(attempts, ROLLOUT)
        assert attempts.shared.logbook.doubts[0].startswith(f"rollout {API} had failed once: ")


@scene(in_cluster)
async def test_a_scenario_and_a_trial_are_inconclusive_if_somebody_else_deploys(world: World) -> None:
    async def deploy(minimum_s: int) -> None:
        await asyncio.sleep(5)
        await world.client.deployments.patch("api", {"spec": {"minReadySeconds": minimum_s}})

    async with open_bench(world) as (_, attempts):
        attempt, _ = await asyncio.gather(decide(attempts, ROLLOUT), deploy(2))
        assert attempt.outcome == "inconclusive" and "changed spec.minReadySeconds of deployment/api" in attempt.text
        finding, _ = await asyncio.gather(try_fix(attempts, SPEED_UP), deploy(3))
        assert finding.is_fixed is None and "somebody else" in finding.text
        spec = meta.spec(await world.client.deployments.get("api"))
        assert spec["minReadySeconds"] == 3 and spec["template"]["spec"]["terminationGracePeriodSeconds"] != 7


@scene(in_cluster)
async def test_a_repair_fails_the_scenario_that_made_it_necessary(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        attempt = await decide(attempts, ROLLOUT)
        assert attempt.outcome == "passed"
        bench.settings = replace(bench.settings, recovery_timeout_s=15.0)
        since_s = bench.now()
        bench.traffic.fails = lambda at_s: since_s < at_s < since_s + 16
        await asyncio.sleep(1)
        assert await attempts.wait_until_healthy() is None
        attempt = judge_again(attempts)
        assert attempt.outcome == "failed" and "had to replace pods" in attempt.text


@pytest.mark.parametrize(("outage_s", "expected_s"), [(0.0, 60), (8.0, 8)])
@scene(in_cluster)
async def test_a_refusal_lasts_a_minute_unless_it_is_shortened(
    world: World, *, outage_s: float, expected_s: int
) -> None:
    async with open_bench(world) as (bench, attempts):
        bench.settings = replace(bench.settings, outage_s=outage_s)
        found = (await decide(attempts, parse_planned("dependency-refuses:db"))).evidence
        assert expected_s <= found.healed_s - found.fault_s < expected_s + 2
        assert found.usual_length_s == (60 if outage_s else None)


@scene(in_cluster)
async def test_a_hang_lasts_until_a_readiness_probe_could_have_failed(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        await add_to_container(world, bench, readinessProbe=PROBE | {"periodSeconds": 10, "failureThreshold": 4})
        found = (await decide(attempts, parse_planned("dependency-hangs:db"))).evidence
        assert 41 < found.healed_s - found.fault_s < 50


async def add_to_container(world: World, bench: Bench, **fields) -> None:
    obj = await world.client.deployments.get("api")
    obj["spec"]["template"]["spec"]["containers"][0] |= fields
    await world.client.deployments.update(obj)
    await bench.wait_for_rollouts()
    await bench.application.journal.others.take_changes()


@scene(in_cluster)
async def test_a_rollout_may_take_as_long_as_the_startup_probe_allows(world: World) -> None:
    async with open_bench(world) as (bench, attempts):
        await add_to_container(world, bench, startupProbe=PROBE | {"periodSeconds": 10, "failureThreshold": 30})
        world.startup_s = 140.0
        assert (await decide(attempts, ROLLOUT)).outcome == "passed"


@scene(in_cluster)
async def test_a_repair_keeps_the_pods_that_serve_until_their_replacements_do(world: World) -> None:
    async with open_bench(world) as (bench, _):
        await world.client.deployments.scale("api", 4)  # Its strategy now allows one to be unavailable.
        await add_to_container(world, bench, readinessProbe=PROBE)
        before, spec = uids(bench, API), meta.spec(await world.client.deployments.get("api"))
        bench.traffic.fails = lambda at_s: round(at_s * 10) % 2 == 0
        world.is_broken = True
        await repair(bench, is_broken=True)
        await asyncio.sleep(40)
        assert uids(bench, API) == before and meta.spec(await world.client.deployments.get("api")) == spec
        world.is_broken = False
        await repair(bench, is_broken=True)
        assert not uids(bench, API) & before
