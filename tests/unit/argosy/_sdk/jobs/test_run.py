"""Test how a run of a Job ends, and that it creates exactly one Job and deletes only its own."""

import asyncio

import pytest

from argosy import ApiError, JobFailed, LogLine, meta
from argosy._kube.objects import errors
from argosy._sdk.jobs import manifest as manifests
from argosy._sdk.jobs.tracker import JobTracker
from tests.support.scene import scene
from tests.unit.argosy._sdk.pod_logs.cluster import POD_SPEC, FakeCluster, fake_cluster, timestamp


def manifest(name: str = "j") -> dict:
    spec = {"selector": {"matchLabels": {"job": name or "any"}}, "template": {"spec": POD_SPEC}}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}


async def launch(cluster: FakeCluster, name: str = "j", **options: object) -> asyncio.Future:
    running = asyncio.ensure_future(cluster.client.jobs.run(manifest(name), **options))
    await asyncio.sleep(1)
    return running


def add_pod(cluster: FakeCluster, name: str, job_name: str = "j", **spec: object) -> None:
    job = cluster.api.one("jobs", f"default/{job_name}")
    labels = meta.labels(job["spec"]["template"]) | {"job": job_name}
    cluster.add_pod(name, spec, labels=labels, ownerReferences=[meta.owner_reference(job)])


def end(cluster: FakeCluster, type_: str = "Complete", name: str = "j", reason: str = "", **counts: int) -> None:
    conditions = [{"type": type_, "status": "True", "reason": reason}]
    cluster.api.change("jobs", f"default/{name}", {"status": {"conditions": conditions, **counts}})


def set_waiting(cluster: FakeCluster, reason: str) -> None:
    statuses = [{"name": "main", "state": {"waiting": {"reason": reason, "message": "why"}}}]
    cluster.api.change("pods", "default/p", {"status": {"containerStatuses": statuses}})


@scene(fake_cluster)
async def test_many_jobs_share_two_watches_and_outlast_a_restart(cluster: FakeCluster) -> None:
    lines: list[LogLine] = []
    names = [f"j{number}" for number in range(5)]
    runs = [await launch(cluster, name, on_line=lines.append) for name in names]
    assert cluster.watch_count == 2
    restarting = asyncio.ensure_future(cluster.restart_api(60))
    for name in names:
        add_pod(cluster, f"{name}-p", name)
        cluster.start(f"{name}-p").write(name)
        cluster.finish(f"{name}-p")
        end(cluster, name=name, succeeded=1)
    cluster.api.compact()
    await restarting
    results = await asyncio.gather(*runs)
    assert [([line.text for line in each.log_tail], each.gaps) for each in results] == [([n], []) for n in names]
    assert sorted(line.text for line in lines) == names
    assert {call[3] for call in cluster.api.calls if call[0] == "delete"} == {"Background"}
    assert not cluster.api.all("jobs")


@scene(fake_cluster)
async def test_a_job_stays_until_its_last_line_is_handled(cluster: FakeCluster) -> None:
    jobs_seen: list[int] = []

    async def on_line(_line: LogLine) -> None:
        await asyncio.sleep(60)
        jobs_seen.append(len(cluster.api.all("jobs")))

    running = await launch(cluster, on_line=on_line)
    add_pod(cluster, "p")
    cluster.start("p").write("a", "b")
    cluster.finish("p")
    end(cluster, succeeded=1)
    await running
    assert jobs_seen == [1, 1] and not cluster.api.all("jobs")


@scene(fake_cluster)
async def test_a_cancelled_attach_spares_the_job_and_an_orphaned_pod_is_not_awaited(cluster: FakeCluster) -> None:
    running = await launch(cluster)
    add_pod(cluster, "p")
    cluster.start("p")
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(cluster.client.jobs.attach("j"), 5)
    assert cluster.api.all("jobs")
    cluster.api.change("pods", "default/p", {"metadata": {"ownerReferences": None}})
    await asyncio.sleep(1)
    cluster.api.remove("jobs", "default/j")
    with pytest.raises(JobFailed, match="was deleted"):
        await asyncio.wait_for(running, 30)


