"""Replaces Argo Rollouts with Deployments, which behave alike except while a new version is rolled out."""

from typing import Final

from argosy._faults.manifests.fields import SCALER_KINDS, dig
from argosy._faults.simulation.inputs.objects import IgnoredWorkload, Key, ObjectSet, scale_target
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import ScenarioError
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._sdk.manifests.reading import Manifest

_HASH_LABEL: Final = "rollouts-pod-template-hash"
_SHARED_FIELDS: Final = ("replicas", "selector", "template", "minReadySeconds", "progressDeadlineSeconds")


def convert_rollouts(objects: ObjectSet) -> list[Key]:
    """Replace the Rollouts and the references to them, and return the new Deployments. Raises ScenarioError."""
    converted = []
    originals = dict(objects.manifests)
    for key, rollout in objects.of_kinds("Rollout"):
        where = objects.manifests.pop(key).where
        spec = dig(rollout, "spec", default={})
        target = key._replace(kind="Deployment")
        if reference := spec.get("workloadRef"):
            source = Key(dig(reference, "kind", default=""), key.namespace, dig(reference, "name", default=""))
            if source not in originals:
                objects.ignored.append(Note(str(key), f"Its workloadRef, {source}, is not in the manifests."))
                objects.ignored_workloads.append(IgnoredWorkload(key))
                continue
            borrowed = dig(originals[source].obj, "spec", default={})
            selector = spec.get("selector") or borrowed.get("selector")
            spec = {**spec, "selector": selector, "template": borrowed.get("template")}
            if source not in converted:
                objects.manifests.pop(source, None)
            objects.ignored.append(Note(str(source), f"{key} runs its pod template instead."))
        if target in objects.manifests and dig(objects.manifests[target].obj, "spec", "replicas") != 0:
            raise ScenarioError(
                f"{where}: {key} is simulated as {target}, which exists too; leave one out, such as with "
                f"`remove: [Rollout/{key.name}]` in the model file"
            )
        objects.manifests[target] = Manifest(where, _build_deployment(rollout["metadata"], spec))
        text = "It is simulated as a Deployment with rolling updates, without steps, analysis or traffic routing."
        objects.assumptions.append(Note(str(key), text))
        converted.append(target)
    if converted:
        _redirect_references(objects, converted)
    return converted


def _build_deployment(metadata: JsonObject, rollout: JsonObject) -> JsonObject:
    spec: JsonObject = {name: rollout[name] for name in _SHARED_FIELDS if name in rollout}
    canary = dig(rollout, "strategy", "canary", default={})
    limits = {name: canary[name] for name in ("maxSurge", "maxUnavailable") if name in canary}
    if dig(rollout, "strategy", "blueGreen") is not None:
        limits = {"maxSurge": "100%", "maxUnavailable": 0}
    spec["strategy"] = {"type": "RollingUpdate", "rollingUpdate": limits}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": spec}


def _redirect_references(objects: ObjectSet, converted: list[Key]) -> None:
    """Point autoscalers and Services at the Deployments, and leave out the Rollouts' ReplicaSets."""
    for key, obj in objects.of_kinds("ReplicaSet"):
        suffix = f"-{dig(obj, 'metadata', 'labels', _HASH_LABEL, default='')}"
        if key.name.endswith(suffix) and ("Deployment", key.namespace, key.name.removesuffix(suffix)) in converted:
            del objects.manifests[key]
            objects.ignored.append(Note(str(key), "Its owner, a Rollout, creates it."))
    for key, shared in objects.of_kinds("Service", *SCALER_KINDS):
        obj = meta.copy_object(shared)  # Variants share their objects with the base.
        target = scale_target(key, obj)
        if target.kind == "Rollout" and target._replace(kind="Deployment") in converted:
            obj["spec"]["scaleTargetRef"].update(apiVersion="apps/v1", kind="Deployment")
        dig(obj, "spec", "selector", default={}).pop(_HASH_LABEL, None)
        objects.manifests[key] = Manifest(objects.manifests[key].where, obj)
