"""Test that a run always ends and says why, whatever becomes of its Job and pods."""

import asyncio
import random

import pytest

from argosy import ApiError, Disruption, JobFailed, JobWait, meta
from argosy._kube.objects import errors, times
from argosy._sdk.jobs import failures, waiting
from tests.support.scene import scene
from tests.unit.argosy._sdk.jobs.test_run import add_pod, end, launch, manifest
from tests.unit.argosy._sdk.pod_logs.cluster import FakeCluster, fake_cluster, timestamp

LIMITS = {"pending_timeout_s": 100, "start_error_timeout_s": 20}
LONGEST_IDLE_S = 2 * 100 + waiting.MAX_JOB_BACKOFF_S + 30
"""Twice the limit, the longest backoff and a grace period."""
LOG_PATIENCE_S = 150
RUNNING = {"running": {}}
SIDECAR = {"name": "proxy", "restartPolicy": "Always"}


def exited(code: int, **more: str) -> dict:
    return {"terminated": {"exitCode": code, "reason": "Error" if code else "Completed", **more}}


def condition(type_: str, status: str = "True", **more: str) -> dict:
    return {"type": type_, "status": status, **more}


LOST_NODE = [condition("Ready", "False"), condition("ContainersReady")]
WAITING = [{"waiting": {"reason": each}} for each in ("ContainerCreating", "ErrImagePull", "CrashLoopBackOff", "New")]


def generate_pod_change(rng: random.Random) -> dict:
    """Return any state of a pod with an init container, a sidecar and two containers, even an impossible one."""

    def generate_status(name: str) -> dict:
        state = rng.choice([RUNNING, exited(0), exited(1), *WAITING, {}])
        return {"name": name, "state": state, "started": rng.random() < 0.5, "lastState": rng.choice([{}, exited(1)])}

    return {
        "metadata": {"deletionTimestamp": rng.choice([None, None, None, "2027-01-15T08:00:00Z"])},
        "spec": {
            "nodeName": rng.choice(["node", "node", None]),
            "schedulingGates": rng.choice([None, None, None, [{"name": "queue"}]]),
        },
        "status": {
            "phase": rng.choice(["Pending", "Pending", "Running", "Running", "Succeeded", "Failed", "Unknown"]),
            "conditions": rng.choice([[], [], LOST_NODE, [condition("DisruptionTarget", reason="Any")]]),
            "initContainerStatuses": [generate_status("setup"), generate_status("proxy")],
            "containerStatuses": [generate_status("main"), generate_status("other")],
        },
    }


def generate_job_change(rng: random.Random) -> dict:
    conditions = rng.choice([[], [], [], [condition("FailureTarget")], [condition("SuccessCriteriaMet")]])
    spec = {"suspend": rng.random() < 0.2, "managedBy": rng.choice([None, None, "example.com/queue"])}
    return {
        "spec": spec | {"completions": rng.choice([1, 3])},
        "status": {"failed": rng.randrange(9), "conditions": conditions},
    }


def runs_a_program(pod: dict, main_container: str) -> bool:
    programs = ("setup", "main", *(() if main_container else ("other",)))
    status = pod["status"]
    statuses = (*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ()))
    is_alive = status["phase"] in ("Pending", "Running") and status.get("conditions") != LOST_NODE
    is_alive = is_alive and not meta.is_deleting(pod)
    return is_alive and any(each["name"] in programs and "running" in each["state"] for each in statuses)


@pytest.mark.parametrize("seed", range(40))
@scene(fake_cluster)
async def test_any_history_ends_with_a_reason_unless_a_program_runs(cluster: FakeCluster, *, seed: int) -> None:
    rng, waits = random.Random(seed), list[JobWait]()
    main = rng.choice(["", "main"])
    running = await launch(cluster, on_wait=waits.append, main_container=main, **LIMITS)
    spec = {
        "initContainers": [{"name": "setup"}, SIDECAR],
        "containers": [{"name": "main"}, {"name": "other"}],
        "restartPolicy": rng.choice(["Never", "OnFailure"]),
    }
    for _ in range(rng.randrange(12)):
        name, action = f"p{rng.randrange(3)}", rng.random()
        if running.done() or not cluster.api.all("jobs"):
            break
        if action < 0.2:
            cluster.api.change("jobs", "default/j", generate_job_change(rng))
        elif cluster.api.one("pods", f"default/{name}") is None:
            add_pod(cluster, name, **spec)
        elif action < 0.3:
            cluster.api.remove("pods", f"default/{name}")
        else:
            cluster.api.change("pods", f"default/{name}", generate_pod_change(rng))
        await asyncio.sleep(rng.choice([0, 0.5, 5]))
    for pod in cluster.api.all("pods"):  # Every program stops at last, and then nothing else happens.
        while runs_a_program(cluster.api.one("pods", meta.key(pod)), main):
            cluster.api.change("pods", meta.key(pod), generate_pod_change(rng))
    await asyncio.wait([running], timeout=LONGEST_IDLE_S + LOG_PATIENCE_S)
    assert running.done()
    if (error := running.exception()) is not None:
        assert isinstance(error, JobFailed)
        assert error.reason not in ("CannotStart", "Stalled") or (error.pod_reason and waits)
    assert all(each.reason and each.timeout_s is not None for each in waits)
    assert not cluster.api.all("jobs")


