"""Builds the objects and observations that the pure parts of `argosy check` read."""

from argosy._diagnosis.traffic.samples import decode_samples
from argosy._faults.check.judging.attempts import Attempt, assess
from argosy._faults.check.logbook import Run
from argosy._faults.check.planning import SCENARIOS, Planned
from argosy._faults.engine.capacity import Capacity
from argosy._faults.engine.disturbances.chart_upgrade import UpgradeFacts
from argosy._faults.engine.disturbances.overload import OverloadFacts
from argosy._faults.engine.disturbances.release_upgrade import ChangeFacts
from argosy._faults.engine.evidence import Category, Evidence, PodTimeline, Request
from argosy._faults.engine.judges.bursts import BurstFacts
from argosy._faults.engine.needs import CallFacts
from argosy._kube.objects.types import JsonObject

NAME = "GET ingress/shop/"
OWN = {
    CallFacts: CallFacts(has_missed=False),
    BurstFacts: BurstFacts(cpu_use=0.0, is_weak=False),
    UpgradeFacts: UpgradeFacts({}),
    ChangeFacts: ChangeFacts(),
    OverloadFacts: OverloadFacts(Capacity(20.0, is_level=True, cpu_use=0.0, milli={})),
}
"""The usual facts of the scenarios that have their own."""
UNDER_TRAFFIC = [
    name for name, each in SCENARIOS.items() if each.category not in (Category.EXPERIMENT, Category.CALM)
]
PVC = {"name": "data", "persistentVolumeClaim": {"claimName": "data"}}
EMPTY_DIR = {"name": "scratch", "emptyDir": {}}


def pod(workload: str, number: int = 0, node: str = "node-1", ip: str = "", volumes=(), **container) -> JsonObject:
    kind, _, name = workload.partition("/")
    owner = {"deployment": ("ReplicaSet", f"{name}-abc"), "statefulset": ("StatefulSet", name)}.get(kind)
    mounts = [{"name": each["name"], "mountPath": f"/{each['name']}"} for each in volumes]
    return {
        "metadata": {
            "name": f"{name}-{number}" if owner else name,
            "namespace": "default",
            "creationTimestamp": "1970-01-01T00:00:10Z",
            "labels": {"app": name, "pod-template-hash": "abc"},
            "ownerReferences": [{"kind": owner[0], "name": owner[1], "controller": True}] if owner else [],
        },
        "spec": {
            "nodeName": node,
            "containers": [{"name": name, "volumeMounts": mounts, **container}],
            "volumes": list(volumes),
        },
        "status": {"phase": "Running", "podIPs": [{"ip": ip}] if ip else []},
    }


def service(name: str, ip: str = "10.96.0.1") -> JsonObject:
    spec = {"selector": {"app": name}, "clusterIPs": [ip], "ports": [{"port": 80, "targetPort": "http"}]}
    return {"metadata": {"name": name, "namespace": "default"}, "spec": spec}


def timeline(name: str, workload: str = "deployment/api", **fields) -> PodTimeline:
    usual = {"starts": [(0.0, "api")], "ready": [(0.0, True)], "endpoint": [(0.0, True)]}
    return PodTimeline(name, workload, {"spec": {"containers": [{"name": "api"}]}}, **usual | fields)


def request(name: str, sent_s: float, latency_s: float, error: str = "", pod: str = "", **fields) -> Request:
    """Return a request whose outcome fits the text of its error."""
    status = int(error.removeprefix("HTTP ")) if error.startswith("HTTP ") else 0
    (sample,) = decode_samples([{"sent_s": sent_s, "latency_s": latency_s, "error": error, "status": status}])
    return Request(name, sent_s, latency_s, error, pod, outcome=sample.outcome, status=status, **fields)


def stream(
    start_s: float, end_s: float, error: str = "", pods=("a", "b"), name: str = NAME, **fields
) -> list[Request]:
    """Return ten requests a second, which go to the pods in turn."""
    count = round((end_s - start_s) * 10)
    return [request(name, start_s + at / 10, 0.01, error, pods[at % len(pods)], **fields) for at in range(count)]


def evidence(kind: str, requests, pods=None, **fields) -> Evidence:
    """Return a scenario whose fault lasts from 100 to 110 s, and which ends at 130 s."""
    pods = pods or [timeline("a"), timeline("b")]
    ordered = sorted(requests, key=lambda each: each.sent_s)
    usual = {"fault_s": 100.0, "healed_s": 110.0, "ended_s": 130.0, "endpoint_delay_s": 2.0}
    return describe(kind, "default", requests=ordered, pods=pods, **usual | fields)


def describe(kind: str, namespace: str, subject: str = "db", **fields) -> Evidence:
    """Return evidence with what follows from its scenario."""
    planned = SCENARIOS[kind]
    usual = {"outage": planned.scenario.outage, "own": OWN.get(planned.scenario.facts)}
    return Evidence(kind, planned.category, subject, namespace, **usual | fields)


def assess_evidence(found: Evidence) -> Attempt:
    return assess(Run(Planned(found.kind, found.subject), found.subject, found))
