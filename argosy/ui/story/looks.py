"""Computes an object's display status: the summary and links that the web UI needs to draw the object without loading
it.
A display status has a color class `tone` (ok, busy, bad, idle or none) and a status text `word`. Depending on the
kind, it also has a `count`, a `note`, `restarts`, and the IDs of its `owner`, its `node` and the `targets` that it
routes to.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from argosy.kinds import columns
from argosy.kinds.pod.summary import summarise
from argosy.objects import conditions, meta, quantity
from argosy.objects.endpoint_slice import SERVICE_LABEL
from argosy.objects.types import JsonObject
from argosy.ui.story.edits import quoted
from argosy.ui.story.tracks import Track, Tracks

_STARTING: Final = ("Pending", "ContainerCreating", "PodInitializing", "SchedulingGated", "Terminating")
_PHASES: Final = {
    **dict.fromkeys(("Active", "Available", "Bound", "Ready", "Running"), "ok"),
    **dict.fromkeys(("Pending", "Progressing", "Terminating"), "busy"),
    **dict.fromkeys(("Degraded", "Error", "Failed", "Lost"), "bad"),
}

Look = JsonObject


def look_of(track: Track, obj: JsonObject, tracks: Tracks) -> Look:
    rule = _custom if track.is_custom else _RULES.get(track.kind, _any)
    look: Look = {"tone": "none", "word": "", **rule(obj, tracks)}
    if meta.is_deleting(obj) and track.kind != "Pod":
        look |= {"tone": "busy", "word": "Terminating", "count": ""}
    if "owner" not in look and (owner := tracks.owner_of(obj)):
        look["owner"] = owner.id
    return look


def _pod(pod: JsonObject, tracks: Tracks) -> Look:
    summary = summarise(pod)
    word = summary.reason or "Pending"
    if word == "Running":
        tone, word = ("ok", word) if conditions.is_true(pod, "Ready") else ("busy", "NotReady")
    elif word in ("Completed", "Succeeded"):
        tone = "idle"
    else:
        tone = "busy" if word in _STARTING or word.removeprefix("Init:")[:1].isdigit() else "bad"
    look = {"tone": tone, "word": word, "restarts": summary.restarts}
    node = tracks.named("Node", "", meta.spec(pod).get("nodeName", ""))
    return look if node is None else {**look, "node": node.id}


def _node(node: JsonObject, _tracks: Tracks) -> Look:
    tone, word = ("ok", "Ready") if conditions.is_true(node, "Ready") else ("bad", "NotReady")
    if meta.spec(node).get("unschedulable"):
        tone, word = ("busy", "Cordoned") if tone == "ok" else (tone, f"{word}, cordoned")
    capacity = meta.status(node).get("capacity") or {}
    cpu, memory = quantity.milli(capacity.get("cpu", 0)) / 1000, quantity.value(capacity.get("memory", 0))
    return {"tone": tone, "word": word, "cpu": cpu, "memory": memory}


def _workload(obj: JsonObject, _tracks: Tracks) -> Look:
    spec, status, kind = meta.spec(obj), meta.status(obj), obj["kind"]
    if kind == "DaemonSet":
        wanted, ready = status.get("desiredNumberScheduled", 0), status.get("numberReady", 0)
        present, updated = status.get("currentNumberScheduled", 0), status.get("updatedNumberScheduled", 0)
    else:
        wanted, ready, present = spec.get("replicas", 1), status.get("readyReplicas", 0), status.get("replicas", 0)
        updated = status.get("updatedReplicas", 0) if kind in ("Deployment", "StatefulSet") else present
    tone, word = "ok" if ready == wanted else "busy", "ready"
    if (conditions.get(obj, "Progressing") or {}).get("status") == "False":
        tone, word = "bad", "ready, stalled"
    elif conditions.is_true(obj, "ReplicaFailure"):
        tone, word = "bad", "ready, pods rejected"
    elif updated < present:
        tone, word = "busy", "ready, updating"
    elif not wanted and not present:
        tone = "idle"
    # A Deployment may run several images at once, so its ReplicaSets show them.
    images = [] if kind == "Deployment" else columns.items_at(spec, "template", "spec", "containers")
    note = ", ".join(container.get("image", "") for container in images)
    return {"tone": tone, "word": word, "count": f"{ready}/{wanted}", "note": note, "replicas": wanted}


def _job(job: JsonObject, _tracks: Tracks) -> Look:
    count = f"{meta.status(job).get('succeeded', 0)}/{meta.spec(job).get('completions') or 1}"
    for word, tone in (("Complete", "ok"), ("Failed", "bad"), ("Suspended", "idle")):
        if conditions.is_true(job, word):
            return {"tone": tone, "word": word, "count": count}
    return {"tone": "busy", "word": "Running", "count": count}


def _cron_job(cron_job: JsonObject, _tracks: Tracks) -> Look:
    spec = meta.spec(cron_job)
    return {
        "note": spec.get("schedule", ""),
        **({"tone": "idle", "word": "Suspended"} if spec.get("suspend") else {}),
    }


def _service(service: JsonObject, _tracks: Tracks) -> Look:
    spec = meta.spec(service)
    if spec.get("externalName"):
        return {"note": f"ExternalName {spec['externalName']}", "external": True}
    ports = ", ".join(f"{port.get('port')}→{port.get('targetPort')}" for port in spec.get("ports") or ())
    selector = ",".join(f"{key}={value}" for key, value in (spec.get("selector") or {}).items())
    return {"note": f"{spec.get('type', '')} {spec.get('clusterIP', '')} · {ports}".strip(" ·"), "selector": selector}


def _endpoint_slice(obj: JsonObject, tracks: Tracks) -> Look:
    targets = []
    for endpoint in obj.get("endpoints") or ():
        pod = tracks.referred_to(endpoint.get("targetRef") or {})
        is_ready = columns.at(endpoint, "conditions", "ready") is not False
        targets.append([pod.id if pod else ", ".join(endpoint.get("addresses") or ()), is_ready])
    service = tracks.named("Service", meta.namespace(obj), meta.labels(obj).get(SERVICE_LABEL, ""))
    return {"targets": targets, **({"owner": service.id} if service else {})}


def _ingress(ingress: JsonObject, tracks: Tracks) -> Look:
    rules = columns.items_at(ingress, "spec", "rules")
    paths = [path for rule in rules for path in columns.items_at(rule, "http", "paths")]
    backends = [meta.spec(ingress).get("defaultBackend"), *(path.get("backend") for path in paths)]
    names = filter(None, (columns.text_at(backend, "service", "name") for backend in backends))
    services = {name: tracks.named("Service", meta.namespace(ingress), name) for name in names}
    targets = [[found.id, True] if found else [name, False] for name, found in services.items()]
    return {"note": ", ".join(rule.get("host", "*") for rule in rules), "targets": targets}


def _any(obj: JsonObject, _tracks: Tracks) -> Look:
    """Derive a display status from conventional conditions or the phase. A custom resource's status may have any
    shape.
    """
    given = [each for each in columns.items_at(obj, "status", "conditions") if isinstance(each, dict)]
    for condition in given:
        if (name := condition.get("type")) in ("Ready", "Available"):
            if condition.get("status") == "True":
                return {"tone": "ok", "word": name}
            return {"tone": "busy", "word": str(condition.get("reason") or f"Not {name.lower()}")}
    phase = columns.text_at(obj, "status", "phase")
    return {"tone": _PHASES.get(phase, "none"), "word": phase}


def _custom(obj: JsonObject, tracks: Tracks) -> Look:
    status = obj["status"] if isinstance(obj.get("status"), dict) else {}
    plain = {name: value for name, value in status.items() if not isinstance(value, dict | list)}
    told = [
        f"{name}: {quoted(value)}" for name, value in plain.items() if name not in ("phase", "observedGeneration")
    ]
    return {**_any(obj, tracks), "note": " · ".join(told[:3])}


_RULES: Final[Mapping[str, Callable[[JsonObject, Tracks], Look]]] = {
    **dict.fromkeys(("Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "ReplicationController"), _workload),
    "Pod": _pod,
    "Node": _node,
    "Job": _job,
    "CronJob": _cron_job,
    "Service": _service,
    "EndpointSlice": _endpoint_slice,
    "Ingress": _ingress,
}
