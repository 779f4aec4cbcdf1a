"""Explains why a member of a StatefulSet waits in vain for a peer that its controller does not create."""

from argosy._diagnosis.why.rules.phrases import (
    Suspicion,
    format_object_name,
    kubectl_command,
    pluralize,
    pod_template_owner,
    suggest_recreate,
)
from argosy._diagnosis.why.snapshot import Snapshot, object_kind
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.types import JsonObject


def explain_absent_peer(snapshot: Snapshot, pod: JsonObject, service: JsonObject, peer: str) -> Suspicion | None:
    """Return why a pod's StatefulSet does not create the pod `peer` behind a Service, or None if it may."""
    owner = pod_template_owner(snapshot, pod)
    (name, _, ordinal), own = peer.rpartition("-"), meta.name(pod).rpartition("-")[2]
    is_peer = object_kind(owner) == "StatefulSet" and name == meta.name(owner) and ordinal.isdecimal()
    if not is_peer or not own.isdecimal() or meta.namespace(service) != meta.namespace(pod):
        return None
    if not snapshot.is_known_missing("Pod", meta.namespace(pod), peer):
        return None
    spec = meta.spec(owner)
    replicas, start = spec.get("replicas", 1), (spec.get("ordinals") or {}).get("start", 0)
    if not start <= int(ordinal) < start + replicas:
        text = (
            f"pod/{peer} is never created, because {format_object_name(owner)} has {pluralize(replicas, 'replica')}"
        )
        return Suspicion(text, "make its list of peers match its replicas", kubectl_command(snapshot, "edit", owner))
    if spec.get("podManagementPolicy") == "Parallel" or int(ordinal) < int(own) or conditions.is_true(pod, "Ready"):
        return None
    text = (
        f"pod/{peer} is never created, because podManagementPolicy OrderedReady waits for this pod to be ready first"
    )
    advice = "set podManagementPolicy: Parallel"
    if not meta.spec(service).get("publishNotReadyAddresses"):
        advice += f", and publishNotReadyAddresses in Service {meta.name(service)}"
    return Suspicion(text, *suggest_recreate(snapshot, owner, advice))