def test_every_state_runs_or_waits_and_only_a_program_counts_as_running() -> None:
    rng = random.Random(1)
    spec = {"initContainers": [{"name": "setup"}, SIDECAR], "containers": [{"name": "main"}, {"name": "other"}]}
    for _ in range(3000):
        job, main = generate_job_change(rng), rng.choice(["", "main"])
        job["spec"] = {key: value for key, value in job["spec"].items() if value is not None}
        pods = [generate_pod_change(rng) | {"apiVersion": "v1", "kind": "Pod"} for _ in range(rng.randrange(3))]
        for number, pod in enumerate(pods):
            pod["spec"] |= spec | {"restartPolicy": rng.choice(["Never", "OnFailure"])}
            pod["metadata"] |= {"name": f"p{number}", "uid": str(number)}
        standing = waiting.assess(job, pods, main, {})
        assert standing.is_running or standing.waits
        assert all(each.cause.reason for each in standing.waits)
        assert not standing.is_running or any(runs_a_program(pod, main) for pod in pods)


@scene(fake_cluster)
async def test_pods_that_are_replaced_before_they_run_do_not_renew_the_limit(cluster: FakeCluster) -> None:
    running = await launch(cluster, **LIMITS)
    for number in range(5):
        if cluster.api.all("jobs"):
            add_pod(cluster, f"p{number}", nodeName=None)
            await asyncio.sleep(50)
            cluster.api.remove("pods", f"default/p{number}")
    assert not cluster.api.all("jobs")
    with pytest.raises(JobFailed, match="pending_timeout_s"):
        await running


@pytest.mark.parametrize(("failed_at_s", "expected"), [(-5, "pending_timeout_s"), (5, "FailedCreate: no account")])
@scene(fake_cluster)
async def test_the_next_pod_gets_its_backoff_unless_it_cannot_be_created(
    cluster: FakeCluster, *, failed_at_s: int, expected: str
) -> None:
    running = await launch(cluster, **LIMITS)
    add_pod(cluster, "p")
    cluster.start("p")
    cluster.finish("p", 1)
    cluster.api.change("jobs", "default/j", {"status": {"failed": 5}})
    job = cluster.api.one("jobs", "default/j")
    created = meta.metadata(cluster.api.one("pods", "default/p"))["creationTimestamp"]
    event = {"metadata": {"name": "e", "namespace": "default"}, "involvedObject": {"uid": meta.uid(job)}}
    event |= {"type": "Warning", "reason": "FailedCreate", "message": "no account"}
    cluster.api.put("events", event | {"lastTimestamp": times.rfc3339(times.parse_rfc3339(created) + failed_at_s)})
    await asyncio.sleep(250)
    assert running.done() == (failed_at_s > 0)
    with pytest.raises(JobFailed, match=expected):
        await running


@scene(fake_cluster)
async def test_a_crashing_sidecar_is_named_and_the_caller_learns_of_the_wait(cluster: FakeCluster) -> None:
    waits: list[JobWait] = []

    async def on_wait(wait: JobWait) -> None:
        waits.append(wait)

    running = await launch(cluster, on_wait=on_wait, **LIMITS)
    add_pod(cluster, "p", initContainers=[SIDECAR])
    status = {"name": "proxy", "state": WAITING[2], "lastState": exited(1)}
    cluster.api.change("pods", "default/p", {"status": {"initContainerStatuses": [status]}})
    with pytest.raises(JobFailed, match=r"start_error_timeout_s.*container proxy"):
        await running
    assert (waits[-1].reason, waits[-1].pod, waits[-1].container) == ("SidecarNotStarted", "p", "proxy")
    assert 0 < waits[-1].timeout_s <= 20


@pytest.mark.parametrize("exit_code", [0, 3])
@scene(fake_cluster)
async def test_a_sidecar_from_a_webhook_does_not_keep_the_run_open(cluster: FakeCluster, *, exit_code: int) -> None:
    running = await launch(cluster, main_container="main")
    add_pod(cluster, "p", containers=[{"name": "main"}, {"name": "injected"}])
    cluster.start("p", "injected")
    run = cluster.start("p")
    run.write("last")
    run.exit_code = exit_code
    cluster.report("p")
    (outcome,) = await asyncio.wait_for(asyncio.gather(running, return_exceptions=True), 30)
    result = outcome.result if exit_code else outcome
    assert (getattr(outcome, "exit_code", 0), result.log_tail[-1].text, result.gaps) == (exit_code, "last", [])


@scene(fake_cluster)
async def test_a_job_in_another_cluster_runs_for_as_long_as_it_is_active(cluster: FakeCluster) -> None:
    running = await launch(cluster, **LIMITS)
    cluster.api.change("jobs", "default/j", {"spec": {"managedBy": "example.com/queue"}, "status": {"active": 1}})
    await asyncio.sleep(1000)
    end(cluster, succeeded=1)
    assert len((await running).gaps) == 1


