"""Makes a set of objects complete: adds what its pods refer to, and leaves out autoscalers that have no target."""

from typing import Final

from argosy._base.config_file.schema import suggest_name
from argosy._faults.manifests.fields import SCALER_KINDS, WORKLOAD_KINDS, dig, pod_template
from argosy._faults.simulation.inputs.objects import IgnoredWorkload, Key, ObjectSet, scale_target
from argosy._faults.simulation.result import Note
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import Manifest

BUILT_IN_NAMESPACES: Final = ("default", "kube-system", "kube-public", "kube-node-lease")


def resolve_references(objects: ObjectSet) -> None:
    """Add the objects without which pods could not start, and ignore the autoscalers whose target is missing."""
    for key, scaler in objects.of_kinds(*SCALER_KINDS):
        target = scale_target(key, scaler)
        if target.name and target not in objects.manifests:
            hint = suggest_name(str(target), [str(other) for other, _ in objects.of_kinds(*WORKLOAD_KINDS)]) or "."
            objects.ignored.append(Note(str(key), f"Its target, {target}, is not simulated{hint}"))
            objects.ignored_workloads.append(IgnoredWorkload(target))
            del objects.manifests[key]
    for key, obj in objects.of_kinds(*WORKLOAD_KINDS):
        _add_pod_dependencies(objects, key, dig(pod_template(obj), "spec", default={}))
    for key, manifest in list(objects.manifests.items()):
        if key.namespace and key.namespace not in BUILT_IN_NAMESPACES:
            namespace = Key("Namespace", "", key.namespace)
            objects.manifests.setdefault(namespace, _build_manifest(namespace, "v1", {}, manifest.where))


def _add_pod_dependencies(objects: ObjectSet, workload: Key, spec: JsonObject) -> None:
    def add(key: Key, api_version: str, fields: JsonObject, text: str) -> None:
        if key.name and key not in objects.manifests:
            objects.manifests[key] = _build_manifest(key, api_version, fields, objects.manifests[workload].where)
            objects.assumptions.append(Note(str(key), f"It is not in the manifests, so {text}. Add it with -f."))

    account = dig(spec, "serviceAccountName", default="") or dig(spec, "serviceAccount", default="")
    if account != "default":
        add(Key("ServiceAccount", workload.namespace, account), "v1", {}, "it is created")
    priority = dig(spec, "priorityClassName", default="")
    if not priority.startswith("system-"):
        add(Key("PriorityClass", "", priority), "scheduling.k8s.io/v1", {"value": 0}, "its priority is 0")
    runtime = Key("RuntimeClass", "", dig(spec, "runtimeClassName", default=""))
    add(runtime, "node.k8s.io/v1", {"handler": "runc"}, "it has no overhead")
    for volume in dig(spec, "volumes", default=[]):
        name = dig(volume, "persistentVolumeClaim", "claimName", default="")
        claim = {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}
        add(Key("PersistentVolumeClaim", workload.namespace, name), "v1", {"spec": claim}, "it is ReadWriteMany")


def _build_manifest(key: Key, api_version: str, fields: JsonObject, where: str) -> Manifest:
    metadata = {"name": key.name, "namespace": key.namespace} if key.namespace else {"name": key.name}
    return Manifest(where, {"apiVersion": api_version, "kind": key.kind, "metadata": metadata, **fields})
