"""Tests that finished Jobs are deleted when their TTL expires."""

from argosy._kube.objects import meta
from tests.support.scene import scene
from tests.unit.control_plane.controllers.cluster import Cluster, run
from tests.unit.control_plane.controllers.job.world import JOBS, FakeKubelet, job


@scene(run)
async def test_finished_jobs_are_deleted_after_their_ttl(cluster: Cluster) -> None:
    cluster.start_controllers("job-controller", "ttl-after-finished-controller", "garbage-collector-controller")
    FakeKubelet(cluster).exit_code = lambda pod: 1 if "bad" in meta.name(pod) else 0
    for name, spec in (("good", {}), ("bad", {"backoffLimit": 0}), ("kept", {"ttlSecondsAfterFinished": None})):
        await cluster.create(JOBS, job(name, **{"ttlSecondsAfterFinished": 60, **spec}))
    await cluster.settle(20)
    assert len(await cluster.list(JOBS)) == 3
    await cluster.patch(JOBS, "default/bad", {"spec": {"ttlSecondsAfterFinished": 300}})
    await cluster.settle(60)
    assert [meta.name(each) for each in await cluster.list(JOBS)] == ["bad", "kept"]
    assert sorted(meta.name(each).partition("-")[0] for each in await cluster.list("pods")) == ["bad", "kept"]
    await cluster.settle(240)
    assert [meta.name(each) for each in await cluster.list(JOBS)] == ["kept"]
