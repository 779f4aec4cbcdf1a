"""Decides which objects of the manifests are simulated, and removes what a cluster added to them.

Mirror pods, finished Jobs and pods, and objects that a workload owns are ignored.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from argosy._base.config_file.documents import Document
from argosy._base.config_file.schema import suggest_name
from argosy._base.verdict import Doubt
from argosy._faults.manifests.fields import SCALER_KINDS, WORKLOAD_KINDS, dig
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import PROVISIONER, ScenarioError
from argosy._kube.kinds import BUILTIN_KINDS, KINDS
from argosy._kube.objects import helm_hooks, meta, storage
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import Manifest, extract_objects

MAX_OBJECTS: Final = 20_000
SIMULATED_KINDS: Final = (
    *("Namespace", "PriorityClass", "RuntimeClass", "StorageClass", "LimitRange", "ResourceQuota", "ServiceAccount"),
    *("ConfigMap", "MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding", "ValidatingAdmissionPolicy"),
    *("ValidatingAdmissionPolicyBinding", "PersistentVolumeClaim", "Service"),
    *WORKLOAD_KINDS,
    "PodDisruptionBudget",
    *SCALER_KINDS,
)
"""The kinds that are simulated, in the order in which they are created."""
NODE_KINDS: Final = ("Node", "NodePool")
"""The kinds that node groups are derived from. They are not created."""
CUSTOM_KINDS: Final = (
    *(("keda.sh", "ScaledObject"), ("keda.sh", "ScaledJob"), ("scaling.argosy.io", "ScaledObject")),
    *(("argoproj.io", "Rollout"), ("karpenter.sh", "NodePool")),
)
_NO_EFFECT: Final = "It does not affect scheduling or scaling."
_REASONS: Final = {
    "MutatingWebhookConfiguration": "Webhooks are not called, so what they would add, such as sidecars, is missing.",
    "ValidatingWebhookConfiguration": "Webhooks are not called.",
    "APIService": "Aggregated API servers do not run. The simulator serves the metrics APIs itself.",
    "PersistentVolume": "Every claim gets a new volume.",
    "VerticalPodAutoscaler": "Vertical autoscaling is not simulated.",
    "TriggerAuthentication": "Triggers read the simulated load, and need no credentials.",
    "ClusterTriggerAuthentication": "Triggers read the simulated load, and need no credentials.",
    **dict.fromkeys(
        ("DeviceClass", "DeviceTaintRule", "ResourceClaim", "ResourceClaimTemplate", "ResourceSlice"),
        "Dynamic resource allocation is not simulated. Give nodes extended resources instead.",
    ),
}
_SUCCESSORS: Final = {
    ("autoscaling/v2beta2", "HorizontalPodAutoscaler"): "autoscaling/v2",
    ("policy/v1beta1", "PodDisruptionBudget"): "policy/v1",
    ("batch/v1beta1", "CronJob"): "batch/v1",
}
"""Removed versions with the same fields as their successors. Charts choose them when Helm has no cluster to ask."""
NAME_LABELS: Final = ("app.kubernetes.io/name", "app")
_WORKLOAD_FIELDS: Final = frozenset(("replicas", "instances", "image", "containers", "podTemplate"))
"""The fields of a custom resource's spec which suggest that it runs pods."""
_JOB_LABELS: Final = ("controller-uid", "batch.kubernetes.io/controller-uid")


class Key(NamedTuple):
    """What identifies an object. The namespace is empty for a cluster-scoped one."""

    kind: str
    namespace: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}" if self.namespace else f"{self.kind} {self.name}"


class IgnoredWorkload(NamedTuple):
    """An object that runs pods in a real cluster but is not simulated, such as a Knative Service."""

    key: Key
    may_serve: bool = True
    """Whether load that names no workload could be meant for it."""
    aliases: tuple[str, ...] = ()


@dataclass
class ObjectSet:
    """The objects to simulate, and what was assumed or left out while reading them."""

    manifests: dict[Key, Manifest] = field(default_factory=dict)
    assumptions: list[Note] = field(default_factory=list)
    ignored: list[Note] = field(default_factory=list)
    ignored_workloads: list[IgnoredWorkload] = field(default_factory=list)
    doubts: list[Doubt] = field(default_factory=list)

    def of_kinds(self, *kinds: str) -> list[tuple[Key, JsonObject]]:
        """Return the objects of these kinds, sorted by key."""
        return [(key, self.manifests[key].obj) for key in sorted(self.manifests) if key.kind in kinds]


