"""Tests for Jobs against the real API server: completion, failure, limits, suspension and exact pod counts."""

import asyncio
import itertools
from collections.abc import AsyncIterator
from typing import Any

import pytest

from argosy._kube.objects import errors, meta
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject
from argosy._sdk.resource import Resource
from argosy.control_plane.controllers.job import pods as job_pods
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.job.world import (
    JOBS,
    FakeKubelet,
    get_job,
    job,
    pod_counts,
    true_conditions,
)

BACKOFF = ("FailureTarget", ("BackoffLimitExceeded", "Job has reached the specified backoff limit"))
REACHED = ("CompletionsReached", "Reached expected number of succeeded pods")


@scene(run)
async def test_a_job_runs_to_completion_and_counts_each_pod_once(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    kubelet = FakeKubelet(cluster)
    made = await cluster.create(JOBS, job(completions=7, parallelism=3))
    uid = meta.uid(made)
    assert made["spec"]["selector"] == {"matchLabels": {"batch.kubernetes.io/controller-uid": uid}}
    assert made["metadata"]["labels"] == made["spec"]["template"]["metadata"]["labels"]
    await cluster.settle(1.5)
    seen = await get_job(cluster)
    assert pod_counts(seen)[0] == 3
    await cluster.settle(20)
    done = await get_job(cluster)
    assert true_conditions(done) == {"SuccessCriteriaMet": REACHED, "Complete": REACHED}
    assert pod_counts(done) == (0, 7, 0)
    assert done["status"]["uncountedTerminatedPods"] == {}
    assert (done["status"]["ready"], done["status"]["terminating"]) == (0, 0)
    assert done["status"]["completionTime"] >= done["status"]["startTime"]
    pods = await cluster.list("pods")
    assert len(pods) == 7 and kubelet.most_active == 3
    assert not any(job_pods.has_tracking_finalizer(pod) for pod in pods)
    assert pods[0]["metadata"]["labels"]["batch.kubernetes.io/job-name"] == "work"
    assert await cluster.events("Completed") == ["Job completed"]
    assert len(await cluster.events("SuccessfulCreate")) == 7


@scene(run)
async def test_failed_pods_are_retried_with_backoff_up_to_backoff_limit(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: 1
    await cluster.create(JOBS, job(backoffLimit=2))
    await cluster.settle(120)
    failed = await get_job(cluster)
    assert pod_counts(failed) == (0, 0, 3)
    assert true_conditions(failed) == {"FailureTarget": BACKOFF[1], "Failed": BACKOFF[1]}
    assert await cluster.events("BackoffLimitExceeded") == [BACKOFF[1][1]]
    times = sorted(parse_rfc3339(each["metadata"]["creationTimestamp"]) for each in await cluster.list("pods"))
    gaps = [later - earlier for earlier, later in itertools.pairwise(times)]
    assert 11 <= gaps[0] <= 14 and 21 <= gaps[1] <= 24, "each ran for 2 s, then 10 s and 20 s passed"


@scene(run)
async def test_container_restarts_count_toward_backoff_limit(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: None
    await cluster.create(JOBS, job(restart="OnFailure", backoffLimit=3))
    await cluster.settle(3)
    [pod] = await cluster.list("pods")
    item: JsonObject = {
        "name": "main", "image": "busybox:1", "imageID": "", "ready": True, "restartCount": 2,
        "state": {"running": {}},
    }  # fmt: skip
    await cluster.patch("pods", meta.key(pod), {"status": {"containerStatuses": [item]}}, "status")
    await cluster.settle(3)
    assert true_conditions(await get_job(cluster)) == {}
    item["restartCount"] = 3
    await cluster.patch("pods", meta.key(pod), {"status": {"containerStatuses": [item]}}, "status")
    await cluster.settle(10)
    failed = await get_job(cluster)
    assert set(true_conditions(failed)) == {"FailureTarget", "Failed"} and pod_counts(failed) == (0, 0, 1)
    assert await cluster.list("pods") == []


@scene(run)
async def test_active_deadline_fails_the_job_and_deletes_its_pods(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    kubelet = FakeKubelet(cluster)
    kubelet.exit_code = lambda _pod: None
    kubelet.ends_after_s = 5.0
    await cluster.create(JOBS, job(parallelism=2, completions=2, activeDeadlineSeconds=10))
    await cluster.settle(13)
    late = await get_job(cluster)
    reason = ("DeadlineExceeded", "Job was active longer than specified deadline")
    assert true_conditions(late) == {"FailureTarget": reason}, "not Failed while pods still end"
    assert late["status"]["terminating"] == 2
    await cluster.settle(10)
    late = await get_job(cluster)
    assert true_conditions(late) == {"FailureTarget": reason, "Failed": reason}
    assert pod_counts(late) == (0, 0, 2)
    assert await cluster.list("pods") == []


@scene(run)
async def test_suspended_job_with_zero_completions_is_complete(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    await cluster.create(JOBS, job(suspend=True, completions=0))
    await cluster.settle(3)
    done = await get_job(cluster)
    assert done["status"].get("startTime") is None and list(true_conditions(done)) == [
        "SuccessCriteriaMet",
        "Complete",
    ]


@scene(run)
async def test_suspend_deletes_pods_and_resume_resets_the_start_time(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    kubelet = FakeKubelet(cluster)
    kubelet.runs_s = 30
    await cluster.create(JOBS, job(suspend=True, parallelism=2, completions=2, activeDeadlineSeconds=60))
    await cluster.settle(3)
    held = await get_job(cluster)
    assert true_conditions(held) == {"Suspended": ("JobSuspended", "Job suspended")}
    assert "startTime" not in held["status"] and await cluster.list("pods") == []
    node = {"spec": {"template": {"spec": {"nodeSelector": {"disk": "ssd"}}}}}
    await cluster.patch(JOBS, "default/work", node)
    await cluster.patch(JOBS, "default/work", {"spec": {"suspend": False}})
    await cluster.settle(10)
    first = (await get_job(cluster))["status"]["startTime"]
    pods = await cluster.list("pods")
    assert len(pods) == 2 and pods[0]["spec"]["nodeSelector"] == {"disk": "ssd"}
    with pytest.raises(errors.ApiError, match="field is immutable"):
        await cluster.patch(JOBS, "default/work", {"spec": {"template": {"spec": {"nodeSelector": None}}}})
    await cluster.patch(JOBS, "default/work", {"spec": {"suspend": True}})
    await cluster.settle(10)
    held = await get_job(cluster)
    assert "Suspended" in true_conditions(held) and await cluster.list("pods") == []
    assert pod_counts(held) == (0, 0, 0), "pods that a suspension ends did not fail"
    await cluster.settle(100)
    await cluster.patch(JOBS, "default/work", {"spec": {"suspend": False}})
    await cluster.settle(40)
    done = await get_job(cluster)
    assert "Complete" in true_conditions(done) and done["status"]["startTime"] > first
    assert [len(await cluster.events(name)) for name in ("Suspended", "Resumed")] == [1, 1]


@scene(run)
async def test_work_queue_job_starts_no_more_pods_after_one_succeeds(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    kubelet = FakeKubelet(cluster)
    first: list[str] = []

    def exit_code(pod: JsonObject) -> int | None:
        first.append(meta.name(pod))
        return 0 if len(first) == 1 else None

    kubelet.exit_code = exit_code
    await cluster.create(JOBS, job(parallelism=3))
    await cluster.settle(10)
    seen = await get_job(cluster)
    assert pod_counts(seen) == (2, 1, 0) and true_conditions(seen) == {}
    for pod in await cluster.list("pods"):
        if meta.status(pod)["phase"] == "Running":
            await kubelet._finish(pod, 0)
    await cluster.settle(5)
    assert pod_counts(await get_job(cluster)) == (0, 3, 0)
    assert "Complete" in true_conditions(await get_job(cluster))


@scene(run)
async def test_parallelism_can_be_changed(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: None
    await cluster.create(JOBS, job(parallelism=4, completions=10))
    await cluster.settle(3)
    await cluster.patch(JOBS, "default/work", {"spec": {"parallelism": 1}})
    await cluster.settle(5)
    assert pod_counts(await get_job(cluster)) == (1, 0, 0)
    assert len(await cluster.list("pods")) == 1
    await cluster.patch(JOBS, "default/work", {"spec": {"parallelism": 0}})
    await cluster.settle(5)
    assert pod_counts(await get_job(cluster)) == (0, 0, 0)
    with pytest.raises(errors.ApiError, match="field is immutable"):
        await cluster.patch(JOBS, "default/work", {"spec": {"completions": 3}})


@scene(run)
async def test_deleting_a_job_removes_the_tracking_finalizer_from_its_pods(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller", "garbage-collector-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: None
    for name, how in (("first", "Background"), ("second", "Foreground"), ("third", "Orphan")):
        await cluster.create(JOBS, job(name))
        await cluster.settle(5)
        await cluster.delete(JOBS, f"default/{name}", propagation=how)
        await cluster.settle(20)
        assert await cluster.get(JOBS, f"default/{name}") is None
    pods = await cluster.list("pods")
    assert [job_pods.has_tracking_finalizer(pod) for pod in pods] == [False], (
        "the orphan is left, and nothing holds it"
    )


@scene(run)
async def test_recreated_job_does_not_inherit_failures_or_backoff(cluster: Cluster) -> None:
    """A new Job with the same name starts with no failures, backoff or pods."""
    cluster.start_controllers("job-controller", "garbage-collector-controller")
    kubelet = FakeKubelet(cluster)
    kubelet.exit_code = lambda _pod: 1
    await cluster.create(JOBS, job(backoffLimit=4))
    await cluster.settle(60)
    assert pod_counts(await get_job(cluster))[2] >= 2
    kubelet.exit_code = lambda _pod: 0
    await cluster.delete(JOBS, "default/work", propagation="Background")
    await cluster.create(JOBS, job())
    await cluster.settle(6)
    assert pod_counts(await get_job(cluster)) == (0, 1, 0), "at once, without a pause"
    await cluster.settle(10)
    assert len(await cluster.list("pods")) == 1


@scene(run)
async def test_orphans_are_adopted_and_non_matching_pods_released(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: None
    await cluster.create(JOBS, job(parallelism=1, completions=1))
    await cluster.settle(3)
    [pod] = await cluster.list("pods")
    key = meta.key(pod)
    await cluster.patch("pods", key, {"metadata": {"ownerReferences": None, "finalizers": None}})
    await cluster.settle(5)
    [again] = await cluster.list("pods")
    assert meta.uid(again) == meta.uid(pod)
    assert meta.controller_of(again) is not None and job_pods.has_tracking_finalizer(again)
    await cluster.patch("pods", key, {"metadata": {"labels": dict.fromkeys(meta.labels(pod))}})
    await cluster.settle(5)
    stranger = await cluster.get("pods", key)
    assert stranger is not None and meta.controller_of(stranger) is None
    assert not job_pods.has_tracking_finalizer(stranger), "nobody would remove it later"
    assert len(await cluster.list("pods")) == 2


@scene(run)
async def test_a_job_of_another_controller_is_left_alone(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    await cluster.create(JOBS, job(managedBy="example.com/queue"))
    await cluster.create(JOBS, job("own", managedBy="kubernetes.io/job-controller"))
    await cluster.settle()
    assert (await get_job(cluster))["status"] == {}
    assert pod_counts(await get_job(cluster, "own")) == (1, 0, 0)


@scene(run)
async def test_pod_creation_failures_are_reported_and_retried(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster)
    made = job(parallelism=50, completions=50)
    made["spec"]["template"]["spec"]["serviceAccountName"] = "nobody"
    await cluster.create(JOBS, made)
    await cluster.settle(3)
    messages = await cluster.events("FailedCreate")
    assert 1 <= len(messages) <= 3, "one is tried at a time"
    assert 'serviceaccount "nobody" not found' in messages[0]
    assert pod_counts(await get_job(cluster)) == (0, 0, 0)
    account = {
        "apiVersion": "v1",
        "kind": "ServiceAccount",
        "metadata": {"name": "nobody", "namespace": "default"},
    }
    await cluster.create("serviceaccounts", account)
    await cluster.settle(60)
    assert pod_counts(await get_job(cluster)) == (0, 50, 0)


@pytest.mark.parametrize("after_s", [0.3, 2.1, 3.0, 3.4, 4.0, 5.2])
@scene(run)
async def test_controller_crashes_neither_lose_nor_double_count_pods(cluster: Cluster, *, after_s: float) -> None:
    """The next controller continues the count and removes every tracking finalizer."""
    codes = iter([1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0])
    FakeKubelet(cluster).exit_code = lambda _pod: next(codes, 0)
    first = cluster.start_controllers("job-controller")
    await cluster.settle(1)
    await cluster.create(JOBS, job(completions=6, parallelism=4))
    await cluster.settle(after_s)
    await cluster.crash(first)
    cluster.start_controllers("job-controller")
    await cluster.settle(80)
    done = await get_job(cluster)
    assert pod_counts(done) == (0, 6, 2) and "Complete" in true_conditions(done)
    pods = await cluster.list("pods")
    assert len(pods) == 8 and not any(job_pods.has_tracking_finalizer(pod) for pod in pods)


@scene(run)
async def test_job_completes_despite_failed_api_writes(cluster: Cluster) -> None:
    """Some of the controller's finalizer patches fail as if the API server were unreachable."""
    manager = cluster.start_controllers("job-controller")
    FakeKubelet(cluster)
    await cluster.create(JOBS, job(completions=5, parallelism=2))
    [controller] = [each for each in manager.controllers if each.name == "job-controller"]
    patch: Any = controller._patch_finalizer  # type: ignore[attr-defined]
    failing = iter([True, False, True, True])

    async def sometimes(pod: JsonObject) -> None:
        if next(failing, False):
            raise errors.unavailable("cut off")
        await patch(pod)

    controller._patch_finalizer = sometimes  # type: ignore[attr-defined]
    await cluster.settle(60)
    done = await get_job(cluster)
    assert pod_counts(done) == (0, 5, 0) and "Complete" in true_conditions(done)


@scene(run)
async def test_a_job_has_no_start_time_while_it_is_suspended(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster, runs_s=100)
    await cluster.create(JOBS, job())
    for suspend in (False, True, False):
        await cluster.patch(JOBS, "default/work", {"spec": {"suspend": suspend}})
        await cluster.settle(5)
        now = await get_job(cluster)
        assert ("startTime" in now["status"], pod_counts(now)[0]) == (not suspend, int(not suspend))


@scene(run)
async def test_a_job_whose_last_pod_succeeds_as_it_is_suspended_is_complete(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    await cluster.create(JOBS, job(suspend=True))
    await cluster.settle(3)
    made = await cluster.create("pods", job_pods.new_pod(await get_job(cluster)))
    await cluster.patch("pods", meta.key(made), {"status": {"phase": "Succeeded"}}, "status")
    await cluster.settle(5)
    assert "Complete" in true_conditions(await get_job(cluster))


@scene(run)
async def test_pods_that_end_at_once_are_counted_in_batches_of_a_second(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster, runs_s=0)
    await cluster.create(JOBS, job(completions=50))
    await cluster.settle(0.5)
    assert len(await cluster.list("pods")) == 1, "the first comes at once"
    await cluster.settle(5)
    assert 3 <= len(await cluster.list("pods")) <= 6


@scene(run)
async def test_pods_that_were_just_deleted_count_as_terminating_and_not_as_ready(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster, runs_s=100).ends_after_s = 20
    await cluster.create(JOBS, job(parallelism=3, podReplacementPolicy="Failed"))
    await cluster.settle(5)
    await cluster.patch(JOBS, "default/work", {"spec": {"parallelism": 1}})
    await cluster.settle(0.5)
    status = (await get_job(cluster))["status"]
    assert (status["active"], status["ready"], status["terminating"]) == (1, 1, 2)
    [last] = [each for each in await cluster.list("pods") if not meta.is_deleting(each)]
    await cluster.delete("pods", meta.key(last))
    await cluster.settle(5)
    assert (await get_job(cluster))["status"]["terminating"] == len(await cluster.list("pods")) == 3
    await cluster.settle(40)
    assert (await get_job(cluster))["status"]["terminating"] == 0


@scene(run)
async def test_ignored_failures_still_increase_the_backoff(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda _pod: 7
    rule = {"action": "Ignore", "onExitCodes": {"operator": "In", "values": [7]}}
    await cluster.create(JOBS, job(podFailurePolicy={"rules": [rule]}))
    await cluster.settle(70)
    assert len(await cluster.list("pods")) == 3 and pod_counts(await get_job(cluster))[2] == 0
    assert (await get_job(cluster))["spec"]["podFailurePolicy"]["rules"] == [rule]


@scene(run)
async def test_tracking_finalizer_is_removed_for_finished_jobs_but_not_other_kinds(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster)
    await cluster.create(JOBS, job())
    await cluster.settle(8)
    late = job_pods.new_pod(await get_job(cluster))
    foreign = meta.copy_object(late)
    foreign["metadata"]["ownerReferences"][0] |= {"apiVersion": "example.com/v1", "uid": "other"}
    kept = [await cluster.create("pods", each) for each in (late, foreign)][1]
    await cluster.settle(5)
    assert [meta.uid(each) for each in await cluster.list("pods") if job_pods.has_tracking_finalizer(each)] == [
        meta.uid(kept)
    ]


@scene(run)
async def test_stale_cache_creates_no_pod_for_a_finished_job(
    cluster: Cluster, *, monkeypatch: pytest.MonkeyPatch
) -> None:
    watch = Resource.watch

    async def lagging(resource: Resource, **options: Any) -> AsyncIterator[Any]:
        async for event in watch(resource, **options):
            if resource.plural == "jobs" and meta.status(event.object).get("conditions"):
                await asyncio.sleep(60)
            yield event

    monkeypatch.setattr(Resource, "watch", lagging)
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster)
    await cluster.create(JOBS, job())
    await cluster.settle(5)
    [done] = await cluster.list("pods")
    await cluster.delete("pods", meta.key(done))
    await cluster.settle(10)
    assert "Complete" in true_conditions(await get_job(cluster)) and await cluster.list("pods") == []
