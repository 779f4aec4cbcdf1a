"""How pods and Jobs end or are kept from starting, and the smaller controllers."""

from tests.peers.scenarios.catalog.pod_stages import has_status
from tests.peers.scenarios.objects import (
    build,
    config_map,
    container,
    deployment,
    job,
    mounting,
    pod,
    pv,
    pvc,
    rbac,
    service,
    serving,
    template,
    workload,
)
from tests.peers.scenarios.session import Session, correct, has_event, is_gone, mistake

NODE = build("v1", "Node", "node-1")


@mistake()
async def job_exceeds_its_deadline(s: Session) -> None:
    await s.create(job("work", "trap 'exit 1' TERM; sleep 3000 & wait", activeDeadlineSeconds=20))
    await s.step("failed", cause="[Dd]eadline", until=has_event("DeadlineExceeded"))


@mistake()
async def job_fails_by_policy(s: Session) -> None:
    rule = {"action": "FailJob", "onExitCodes": {"operator": "In", "values": [42]}}
    await s.create(job("work", "sleep 3; exit 42", podFailurePolicy={"rules": [rule]}))
    await s.step("failed", cause="exit code 42", until=has_event("PodFailurePolicy"))


@mistake()
async def job_index_fails(s: Session) -> None:
    script = "sleep 3; exit $JOB_COMPLETION_INDEX"
    await s.create(job("work", script, completions=2, completionMode="Indexed", backoffLimitPerIndex=0))
    await s.step("failed", cause="exit code 1", until=has_event("FailedIndexes"))


@mistake()
async def init_container_fails(s: Session) -> None:
    first = container("migrate", command=["sh", "-c", "sleep 3; echo no schema >/dev/termination-log; exit 2"])
    await s.create(pod("web", initContainers=[first], restartPolicy="Never"))
    await s.step("failed", cause="migrate.*exit code 2")


@mistake()
async def liveness_probe_on_wrong_port(s: Session) -> None:
    probe = {"tcpSocket": {"port": 80}, "initialDelaySeconds": 3, "failureThreshold": 1, "periodSeconds": 5}
    await s.create(pod("web", serving() | {"livenessProbe": probe}, restartPolicy="Never"))
    await s.step("killed", cause="its liveness probe failed")


@mistake()
async def readiness_probe_on_wrong_path(s: Session) -> None:
    probe = {"httpGet": {"port": "http", "path": "/healthz"}, "initialDelaySeconds": 3, "periodSeconds": 2}
    await s.create(pod("web", serving() | {"readinessProbe": probe}))
    await s.step("unready", cause="readiness probe fails.*404", until=has_event("Unhealthy"))
    await s.create(service("web", "web"))
    await s.step("exposed", cause="readiness probe fails")


@mistake()
async def readiness_gate_is_never_set(s: Session) -> None:
    await s.create(pod("web", readinessGates=[{"conditionType": "example.com/registered"}]))
    await s.step("unready", cause="example.com/registered")


@mistake()
async def post_start_hook_fails(s: Session) -> None:
    hook = {"postStart": {"exec": {"command": ["sh", "-c", "sleep 3; exit 1"]}}}
    await s.create(pod("web", {"lifecycle": hook}, restartPolicy="Never"))
    has_failed = has_status(lambda obj: obj["status"].get("phase") == "Failed")
    await s.step("killed", cause="its postStart hook failed", until=has_failed)


@mistake()
async def host_path_is_missing(s: Session) -> None:
    await s.create(pod("web", **mounting(("/data", {"hostPath": {"path": "/no/data", "type": "Directory"}}))))
    await s.step("waiting", cause="/no/data")


@mistake()
async def node_name_bypasses_scheduler(s: Session) -> None:
    await s.create(pod("web", nodeName="node-1", nodeSelector={"disk": "ssd"}))
    await s.step("rejected", cause="NodeAffinity")


@mistake()
async def anti_affinity_needs_more_nodes(s: Session) -> None:
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    web = await s.create(deployment("web", template("web", affinity=affinity)))
    await s.step("created")
    await s.patch(web, spec={"replicas": 2})
    await s.step("scaled", cause="anti-affinity")


@mistake()
async def daemon_set_selects_no_node(s: Session) -> None:
    await s.create(workload("DaemonSet", "agent", template("agent", nodeSelector={"disk": "ssd"})))
    await s.step("created", cause="disk=ssd")


@correct()
async def ephemeral_volume(s: Session) -> None:
    await s.create(pv(s.namespace))
    await s.step("available")
    source = {"ephemeral": {"volumeClaimTemplate": {"spec": pvc("data", s.namespace)["spec"]}}}
    web = await s.create(pod("web", **mounting(("/data", source))))
    await s.step("mounted", until=has_event("Started"))
    await s.delete(web)
    await s.step("released")


@correct()
async def endpoints_are_mirrored(s: Session) -> None:
    await s.create(build("v1", "Service", "db", spec={"ports": [{"port": 5432}]}))
    subsets = [{"addresses": [{"ip": "192.0.2.7"}], "ports": [{"port": 5432}]}]
    await s.create(build("v1", "Endpoints", "db", subsets=subsets))
    await s.step("mirrored")


@correct()
async def cluster_role_aggregation(s: Session) -> None:
    rule = {"clusterRoleSelectors": [{"matchLabels": {"part-of": s.namespace}}]}
    await s.create(rbac("ClusterRole", s.namespace, aggregationRule=rule))
    rules = [{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]
    part = await s.create(
        rbac("ClusterRole", f"part.{s.namespace}", {"labels": {"part-of": s.namespace}}, rules=rules)
    )
    await s.step("aggregated")
    await s.delete(part)
    await s.step("removed")


@correct()
async def defaults_of_a_namespace_return(s: Session) -> None:
    await s.delete(build("v1", "ServiceAccount", "default", {"namespace": s.namespace}))
    await s.patch(config_map("kube-root-ca.crt", {"namespace": s.namespace}), data={"ca.crt": "x", "more": "y"})
    await s.step("restored")


@correct(runs_alone=True)
async def high_priority_pod_preempts(s: Session) -> None:
    await s.create(build("scheduling.k8s.io/v1", "PriorityClass", s.namespace, value=1000))
    main = {"ports": [{"containerPort": 8080, "hostPort": 8080}]}
    await s.create(pod("low", main))
    await s.step("occupied")
    await s.create(pod("high", main, priorityClassName=s.namespace))
    await s.step("preempted", until=is_gone("Pod", "low"))


@mistake(runs_alone=True)
async def taint_evicts_the_only_pod(s: Session) -> None:
    await s.create(deployment("web"))
    await s.step("created")
    await s.patch(NODE, spec={"taints": [{"key": "dedicated", "value": "db", "effect": "NoExecute"}]})
    try:
        await s.step("evicted", cause="dedicated")
    finally:
        await s.patch(NODE, spec={"taints": None})
    await s.step("recovered", until=lambda found: "Pending" not in str([obj.get("status") for obj in found]))