def scale_target(key: Key, scaler: JsonObject) -> Key:
    """Return the workload that an HPA or ScaledObject scales."""
    reference = dig(scaler, "spec", "scaleTargetRef")
    return Key(dig(reference, "kind", default="") or "Deployment", key.namespace, dig(reference, "name", default=""))


def find_owner_kind(obj: JsonObject) -> str:
    """Return the kind of an object's controller, or an empty string."""
    owners = dig(obj, "metadata", "ownerReferences", default=[])
    return next((dig(owner, "kind", default="") for owner in owners if dig(owner, "controller")), "")


def list_triggers(obj: JsonObject | None) -> list[str]:
    """Return the types of an object's KEDA triggers."""
    return [dig(trigger, "type", default="") for trigger in dig(obj, "spec", "triggers", default=[])]


def collect_objects(documents: Iterable[Document], namespace: str) -> ObjectSet:
    """Return the documents' objects, with `namespace` for those that need one. Raises UserError."""
    found = ObjectSet()
    for document in documents:
        if dig(document.data, "kind") == "List" and not document.data.get("items"):
            continue
        if prefix := dig(document.data, "metadata", "generateName", default=""):
            document.data["metadata"].setdefault("name", prefix.rstrip("-."))
        for manifest in extract_objects(document):
            _add_object(found, manifest, namespace)
            if len(found.manifests) + len(found.ignored) > MAX_OBJECTS:
                raise ScenarioError(f"the manifests have more than {MAX_OBJECTS:,} objects; pass fewer")
    return found


def _add_object(found: ObjectSet, manifest: Manifest, namespace: str) -> None:
    obj, kind = meta.copy_object(manifest.obj), manifest.obj["kind"]
    group = obj["apiVersion"].rpartition("/")[0]
    built_in = KINDS.get_by_kind(group, kind)
    is_custom = (group, kind) in CUSTOM_KINDS
    if (is_custom and kind not in NODE_KINDS) or (built_in and built_in.namespaced):
        key = Key(kind, meta.namespace(obj) or namespace, meta.name(obj))
    else:
        key = Key(kind, "" if built_in else meta.namespace(obj), meta.name(obj))
    if not (built_in or is_custom):
        _reject_misspelled_type(manifest)
        reason = _REASONS.get(kind, "No controller for this kind runs in the simulation.")
    else:
        reason = _find_reason_to_ignore(key, obj)
    if reason:
        found.ignored.append(Note(str(key), reason))
        if not (built_in or is_custom):
            _note_custom_workload(found, key._replace(namespace=key.namespace or namespace), obj)
        return
    if successor := _SUCCESSORS.get((obj["apiVersion"], kind)):
        text = (
            f"{obj['apiVersion']} is read as {successor}. A current cluster would reject it, so update the manifest."
        )
        found.assumptions.append(Note(str(key), text))
        obj["apiVersion"] = successor
    elif built_in:
        versions = (built_in.version, *(other.version for other in built_in.other_versions))
        if obj["apiVersion"].rpartition("/")[2] not in versions:
            raise _wrong_version(manifest)
    _remove_server_fields(key, obj)
    _provision_static_volumes(obj)
    if key in found.manifests and found.manifests[key].obj != obj:
        found.ignored.append(Note(str(key), "It is defined twice, and only the later definition counts."))
    found.manifests[key] = Manifest(manifest.where, obj)


def _note_custom_workload(found: ObjectSet, key: Key, obj: JsonObject) -> None:
    spec = dig(obj, "spec", default={})
    may_serve = bool(dig(spec, "template", "spec", "containers") or spec.get("workloadRef"))
    if may_serve or spec.keys() & _WORKLOAD_FIELDS:
        aliases = (dig(spec, "template", "metadata", "labels", label, default="") for label in NAME_LABELS)
        found.ignored_workloads.append(IgnoredWorkload(key, may_serve, tuple(filter(None, aliases))))


def _reject_misspelled_type(manifest: Manifest) -> None:
    """Raise ScenarioError if an unknown type is meant to be a simulated one, because ignoring it would mislead."""
    kind, group = manifest.obj["kind"], manifest.obj["apiVersion"].rpartition("/")[0]
    if "." in group and group != "keda.sh":
        return
    if kind in SIMULATED_KINDS:
        raise _wrong_version(manifest)
    is_known = kind in _REASONS or kind == "PodSecurityPolicy" or any(each.kind == kind for each in BUILTIN_KINDS)
    if not is_known and (hint := suggest_name(kind, SIMULATED_KINDS)):
        raise ScenarioError(f"{manifest.where}: there is no kind {kind}{hint}")


