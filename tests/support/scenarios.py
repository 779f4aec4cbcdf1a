"""Builds the evidence of a scenario of `argosy check` by hand. Its fault or change begins at time 100."""

from collections.abc import Sequence

from argosy._diagnosis.pod_facts import PodFacts
from argosy._faults.check.judging.keys import sort_causes
from argosy._faults.check.planning import SCENARIOS
from argosy._faults.engine.causes.explain import find_causes
from argosy._faults.engine.evidence import (
    Cause,
    Dependency,
    Evidence,
    Exit,
    Failure,
    PodEvent,
    PodTimeline,
    Symptom,
)
from argosy._kube.objects.meta import copy
from tests.unit.argosy._faults.engine.builders import describe, request

API, DB = "deployment/api", "statefulset/db"
GET = "GET ingress/shop/products"
DB_IP, OLD_DB_POD_IP = "10.96.0.5", "10.244.0.5"
LIVE = {"httpGet": {"path": "/healthz", "port": 8080}}
READY = {"httpGet": {"path": "/ready", "port": 8080}}


class Scenario:
    """A Deployment with a pod on each of `nodes`. `container`, `spec` and `deployment` add to its manifest."""

    def __init__(
        self, kind: str, nodes: str = "123", *, spec: dict | None = None, deployment: dict | None = None, **container
    ) -> None:
        main = {"name": "main", "ports": [{"containerPort": 8080}], "readinessProbe": READY, **container}
        self.spec = {"containers": [{key: value for key, value in main.items() if value}], **(spec or {})}
        own = {"replicas": len(nodes), "selector": {"matchLabels": {"app": "api"}}, "template": {"spec": self.spec}}
        self.deployment = {"kind": "Deployment", "spec": {**own, **(deployment or {})}}
        self.kind, self.pods, self.requests, self.facts, self.fields = kind, [], [], {}, {}
        self.old = [self.add_pod(f"api-{at}", node) for at, node in enumerate(nodes)]

    def add_pod(
        self,
        name: str,
        node: str = "1",
        created_s: float | None = None,
        ready_s: float | None = 0.0,
        workload: str = API,
    ) -> PodTimeline:
        labels = {"app": workload.partition("/")[2], "pod-template-hash": "new" if created_s else "old"}
        obj = {"metadata": {"name": name, "namespace": "shop", "labels": labels}, "spec": copy(self.spec)}
        pod = PodTimeline(name, workload, obj, f"node-{node}", f"zone-{node}", created_s=created_s)
        pod.starts.append(((created_s or 0.0) + 0.5, "main"))
        if ready_s is not None:
            pod.ready.append((ready_s, True))
            pod.endpoint.append((ready_s + 2, True))
        self.pods.append(pod)
        return pod

    def delete(
        self, pod: PodTimeline, at_s: float, exit_s: float | None, code: int = 0, *, evicts: bool = False
    ) -> None:
        pod.deleted_s, pod.gone_s = at_s, exit_s and exit_s + 1
        pod.endpoint.append((at_s + 2, False))
        pod.exits += [Exit("main", exit_s, code)] if exit_s else []
        if evicts:
            pod.pod["status"] = {"conditions": [{"type": "DisruptionTarget", "reason": "EvictionByEvictionAPI"}]}

    def fail_probe(
        self, pod: PodTimeline, title: str, at_s: float, how: str = "HTTP probe failed with statuscode: 503"
    ) -> None:
        pod.events.append(PodEvent(at_s, "Unhealthy", f"{title} probe failed: {how}", "main"))

    def send(
        self,
        pod: PodTimeline | None,
        times: Sequence[float],
        error: str = "",
        latency_s: float = 0.01,
        name: str = GET,
        **more,
    ) -> None:
        self.requests += [request(name, at_s, latency_s, error, pod.name if pod else "", **more) for at_s in times]

    def use_db(self, address: str = DB_IP) -> None:
        self.add_pod("db-0", "9", workload=DB).addresses.append(OLD_DB_POD_IP)
        db = Dependency("db", (API,), DB, "shop", ("db",), (5432,), (address,), 1)
        self.fields |= {"dependencies": [db], "dependency": db if self.kind not in ("step", "dns-fails") else None}

    def observe(self, pod: PodTimeline, **facts) -> None:
        self.facts[pod.name] = [PodFacts(now_s=160.0, **facts)]

    def build(self, **fields) -> Evidence:
        nodes = [
            {"metadata": {"name": f"node-{at}", "labels": {"topology.kubernetes.io/zone": f"zone-{at}"}}}
            for at in "123"
        ]
        known = {
            "fault_s": 100.0,
            "healed_s": 130.0,
            "ended_s": 160.0,
            "lost_nodes": ["node-1"] if self.kind in ("drain", "node-loss", "zone-loss") else [],
            "endpoint_delay_s": 2.0,
            "requests": sorted(self.requests, key=lambda each: each.sent_s),
            "serving": {each.name: [API] for each in self.requests},
            "pods": self.pods,
            "workloads": {API: self.deployment},
            "nodes": nodes,
            "facts": self.facts,
        }
        return describe(self.kind, "shop", **{**known, **self.fields, **fields})

    def explain(
        self, symptom: Symptom = Symptom.LOST_REQUESTS, pods: Sequence[PodTimeline] = (), **fields
    ) -> list[Cause]:
        evidence = self.build(**fields)
        failed = [each for each in evidence.requests if each.error]
        failure = Failure(symptom, "", failed, [pod.name for pod in pods])
        found = SCENARIOS[self.kind].scenario.explain(evidence, failure, find_causes(evidence, failure))
        return [each for own in sort_causes(SCENARIOS[self.kind], evidence, failure, found).values() for each in own]
