"""Deletion in the wrong order."""

from tests.peers.scenarios.objects import (
    HOLD,
    build,
    config_map,
    crd,
    deployment,
    mounting,
    pod,
    pv,
    pvc,
    service,
    template,
)
from tests.peers.scenarios.session import Session, correct, is_gone, mistake

CLAIM = {"persistentVolumeClaim": {"claimName": "data", "readOnly": True}}


@mistake()
async def pvc_deleted_before_pod(s: Session) -> None:
    await s.create(pv(s.namespace))
    await s.step("available")
    claim = await s.create(pvc("data", s.namespace))
    await s.step("bound")
    user = await s.create(pod("db", **mounting(("/data", CLAIM))))
    await s.step("mounted")
    await s.delete(claim)
    await s.step("stuck", cause="pvc/data: it is still used by pod/db")
    await s.delete(user)
    await s.step("released")


@mistake()
async def pv_deleted_before_pvc(s: Session) -> None:
    volume = await s.create(pv(s.namespace))
    await s.step("available")
    claim = await s.create(pvc("data", s.namespace))
    await s.step("bound")
    await s.delete(volume)
    await s.step("stuck", cause="it is still bound to PVC")
    await s.delete(claim)
    await s.step("released")


@mistake()
async def retained_pv_is_not_reused(s: Session) -> None:
    await s.create(pv(s.namespace))
    await s.step("available")
    claim = await s.create(pvc("data", s.namespace))
    await s.step("bound")
    await s.delete(claim)
    await s.step("released")
    await s.create(pvc("data", s.namespace))
    await s.step("pending", cause="Released")


@correct()
async def namespace_deletion(s: Session) -> None:
    await s.create(config_map("settings"))
    await s.create(service("web", "web", clusterIP="None"))
    await s.delete(build("v1", "Namespace", s.namespace))
    await s.attempt("creation", s.create(config_map("late")))
    await s.step("deleted", until=is_gone("Namespace", s.namespace))


@mistake()
async def operator_deleted_before_namespace(s: Session) -> None:
    held = await s.create(config_map("held", {"finalizers": [HOLD]}))
    await s.delete(build("v1", "Namespace", s.namespace))
    await s.step("stuck", cause="configmap/held: finalizer example.com/cleanup")
    await s.patch(held, metadata={"finalizers": None})
    await s.step("released", until=is_gone("Namespace", s.namespace))


@mistake()
async def operator_deleted_before_crd(s: Session) -> None:
    group = f"{s.namespace}.example.com"
    definition = await s.create(crd(group))
    await s.step("established")
    widget = await s.create(build(f"{group}/v1", "Widget", "held", {"finalizers": [HOLD]}))
    await s.delete(definition)
    await s.step("stuck", cause="/held: finalizer example.com/cleanup")
    await s.attempt("creation", s.create(build(f"{group}/v1", "Widget", "late")))
    await s.patch(widget, metadata={"finalizers": None})
    await s.step("released", until=is_gone("CustomResourceDefinition", f"widgets.{group}"))


@mistake()
async def service_deleted_before_webhook(s: Session) -> None:
    webhook = {
        "name": "pods.example.com",
        "clientConfig": {"service": {"namespace": s.namespace, "name": "webhook"}},
        "rules": [{"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}],
        "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": s.namespace}},
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
    }
    kind = "ValidatingWebhookConfiguration"
    await s.create(build("admissionregistration.k8s.io/v1", kind, s.namespace, webhooks=[webhook]))
    await s.step("registered", cause="/webhook does not exist")
    await s.attempt("creation", s.create(pod("bare")))
    await s.create(deployment("web"))
    await s.step("rejected", cause="deployment/web: admission webhook pods.example.com is unreachable")


@mistake(runs_alone=True)
async def service_deleted_before_api_service(s: Session) -> None:
    group = f"{s.namespace}.example.com"
    spec = {"group": group, "version": "v1", "groupPriorityMinimum": 100, "versionPriority": 100}
    spec |= {"service": {"namespace": s.namespace, "name": "api"}, "insecureSkipTLSVerify": True}
    registration = await s.create(build("apiregistration.k8s.io/v1", "APIService", f"v1.{group}", spec=spec))
    await s.step("unavailable", cause="ServiceNotFound")
    await s.delete(build("v1", "Namespace", s.namespace))
    await s.step("stuck", cause="namespace/.*Discovery failed")
    await s.delete(registration)
    await s.step("released", until=is_gone("Namespace", s.namespace))


@mistake()
async def service_account_deleted_first(s: Session) -> None:
    account = await s.create(build("v1", "ServiceAccount", "robot"))
    web = await s.create(deployment("web", template("web", serviceAccountName="robot")))
    await s.step("created")
    await s.delete(account)
    await s.step("deleted", cause="ServiceAccount robot does not exist")
    await s.patch(web, spec={"replicas": 2})
    await s.step("scaled", cause="ServiceAccount robot does not exist")


@mistake()
async def pod_keeps_a_finalizer(s: Session) -> None:
    held = await s.create(pod("held", metadata={"finalizers": [HOLD]}))
    await s.step("created")
    await s.delete(held)
    await s.step("stuck", cause="pod/held: finalizer example.com/cleanup")
    await s.patch(held, metadata={"finalizers": None})
    await s.step("released")
