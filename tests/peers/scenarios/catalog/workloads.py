"""The life of each kind of workload, and settings that keep one from working."""

from tests.peers.scenarios.objects import (
    build,
    container,
    deployment,
    job,
    pod,
    quota,
    service,
    serving,
    template,
    workload,
)
from tests.peers.scenarios.session import Session, correct, has_event, mistake

VERSION_2 = {"template": {"metadata": {"annotations": {"version": "2"}}}}


@correct()
async def deployment_rollout(s: Session) -> None:
    web = await s.create(deployment("web", replicas=2))
    await s.step("created")
    await s.patch(web, spec=VERSION_2)
    await s.step("updated")
    await s.patch(web, spec={"template": {"metadata": {"annotations": None}}})
    await s.step("rolled-back")
    await s.patch(web, spec={"replicas": 0})
    await s.step("scaled-to-zero")


@correct()
async def deployment_recreate(s: Session) -> None:
    web = await s.create(deployment("web", strategy={"type": "Recreate"}, revisionHistoryLimit=0))
    await s.step("created")
    await s.patch(web, spec=VERSION_2)
    await s.step("updated")


@mistake()
async def deployment_left_paused(s: Session) -> None:
    web = await s.create(deployment("web"))
    await s.step("created")
    await s.patch(web, spec=VERSION_2 | {"paused": True})
    await s.step("paused", cause="its rollout is paused")
    await s.patch(web, spec={"paused": False})
    await s.step("resumed")


@mistake()
async def rollout_misses_its_deadline(s: Session) -> None:
    web = await s.create(deployment("web"))
    await s.step("created")
    unready = container(readinessProbe={"exec": {"command": ["test", "-e", "/ready"]}})
    await s.patch(web, spec={"progressDeadlineSeconds": 15, "template": {"spec": {"containers": [unready]}}})
    await s.step(
        "stuck", cause="its readiness probe fails", until=lambda found: "ProgressDeadlineExceeded" in str(found)
    )


@correct()
async def stateful_set_rollout(s: Session) -> None:
    await s.create(service("db", "db", clusterIP="None"))
    db = await s.create(workload("StatefulSet", "db", template("db", serving()), serviceName="db", replicas=2))
    await s.step("created")
    await s.patch(db, spec=VERSION_2 | {"updateStrategy": {"rollingUpdate": {"partition": 1}}})
    await s.step("partitioned")
    await s.patch(db, spec={"updateStrategy": {"rollingUpdate": {"partition": 0}}})
    await s.step("updated")
    await s.patch(db, spec={"replicas": 1})
    await s.step("scaled-down")


@correct()
async def daemon_set_rollout(s: Session) -> None:
    agent = await s.create(workload("DaemonSet", "agent"))
    await s.step("created")
    await s.patch(agent, spec=VERSION_2)
    await s.step("updated")


@correct()
async def replication_controller(s: Session) -> None:
    web = await s.create(build("v1", "ReplicationController", "web", spec={"template": template("web")}))
    await s.step("created")
    await s.patch(web, spec={"replicas": 0})
    await s.step("scaled-to-zero")


@correct()
async def indexed_job(s: Session) -> None:
    work = await s.create(job("work", "sleep 3", completions=2, parallelism=2, completionMode="Indexed"))
    await s.step("complete", until=has_event("Completed"))
    await s.patch(work, spec={"ttlSecondsAfterFinished": 0})
    await s.step("expired")


@mistake()
async def job_fails(s: Session) -> None:
    await s.create(job("work", "sleep 3; exit 3", backoffLimit=0))
    await s.step("failed", cause="failed with exit code 3", until=has_event("BackoffLimitExceeded"))


@correct()
async def suspended_job(s: Session) -> None:
    work = await s.create(job("work", "sleep 3", suspend=True))
    await s.step("suspended")
    await s.patch(work, spec={"suspend": False})
    await s.step("complete", until=has_event("Completed"))


@correct()
async def init_container_and_sidecar(s: Session) -> None:
    first = [container("setup", command=["sleep", "2"]), container("sidecar", restartPolicy="Always")]
    web = await s.create(pod("web", initContainers=first))
    await s.step("started")
    await s.delete(web)
    await s.step("deleted")


@correct()
async def quota_and_default_limits(s: Session) -> None:
    limits = [{"type": "Container", "default": {"memory": "64Mi"}, "defaultRequest": {"cpu": "5m"}}]
    await s.create(build("v1", "LimitRange", "defaults", spec={"limits": limits}))
    await s.create(quota(pods="2", memory="1Gi", configmaps="5"))
    await s.step("limited")
    web = await s.create(pod("web"))
    await s.step("used")
    await s.delete(web)
    await s.step("freed")


@mistake()
async def quota_exceeded(s: Session) -> None:
    await s.create(quota(pods="1"))
    web = await s.create(deployment("web", replicas=0))
    await s.step("limited")
    await s.patch(web, spec={"replicas": 1})
    await s.step("full")
    await s.patch(web, spec={"replicas": 2})
    await s.step("exceeded", cause="would exceed ResourceQuota quota")


@mistake()
async def quota_requires_requests(s: Session) -> None:
    await s.create(quota(cpu="1"))
    await s.step("limited")
    await s.create(workload("StatefulSet", "db"))
    await s.step(
        "rejected", cause="rejects pods that do not specify their resources", until=has_event("FailedCreate")
    )


@mistake()
async def pod_security_rejects_pods(s: Session) -> None:
    labels = {"pod-security.kubernetes.io/enforce": "restricted"}
    await s.patch(build("v1", "Namespace", s.namespace), metadata={"labels": labels})
    await s.step("enforced")
    await s.create(deployment("web"))
    await s.step("rejected", cause="violate the Pod Security level restricted")


@mistake()
async def request_without_unit(s: Session) -> None:
    await s.create(pod("web", {"resources": {"requests": {"cpu": "500"}}}))
    await s.step("waiting", cause="can run it.*[Cc][Pp][Uu]")


@mistake()
async def apply_never_converges(s: Session) -> None:
    policy = build("networking.k8s.io/v1", "NetworkPolicy", "deny", spec={"podSelector": {}, "ingress": []})
    for _ in range(30):
        await s.apply(policy)
    await s.step("applied", cause="keep raising its generation")


@correct()
async def apply_converges(s: Session) -> None:
    for _ in range(30):
        await s.apply(deployment("web", template("web", {"env": []}), replicas=0))
    await s.step("applied")
