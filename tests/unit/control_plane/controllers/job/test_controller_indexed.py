"""Tests for Indexed Jobs: one completion per index, per-index limits, failure and success policies, and resizing."""

from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy.control_plane.controllers.job import pods as job_pods
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.job.world import (
    JOBS,
    FakeKubelet,
    get_job,
    index_of,
    job,
    pod_counts,
    true_conditions,
)


def indexed_job(completions: int, **spec: object) -> JsonObject:
    return job(completionMode="Indexed", completions=completions, **spec)


async def indexes(cluster: Cluster) -> list[int]:
    return sorted(index_of(pod) for pod in await cluster.list("pods"))


@scene(run)
async def test_each_index_gets_a_pod_with_its_completion_index(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster)
    await cluster.create(JOBS, indexed_job(5, parallelism=2))
    await cluster.settle(2)
    assert await indexes(cluster) == [0, 1]
    pod = next(each for each in await cluster.list("pods") if index_of(each) == 1)
    assert meta.name(pod).startswith("work-1-") and pod["spec"]["hostname"] == "work-1"
    assert pod["metadata"]["labels"]["batch.kubernetes.io/job-completion-index"] == "1"
    [variable] = [item for item in pod["spec"]["containers"][0]["env"] if item["name"] == "JOB_COMPLETION_INDEX"]
    assert "job-completion-index" in variable["valueFrom"]["fieldRef"]["fieldPath"]
    await cluster.settle(20)
    done = await get_job(cluster)
    assert done["status"]["completedIndexes"] == "0-4" and "Complete" in true_conditions(done)
    assert "failedIndexes" not in done["status"]
    assert await indexes(cluster) == [0, 1, 2, 3, 4]