def _wrong_version(manifest: Manifest) -> ScenarioError:
    kind = manifest.obj["kind"]
    served = (f"{each.group}/{each.version}".lstrip("/") for each in BUILTIN_KINDS if each.kind == kind)
    return ScenarioError(
        f"{manifest.where}: there is no {kind} in {manifest.obj['apiVersion']}; use "
        f"{next(served, 'keda.sh/v1alpha1')}. If a chart chose the version, pass --kube-version or --api-versions to "
        "`helm template`"
    )


def _find_reason_to_ignore(key: Key, obj: JsonObject) -> str:
    """Return why an object of a known kind is not simulated, or an empty string if it is."""
    if key.kind in NODE_KINDS:
        return ""
    if key.kind not in (*SIMULATED_KINDS, "Rollout"):
        return _REASONS.get(key.kind, _NO_EFFECT)
    hook = dig(obj, "metadata", "annotations", helm_hooks.ANNOTATION, default="")
    if "test" in hook:
        return "It is a Helm test."
    if hook and key.kind in ("Job", "Pod"):
        return "It is a Helm hook, which runs only when the release changes."
    if (owner := find_owner_kind(obj)) in (*WORKLOAD_KINDS, "ScaledObject", "Node"):
        return f"Its owner, a {owner}, creates it."
    if key.kind == "Pod" and "kubernetes.io/config.mirror" in dig(obj, "metadata", "annotations", default={}):
        return "It mirrors a static pod, which belongs to its node."
    if key.kind in WORKLOAD_KINDS and dig(obj, "metadata", "deletionTimestamp"):
        return "It is being deleted."
    if key.kind in ("Job", "Pod") and _has_finished(obj):
        return "It has finished."
    is_system_class = key.kind == "PriorityClass" and key.name.startswith("system-")
    if is_system_class or key == ("Service", "default", "kubernetes") or key.name == "kube-root-ca.crt":
        return "The cluster creates it."
    return ""


def _has_finished(obj: JsonObject) -> bool:
    conditions = dig(obj, "status", "conditions", default=[])
    states = [
        dig(obj, "status", "phase"),
        *(dig(each, "type") for each in conditions if dig(each, "status") == "True"),
    ]
    return any(state in ("Succeeded", "Complete", "Failed") for state in states)


def _provision_static_volumes(obj: JsonObject) -> None:
    """Let claims get new volumes if they would wait for an existing one, because those are not simulated."""
    if obj["kind"] == "StorageClass" and obj.get("provisioner") == storage.NO_PROVISIONER:
        obj["provisioner"] = PROVISIONER
    is_claim = obj["kind"] == "PersistentVolumeClaim"
    for claim in [obj] if is_claim else dig(obj, "spec", "volumeClaimTemplates", default=[]):
        if dig(claim, "spec", "storageClassName") == "":
            claim["spec"]["storageClassName"] = "simulated-static"


def _remove_server_fields(key: Key, obj: JsonObject) -> None:
    """Remove the fields of `kubectl get -o yaml` that tie an object to the cluster that it came from."""
    is_dump = "uid" in obj["metadata"] or "resourceVersion" in obj["metadata"]
    if key.kind != "Node":
        obj.pop("status", None)
    kept = {name: value for name, value in obj["metadata"].items() if name in ("name", "labels", "annotations")}
    obj["metadata"] = {**kept, "namespace": key.namespace} if key.namespace else kept
    spec, annotations = dig(obj, "spec", default={}), dig(kept, "annotations", default={})
    if key.kind == "Service":  # The addresses and ports may be outside the simulated cluster's ranges.
        for name in ("clusterIPs", "ipFamilies", "ipFamilyPolicy", "healthCheckNodePort"):
            spec.pop(name, None)
        if spec.get("clusterIP") != "None":
            spec.pop("clusterIP", None)
        for port in dig(spec, "ports", default=[]):
            dig(port, default={}).pop("nodePort", None)
    if key.kind == "PersistentVolumeClaim":
        spec.pop("volumeName", None)
        for name in [name for name in annotations if name.startswith(("pv.kubernetes.io/", "volume.kubernetes.io/"))]:
            del annotations[name]
    if is_dump and key.kind == "Pod":
        for name in ("nodeName", "priority", "preemptionPolicy", "overhead", "ephemeralContainers"):
            spec.pop(name, None)
    if is_dump and key.kind == "Job" and not spec.get("manualSelector"):
        spec.pop("selector", None)
        for name in _JOB_LABELS:
            dig(kept, "labels", default={}).pop(name, None)
            dig(spec, "template", "metadata", "labels", default={}).pop(name, None)
