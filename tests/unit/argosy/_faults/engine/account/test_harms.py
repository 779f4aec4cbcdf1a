"""Each kind of harm is a finding in any scenario, and in the time between them, unless an allowance claims it."""

from dataclasses import replace

import pytest

from argosy._diagnosis.pod_facts import ContainerFacts, PodFacts
from argosy._faults.engine.application.calm import Calm
from argosy._faults.engine.evidence import Aftermath, Dependency, Exit, FailedJob, Period
from tests.support.scenarios import API, DB, Scenario
from tests.unit.argosy._faults.engine.builders import assess_evidence

WORKER = "deployment/worker"
PERIODS = [Period(100.0, 110.0, is_installation=True), Period(110.0, 120.0), Period(140.0, 160.0)]


def prepare(kind: str, **fields) -> Scenario:
    run = Scenario(kind)
    run.add_pod("worker", workload=WORKER)
    for pod in run.old:
        run.send(pod, range(100, 160))
    run.fields = {"subject": API, "targets": [API, WORKER], "workers": [WORKER], **fields}
    return run


def decide(run: Scenario) -> list[str]:
    attempt = assess_evidence(run.build())
    return [
        *(str(key) for each in attempt.findings for key in each.by_key),
        *(each.rule for each in attempt.risks),
    ] or [attempt.outcome]


def crash(run: Scenario, at_s: float, reason: str = "") -> Scenario:
    worker = run.pods[3]
    worker.exits.append(Exit("main", at_s, 139, reason))
    worker.starts.append((at_s + 1, "main"))
    return run


@pytest.mark.parametrize("kind", ["rollout", "scale-down", "pod-kill", "step"])
def test_a_worker_may_not_crash_while_another_workload_is_disturbed(kind: str) -> None:
    uses_db = {"dependencies": [Dependency("db", (API, WORKER), DB)], "hit": ["api-0"]}
    assert decide(prepare(kind, **uses_db)) == ["passed"]
    assert decide(crash(prepare(kind, **uses_db), 120)) == [f"crashes {WORKER}"]


@pytest.mark.parametrize("kind", ["rollout", "burst", "dependency-refuses", "restart-all", "without-faults"])
def test_no_scenario_excuses_a_kill_for_memory(kind: str) -> None:
    run = prepare(kind, hit=["worker", "api-0"])
    assert decide(crash(run, 115, "OOMKilled")) == [f"out-of-memory {WORKER}"]
    run = prepare(kind, hit=["api-0"])
    counts = ((99.0, 1), (150.0, 3))
    run.facts["api-0"] = [
        PodFacts(now_s=at_s, containers={"main": ContainerFacts(oom_kills=n)}) for at_s, n in counts
    ]
    assert decide(run) == [f"out-of-memory {API}"]


def test_a_kill_at_the_end_of_a_grace_period_that_lost_nothing_is_a_risk() -> None:
    run = prepare("rollout")
    run.delete(run.pods[3], 105, 135, 137)
    run.pods[3].grace_s = 30
    assert decide(run) == ["ignores-sigterm"]


def test_a_pod_that_becomes_unready_in_a_change_is_a_finding() -> None:
    run = prepare("rollout")
    run.old[1].ready += [(115.0, False), (118.0, True)]
    run.fail_probe(run.old[1], "Readiness", 114.0)
    assert decide(run) == [f"fails-readiness-probe {API}"]


@pytest.mark.parametrize(("at_s", "is_found"), [(105, False), (115, True), (130, False), (150, True)])
def test_a_crash_counts_between_the_scenarios_but_not_while_all_is_installed(at_s: float, is_found: bool) -> None:
    run = crash(prepare("without-faults", periods=PERIODS), at_s)
    assert decide(run) == [f"crashes {WORKER}" if is_found else "passed"]


def test_a_job_that_fails_during_the_installation_is_a_finding() -> None:
    failed = [FailedJob("job/migrate", 105.0, "Job has reached the specified backoff limit")]
    assert decide(prepare("without-faults", periods=PERIODS, failed_jobs=failed)) == ["job-fails job/migrate"]


@pytest.mark.parametrize(
    ("at_s", "reached", "outcome"), [(145, API, "passed"), (155, API, "failed"), (145, DB, "failed")]
)
def test_errors_after_a_fault_are_excused_only_for_a_while_and_where_it_reached(at_s, reached, outcome) -> None:
    run = prepare("without-faults", periods=[replace(PERIODS[2], aftermath=Aftermath(130.0, 150.0, [reached], []))])
    run.send(run.old[0], [at_s + 0.5], "HTTP 500")
    assert assess_evidence(run.build()).outcome == outcome


def test_a_job_that_had_failed_without_faults_counts_although_it_was_given_up_during_one() -> None:
    run = prepare("without-faults", periods=PERIODS, failed_jobs=[FailedJob("job/migrate", 130.0, "")])
    assert decide(run) == ["passed"]
    (pod := run.add_pod("migrate", workload="job/migrate")).exits.append(Exit("main", 105.0, 1))
    pod.pod["spec"]["restartPolicy"] = "Never"
    assert decide(run) == ["job-fails job/migrate"]


def test_only_a_new_server_may_exit_while_its_dependency_refuses_connections() -> None:
    run = prepare("start-without-dependency")
    run.use_db()
    run.add_pod("new", created_s=101.0, ready_s=135.0).exits.append(Exit("main", 105.0, 1))
    assert decide(run) == ["passed"]
    run.old[0].exits.append(Exit("main", 105.0, 1))
    assert decide(run) == [f"crashes-without-dependency {API} with db"]


def test_the_periods_leave_out_scenarios_and_trials() -> None:
    calm = Calm()
    calm.add_installation(0, 10)
    calm.end(20)
    calm.is_suspended = True
    calm.begin(30)
    calm.is_suspended = False
    calm.begin(40)
    calm.begin(45)
    assert [(each.begun_s, each.ended_s) for each in calm.take(50)] == [(0, 10), (10, 20), (40, 50)]
    assert [(each.begun_s, each.ended_s) for each in calm.take(60)] == [(50, 60)]
