"""References to objects that do not exist, or to API versions that no longer do."""

from tests.peers.scenarios.objects import (
    config_map,
    deployment,
    hpa,
    mounting,
    pod,
    pvc,
    rbac,
    secret,
    template,
    workload,
)
from tests.peers.scenarios.session import Session, correct, has_event, mistake


@mistake()
async def missing_config_map(s: Session) -> None:
    await s.create(pod("web", {"envFrom": [{"configMapRef": {"name": "settings"}}]}))
    await s.step("waiting", cause="ConfigMap settings does not exist")
    await s.create(config_map("settings", key="value"))
    await s.step("started", until=has_event("Started"))


@mistake()
async def missing_key(s: Session) -> None:
    await s.create(secret("login", password="x"))
    variable = {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "login", "key": "passwd"}}}
    await s.create(pod("web", {"env": [variable]}))
    await s.step("waiting", cause="Secret login has no key passwd")


@mistake()
async def missing_secret_volume(s: Session) -> None:
    await s.create(pod("web", **mounting(("/tls", {"secret": {"secretName": "tls"}}))))
    await s.step("waiting", cause="Secret tls does not exist")


@mistake()
async def missing_key_in_volume(s: Session) -> None:
    await s.create(config_map("settings", present="1"))
    source = {"configMap": {"name": "settings", "items": [{"key": "absent", "path": "file"}]}}
    await s.create(pod("web", **mounting(("/settings", source))))
    await s.step("waiting", cause="ConfigMap settings has no key absent")


@mistake()
async def missing_pvc(s: Session) -> None:
    await s.create(pod("db", **mounting(("/data", {"persistentVolumeClaim": {"claimName": "data"}}))))
    await s.step("waiting", cause="PVC data does not exist")


@mistake()
async def missing_storage_class(s: Session) -> None:
    await s.create(pvc("data", "fast"))
    await s.step("claimed", cause="StorageClass fast does not exist")
    await s.create(pod("db", **mounting(("/data", {"persistentVolumeClaim": {"claimName": "data"}}))))
    await s.step("waiting", cause="StorageClass fast does not exist")


@mistake()
async def missing_priority_class(s: Session) -> None:
    await s.create(deployment("web", template("web", priorityClassName="high")))
    await s.step("rejected", cause="no PriorityClass with name high")


@mistake()
async def missing_runtime_class(s: Session) -> None:
    await s.create(workload("DaemonSet", "agent", template("agent", runtimeClassName="gvisor")))
    await s.step("rejected", cause="RuntimeClass .gvisor. not found", until=has_event("FailedCreate"))


@mistake()
async def missing_image(s: Session) -> None:
    await s.create(pod("web", {"image": "example.com/web:1", "imagePullPolicy": "Never"}))
    await s.step("waiting", cause="example.com/web:1")


@mistake()
async def missing_role(s: Session) -> None:
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "reader"}
    subjects = [{"kind": "ServiceAccount", "name": "default", "namespace": s.namespace}]
    await s.create(rbac("RoleBinding", "reader", roleRef=role, subjects=subjects))
    await s.step("created", cause="Role reader does not exist")


@mistake()
async def missing_headless_service(s: Session) -> None:
    await s.create(workload("StatefulSet", "db", serviceName="db-headless"))
    await s.step("deployed", cause="db-headless names no Service")


@mistake()
async def missing_node_label(s: Session) -> None:
    await s.create(pod("web", nodeSelector={"disk": "ssd"}))
    await s.step("waiting", cause="disk=ssd")


@mistake()
async def missing_hpa_target(s: Session) -> None:
    await s.create(hpa("web", "wbe"))
    await s.step("created", cause="wbe.* does not exist")


@mistake()
async def hpa_target_in_removed_group(s: Session) -> None:
    await s.create(deployment("web", replicas=0))
    await s.create(hpa("web", "web", "extensions/v1beta1"))
    await s.step("created", cause="extensions")


@correct()
async def hpa_target_in_removed_version(s: Session) -> None:
    """The target has no replicas, so the HPA reads it without needing metrics, which the real cluster lacks."""
    await s.create(deployment("web", replicas=0))
    await s.create(hpa("web", "web", "apps/v1beta1"))
    await s.step("created")