@scene(run)
async def test_backoff_limit_per_index_lets_other_indexes_continue(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda pod: int(index_of(pod) % 2)
    made = await cluster.create(JOBS, indexed_job(6, parallelism=6, backoffLimitPerIndex=1))
    assert made["spec"]["backoffLimit"] == (1 << 31) - 1
    await cluster.settle(8)
    waiting = await get_job(cluster)
    assert waiting["status"]["completedIndexes"] == "0,2,4" and waiting["status"]["failedIndexes"] == ""
    await cluster.settle(30)
    failed = await get_job(cluster)
    reason = ("FailedIndexes", "Job has failed indexes")
    assert true_conditions(failed) == {"FailureTarget": reason, "Failed": reason}
    assert (failed["status"]["completedIndexes"], failed["status"]["failedIndexes"]) == ("0,2,4", "1,3,5")
    assert pod_counts(failed) == (0, 3, 6)
    pods = await cluster.list("pods")
    assert sorted(index_of(pod) for pod in pods) == [0, 1, 1, 2, 3, 3, 4, 5, 5]
    tries = [meta.annotations(pod)[job_pods.FAILURE_COUNT_ANNOTATION] for pod in pods if index_of(pod) == 3]
    assert sorted(tries) == ["0", "1"]
    assert not any(job_pods.has_tracking_finalizer(pod) for pod in pods)


@scene(run)
async def test_max_failed_indexes_fails_the_job(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda pod: 1 if index_of(pod) < 2 else None
    await cluster.create(JOBS, indexed_job(5, parallelism=5, backoffLimitPerIndex=0, maxFailedIndexes=1))
    await cluster.settle(15)
    failed = await get_job(cluster)
    assert true_conditions(failed)["Failed"] == (
        "MaxFailedIndexesExceeded", "Job has exceeded the specified maximal number of failed indexes",
    )  # fmt: skip
    assert failed["status"]["failedIndexes"] == "0,1"
    assert pod_counts(failed)[0] == 0


def rules(*items: JsonObject) -> JsonObject:
    return {"rules": list(items)}


def on_exit(action: str, *codes: int) -> JsonObject:
    return {"action": action, "onExitCodes": {"operator": "In", "values": list(codes)}}


@scene(run)
async def test_a_failure_policy_fails_the_job_at_once(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda pod: 42 if index_of(pod) == 1 else None
    await cluster.create(JOBS, indexed_job(3, parallelism=3, podFailurePolicy=rules(on_exit("FailJob", 42))))
    await cluster.settle(15)
    failed = await get_job(cluster)
    assert failed["spec"]["podReplacementPolicy"] == "Failed"
    pod = next(each for each in await cluster.list("pods") if index_of(each) == 1)
    name = meta.name(pod)
    message = f"Container main for pod default/{name} failed with exit code 42 matching FailJob rule at index 0"
    assert true_conditions(failed)["Failed"] == ("PodFailurePolicy", message)
    assert pod_counts(failed) == (0, 0, 3)


@scene(run)
async def test_a_failure_policy_ignores_disruptions_and_fails_an_index(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    kubelet = FakeKubelet(cluster)
    kubelet.exit_code = lambda pod: 7 if index_of(pod) == 0 else None
    disrupted = {"action": "Ignore", "onPodConditions": [{"type": "DisruptionTarget"}]}
    policy = rules(disrupted, on_exit("FailIndex", 7))
    await cluster.create(
        JOBS, indexed_job(2, parallelism=2, backoffLimitPerIndex=5, podFailurePolicy=policy)
    )  # fmt: skip
    await cluster.settle(5)
    assert (await get_job(cluster))["status"]["failedIndexes"] == "0"
    pod = next(each for each in await cluster.list("pods") if index_of(each) == 1)
    target = {"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}
    await cluster.patch("pods", meta.key(pod), {"status": {"conditions": [target]}}, "status")
    await kubelet._status(pod, {"phase": "Failed", "conditions": [target]})
    kubelet.exit_code = lambda _pod: 0
    await cluster.settle(40)
    failed = await get_job(cluster)
    assert pod_counts(failed) == (0, 1, 1), "the disrupted pod does not count"
    assert (failed["status"]["completedIndexes"], failed["status"]["failedIndexes"]) == ("1", "0")
    second = [each for each in await cluster.list("pods") if index_of(each) == 1]
    assert sorted(meta.annotations(each).get(job_pods.IGNORED_FAILURES_ANNOTATION, "") for each in second) == [
        "",
        "1",
    ]
    assert all(meta.annotations(each)[job_pods.FAILURE_COUNT_ANNOTATION] == "0" for each in second)


@scene(run)
async def test_success_policy_completes_the_job_and_deletes_running_pods(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda pod: 0 if index_of(pod) == 2 else None
    policy = rules({"succeededIndexes": "0", "succeededCount": 1}, {"succeededIndexes": "2"})
    await cluster.create(JOBS, indexed_job(4, parallelism=4, successPolicy=policy))
    await cluster.settle(15)
    done = await get_job(cluster)
    reason = ("SuccessPolicy", "Matched rules at index 1")
    assert true_conditions(done) == {"SuccessCriteriaMet": reason, "Complete": reason}
    assert done["status"]["completedIndexes"] == "2" and pod_counts(done) == (0, 1, 0)
    assert await indexes(cluster) == [2]


@scene(run)
async def test_pod_replacement_policy_decides_when_terminating_pods_are_replaced(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    kubelet = FakeKubelet(cluster)
    kubelet.exit_code = lambda _pod: None
    kubelet.ends_after_s = 20.0
    for name, policy in (("eager", "TerminatingOrFailed"), ("patient", "Failed")):
        await cluster.create(JOBS, job(name, podReplacementPolicy=policy))
    await cluster.settle(4)
    for pod in await cluster.list("pods"):
        await cluster.delete("pods", meta.key(pod))
    await cluster.settle(14)

    async def there(name: str) -> int:
        return len([each for each in await cluster.list("pods") if meta.name(each).startswith(name)])

    assert (await there("eager"), await there("patient")) == (2, 1)
    assert (await get_job(cluster, "patient"))["status"]["terminating"] == 1
    await cluster.settle(30)
    assert (await there("eager"), await there("patient")) == (1, 1)
    assert pod_counts(await get_job(cluster, "patient")) == (1, 0, 1)


@scene(run)
async def test_an_elastic_job_grows_and_shrinks(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller")
    FakeKubelet(cluster).exit_code = lambda pod: 0 if index_of(pod) < 3 else None
    await cluster.create(JOBS, indexed_job(4, parallelism=4))
    await cluster.settle(6)
    assert (await get_job(cluster))["status"]["completedIndexes"] == "0-2"
    await cluster.patch(JOBS, "default/work", {"spec": {"completions": 6, "parallelism": 6}})
    await cluster.settle(4)
    assert pod_counts(await get_job(cluster)) == (3, 3, 0)
    await cluster.patch(JOBS, "default/work", {"spec": {"completions": 2, "parallelism": 2}})
    await cluster.settle(6)
    done = await get_job(cluster)
    assert done["status"]["completedIndexes"] == "0,1" and "Complete" in true_conditions(done)
    assert pod_counts(done) == (0, 2, 0)