@scene(fake_cluster)
async def test_a_failure_has_the_last_attempts_exit_code_and_log(cluster: FakeCluster) -> None:
    lines: list[str] = []

    async def on_line(line: LogLine) -> None:
        await asyncio.sleep(60)  # A slow caller loses nothing.
        lines.append(line.text)

    running = await launch(cluster, on_line=on_line, keep=True)
    for name, code in (("p1", 1), ("p2", 137)):
        add_pod(cluster, name)
        run = cluster.start(name)
        run.write(*(f"{name} {number}" for number in range(21)))
        run.reason = "OOMKilled"
        cluster.finish(name, code)
    end(cluster, "Failed", reason="BackoffLimitExceeded", failed=3)
    with pytest.raises(JobFailed, match=r"(?s)of pod p2 exited with code 137: OOMKilled.*p2 20$") as caught:
        await running
    error = caught.value
    assert (error.reason, error.pod_reason, error.exit_code) == ("BackoffLimitExceeded", "OOMKilled", 137)
    assert [line.text for line in error.result.log_tail] == [f"p2 {number}" for number in range(1, 21)]
    assert [gap.text for gap in error.result.gaps] == [line for line in lines if "1 of the Job's pods" in line]
    assert (len(lines), len(cluster.api.all("jobs"))) == (43, 1)


@pytest.mark.parametrize(
    ("reason", "after_s"), [("InvalidImageName", 0), ("ImagePullBackOff", 60), ("ContainerCreating", 600)]
)
@scene(fake_cluster)
async def test_a_pod_that_cannot_start_fails_the_run(cluster: FakeCluster, *, reason: str, after_s: int) -> None:
    running = await launch(cluster)
    add_pod(cluster, "p")
    set_waiting(cluster, reason)
    await asyncio.sleep(max(0, after_s - 1))
    assert cluster.api.all("jobs")
    await asyncio.sleep(12)
    assert not cluster.api.all("jobs")
    with pytest.raises(JobFailed) as caught:
        await running
    assert (caught.value.reason, caught.value.pod, caught.value.exit_code) == ("CannotStart", "p", None)


@pytest.mark.parametrize(
    ("waiting", "events", "is_error"),
    [
        ("ContainerCreating", ["FailedMount"], True),
        ("ContainerCreating", ["FailedMount", "Pulling"], False),
        ("ErrImagePull", ["Pulling", "Failed"], True),
        ("ErrImagePull", ["Failed", "Pulling"], False),
    ],
)
@scene(fake_cluster)
async def test_a_slow_pull_after_an_error_is_no_error(
    cluster: FakeCluster, *, waiting: str, events: list[str], is_error: bool
) -> None:
    running = await launch(cluster)
    add_pod(cluster, "p")
    set_waiting(cluster, waiting)
    involved = {"uid": meta.uid(cluster.api.one("pods", "default/p"))}
    for at_s, reason in enumerate(events):
        event = {"metadata": {"name": reason, "namespace": "default"}, "involvedObject": involved, "reason": reason}
        type_ = "Normal" if reason == "Pulling" else "Warning"
        cluster.api.put("events", event | {"type": type_, "lastTimestamp": timestamp(at_s)})
    with pytest.raises(JobFailed, match="start_error_timeout_s" if is_error else "pending_timeout_s"):
        await running


@scene(fake_cluster)
async def test_a_pod_that_started_during_an_outage_is_not_overdue(cluster: FakeCluster) -> None:
    running = await launch(cluster)
    add_pod(cluster, "p")
    set_waiting(cluster, "ErrImagePull")
    await asyncio.sleep(10)
    restarting = asyncio.ensure_future(cluster.restart_api(100))
    await asyncio.sleep(1)
    cluster.start("p")
    await restarting
    await asyncio.sleep(1000)
    cluster.finish("p")
    end(cluster, succeeded=1)
    await running


@pytest.mark.parametrize("is_gone_again", [False, True])
@scene(fake_cluster)
async def test_a_create_without_a_response_makes_one_job(cluster: FakeCluster, *, is_gone_again: bool) -> None:
    stored = []

    def store_but_fail(verb: str, _resource: str, obj: dict) -> ApiError | None:
        if verb != "create" or stored:
            return None
        stored.append(cluster.api.put("jobs", obj))
        end(cluster, name=meta.name(obj))
        if is_gone_again:
            cluster.api.remove("jobs", meta.key(obj))
        return errors.timeout("no response")

    cluster.api.fail = store_but_fail
    result = await cluster.client.jobs.run(manifest(""))
    assert meta.uid(result.job) == meta.uid(stored[0])
    assert len({meta.uid(entry[3]) for entry in cluster.api.history}) == 1
    assert not cluster.api.all("jobs")