@scene(fake_cluster)
async def test_a_quota_of_jobs_is_a_queue_with_a_limit(cluster: FakeCluster) -> None:
    refusal = errors.forbidden("batch", "jobs", "j", "exceeded quota: one")
    cluster.api.fail = lambda verb, *_: refusal if verb == "create" else None
    with pytest.raises(JobFailed, match=r"pending_timeout_s.*exceeded quota"):
        await cluster.client.jobs.run(manifest(), **LIMITS)
    refusal = errors.forbidden("batch", "jobs", "j", "not allowed")
    with pytest.raises(ApiError, match="not allowed"):
        await cluster.client.jobs.run(manifest(), **LIMITS)


def failed_pod(name: str, code: int = 137, index: int | None = None, **status: object) -> dict:
    annotations = {} if index is None else {"batch.kubernetes.io/job-completion-index": str(index)}
    statuses = [{"name": "main", "state": exited(code, finishedAt=timestamp(10)[:19] + "Z")}]
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "annotations": annotations},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "main"}]},
        "status": {"phase": "Failed" if code else "Succeeded", "containerStatuses": statuses, **status},
    }


def disrupted(reason: str, at_s: int = 5, *others: dict) -> dict:
    target = condition("DisruptionTarget", reason=reason, lastTransitionTime=timestamp(at_s)[:19] + "Z")
    return {"conditions": [target, *others]}


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({}, None),
        (disrupted("EvictionByEvictionAPI"), Disruption.EVICTED),
        (disrupted("EvictionByEvictionAPI", 20), None),  # It had failed before.
        (disrupted("TerminationByKubelet", 20) | {"reason": "Evicted"}, Disruption.EVICTED),
        ({"reason": "Evicted"}, None),  # It has exceeded its own storage limit.
        (disrupted("PreemptionByScheduler"), Disruption.PREEMPTED),
        (disrupted("DeletionByPodGC") | {"containerStatuses": []}, Disruption.NODE_LOST),
        (disrupted("DeletionByTaintManager"), Disruption.EVICTED),
        (disrupted("DeletionByTaintManager") | {"phase": "Running"}, Disruption.NODE_LOST),
        (disrupted("DeletionByTaintManager", 5, *LOST_NODE), Disruption.NODE_LOST),
        ({"containerStatuses": [{"name": "main", "state": exited(255, reason="Unknown")}]}, Disruption.NODE_LOST),
        ({"reason": "OutOfcpu", "containerStatuses": []}, Disruption.REJECTED),
    ],
)
def test_a_disruption_is_told_from_the_programs_own_failure(status: dict, expected: Disruption | None) -> None:
    assert failures.find_cause({}, [failed_pod("p", **status)], "").disruption is expected


def test_a_deleted_pod_is_a_disruption_unless_the_job_has_deleted_it() -> None:
    pod = failed_pod("p")
    pod["metadata"] |= {"deletionTimestamp": timestamp(35), "deletionGracePeriodSeconds": 30}
    for reason, expected in (("BackoffLimitExceeded", Disruption.DELETED), ("DeadlineExceeded", None)):
        job = {"status": {"conditions": [condition("Failed", reason=reason)]}}
        assert failures.find_cause(job, [pod], "").disruption is expected


@pytest.mark.parametrize(
    "status",
    [
        {"failedIndexes": "0"},
        {"completedIndexes": "1"},
        {
            "conditions": [
                condition("Failed", reason="PodFailurePolicy", message="Container main for pod default/a failed")
            ]
        },
    ],
)
def test_the_pod_that_has_failed_the_job_is_blamed_and_not_a_later_one(status: dict) -> None:
    job = {"spec": {"completions": 2}, "status": status}
    assert failures.find_cause(job, [failed_pod("a", 42, 0), failed_pod("b", 1, 1)], "").exit_code == 42


@scene(fake_cluster)
async def test_files_that_cannot_reach_a_pod_are_a_wait_with_a_limit(cluster: FakeCluster, *, monkeypatch) -> None:
    async def fail(*_: object, **_options: object) -> None:
        raise errors.internal("no route to the node")

    monkeypatch.setattr("argosy._sdk.file_copy.commands.run", fail)
    running = await launch(cluster, inputs={"/in.py": __file__}, **LIMITS)
    add_pod(cluster, "p", initContainers=[{"name": "argosy-inputs"}])
    statuses = [{"name": "argosy-inputs", "state": RUNNING}]
    cluster.api.change("pods", "default/p", {"status": {"initContainerStatuses": statuses}})
    with pytest.raises(JobFailed, match=r"TransferBlocked: .*no route"):
        await running


@scene(fake_cluster)
async def test_an_unusable_output_directory_is_noticed_before_the_job_is_created(cluster: FakeCluster) -> None:
    with pytest.raises(FileExistsError):
        await cluster.client.jobs.run(manifest(), outputs=["/out"], output_dir=__file__)
    assert not cluster.api.history