@scene(fake_cluster)
async def test_a_job_of_someone_else_is_never_taken_or_deleted(cluster: FakeCluster) -> None:
    await cluster.client.jobs.create(manifest())
    with pytest.raises(ApiError, match="already exists"):
        await cluster.client.jobs.run(manifest())
    end(cluster)
    await cluster.client.jobs.attach("j")
    assert await cluster.client.jobs.exists("j")
    await cluster.client.jobs.attach("j", keep=False)
    assert not await cluster.client.jobs.exists("j")


@pytest.mark.parametrize("after_s", [0.001, 0.003, 0.005, 1])
@pytest.mark.parametrize("closes", [False, True])
@scene(fake_cluster)
async def test_cancelling_at_any_time_leaves_no_job(cluster: FakeCluster, *, after_s: float, closes: bool) -> None:
    cluster.network.set_latency("user", "api", 0.001)
    running = asyncio.ensure_future(cluster.client.jobs.run(manifest()))
    await asyncio.sleep(after_s)
    if closes:
        await cluster.client.close()
    else:
        running.cancel()
    with pytest.raises(ApiError if closes else asyncio.CancelledError):
        await running
    await asyncio.sleep(1)
    assert not cluster.api.all("jobs")


@scene(fake_cluster)
async def test_another_program_attaches_and_cleans_up(cluster: FakeCluster) -> None:
    await cluster.client.jobs.create(manifests.prepare(manifest(), "default", keep=False))
    add_pod(cluster, "p")
    run = cluster.start("p")
    run.write("seen", at_s=0.1)
    run.write("new", at_s=0.2)
    cluster.finish("p")
    end(cluster, succeeded=1)
    result = await cluster.client.jobs.attach("j", since_time=timestamp(0.2))
    assert ([line.text for line in result.log_tail], cluster.api.all("jobs")) == (["new"], [])


@scene(fake_cluster)
async def test_a_deleted_job_and_a_lost_cluster_end_the_run(cluster: FakeCluster) -> None:
    running = await launch(cluster)
    cluster.api.remove("jobs", "default/j")
    with pytest.raises(JobFailed, match="was deleted before it finished"):
        await running
    running = await launch(cluster)
    cluster.network.crash("api")
    with pytest.raises(ApiError) as caught:
        await running
    assert caught.value.code == 503


@scene(fake_cluster)
async def test_a_wait_ends_when_it_can_no_longer_succeed(cluster: FakeCluster) -> None:
    jobs, pods = cluster.client.jobs, cluster.client.pods
    await jobs.create(manifest())
    end(cluster, "Failed")
    cluster.add_pod("p")
    cluster.report("p", "Failed")
    cluster.add_pod("web-0", ownerReferences=[{"kind": "StatefulSet", "uid": "1", "controller": True}])
    cluster.report("web-0", "Failed")
    await jobs.wait("j", condition=["Complete", "Failed"])
    for waiting, code in (
        (jobs.wait("j", condition="Complete"), 409),
        (pods.wait("p", condition="Ready"), 409),
        (pods.wait("p", until=lambda pod: pod["status"]["phase"] == "Succeeded"), 409),
        (pods.wait("p", until=lambda pod: pod["status"] and pod["metadata"].get("labels")), 504),
        (pods.wait("p", condition="example.com/Archived"), 504),
        (pods.wait("web-0", condition="Ready"), 504),
    ):
        with pytest.raises(ApiError) as caught:
            await waiting
        assert caught.value.code == code


@scene(fake_cluster)
async def test_a_second_cancellation_leaves_no_job(cluster: FakeCluster, *, monkeypatch: pytest.MonkeyPatch) -> None:
    close = JobTracker.close

    async def close_and_be_cancelled(tracker: JobTracker) -> None:
        asyncio.current_task().cancel()
        await close(tracker)

    monkeypatch.setattr(JobTracker, "close", close_and_be_cancelled)
    running = await launch(cluster)
    running.cancel()
    await asyncio.wait([running])
    await asyncio.sleep(1)
    assert not cluster.api.all("jobs")
