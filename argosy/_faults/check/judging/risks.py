"""Finds the weaknesses that a scenario shows only with bad luck, such as replicas that may share a node.

Replicas are counted by Service, because one Service may select the pods of several workloads.
"""

import itertools
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from argosy._diagnosis.traffic import patches, placement
from argosy._diagnosis.traffic.scene import Scene
from argosy._faults.check.logbook import Version
from argosy._faults.engine.evidence import Cause, Fix, PodTimeline
from argosy._faults.manifests.fields import SCALER_KINDS, dig
from argosy._kube.objects import meta, selectors
from argosy._kube.objects.intstr import resolve_int_or_percent
from argosy._kube.objects.types import JsonObject

SHOWN_BY: Final = {
    "one-replica": ("one-replica",),
    "not-spread": ("replicas-in-one-place",),
    "no-pdb": ("all-pods-evicted",),
    "no-readiness-probe": ("no-readiness-probe",),
    "ignores-sigterm": ("ignores-sigterm",),
    "grace-period-too-short": ("grace-period-too-short",),
    "retries-multiply": ("retry-storm",),
    "repeated-work": ("repeated-work",),
}
"""The rules of risks, each with the causes of a failed scenario that say the same."""
_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED: Final = "preferredDuringSchedulingIgnoredDuringExecution"
_SHARED_LABELS: Final = ("topology.kubernetes.io/region", "kubernetes.io/os", "kubernetes.io/arch")
"""The nodes of a cluster usually have one value for each, so spreading over them does nothing."""


def find_risks_of_version(version: Version) -> list[Cause]:
    """Return the risks that the objects of a version show."""
    topology = version.topology
    optional = {
        each.workload for each in topology.dependencies if each.is_optional and each.namespace == version.namespace
    }
    rendered = (each for each in find_rendered_risks(version.rendered) if each.workload in topology.targets)
    return [*find_risks(version.objects, topology.targets, {*optional, *topology.singletons}), *rendered]


def find_risks(scene: Scene, targets: Collection[str], optional: Collection[str] = ()) -> list[Cause]:
    """Return the risks of the target's workloads. The `optional` ones may be unavailable."""
    used = {each for names in (*scene.serving.values(), *scene.upstream.values()) for each in names}
    found: list[Cause | None] = []
    for workload in sorted(used.intersection(targets)):
        if pods := scene.pods_of(workload):
            found.append(_check_readiness(scene, pods[0]))
            if workload not in optional:
                found.append(_check_count(scene, pods[0]))
    for service in sorted(scene.services, key=meta.name):
        pods = list_selected(scene, service)
        own = [each for each in pods if each.workload in targets and each.workload not in optional]
        # A DaemonSet has one pod on each node, and no drain evicts it.
        if own and len(pods) > 1 and not any(each.workload.startswith("daemonset/") for each in pods):
            found += [_check_spread(scene, service, pods, own), _check_pdbs(scene, service, pods, own[0])]
    risks: dict[tuple[str, str], Cause] = {}
    for risk in filter(None, found):
        risks.setdefault((risk.rule, risk.workload), _spare_operators(scene, risk))
    return sorted(risks.values(), key=lambda each: (list(SHOWN_BY).index(each.rule), each.workload))


def find_rendered_risks(objects: Sequence[JsonObject]) -> Iterator[Cause]:
    """Yield each workload whose manifest sets the replicas that an autoscaler owns."""
    for scaler in (each for each in objects if each["kind"] in SCALER_KINDS):
        target = dig(scaler, "spec", "scaleTargetRef")
        wanted = dig(target, "kind") or "Deployment", dig(target, "name"), meta.namespace(scaler)
        for each in objects:
            replicas = dig(each, "spec", "replicas")
            if (each["kind"], meta.name(each), meta.namespace(each)) == wanted and replicas is not None:
                text = (
                    f"its manifest sets replicas to {replicas} although {scaler['kind']} {meta.name(scaler)} "
                    "scales it, so each deployment undoes the scaling"
                )
                workload = f"{each['kind'].lower()}/{meta.name(each)}"
                yield Cause("replicas-undo-autoscaling", workload, text, "Leave replicas out of the manifest.")


def drop_reported(risks: Sequence[Cause], causes: Sequence[Cause]) -> list[Cause]:
    """Return the risks without those that a failed scenario has already reported as its cause."""

    def is_same(risk: Cause, cause: Cause) -> bool:
        has_same_fix = risk.fix is not None and risk.fix == cause.fix
        return risk.workload == cause.workload and (cause.rule in SHOWN_BY.get(risk.rule, ()) or has_same_fix)

    return [risk for risk in risks if not any(is_same(risk, each) for each in causes)]


def list_selected(scene: Scene, service: JsonObject) -> list[PodTimeline]:
    """Return the pods that a Service selects."""
    wanted = (meta.spec(service).get("selector") or {}).items()
    return [each for each in scene.pods if wanted and wanted <= meta.labels(each.pod).items()]


def _check_count(scene: Scene, pod: PodTimeline) -> Cause | None:
    counts = [len(list_selected(scene, each)) for each in scene.list_services(pod)]
    if max([scene.count_replicas(pod.workload), *counts]) > 1 or pod.workload.startswith("daemonset/"):
        return None
    return placement.describe_one_replica(scene, pod, "is a single point of failure")


def _check_readiness(scene: Scene, pod: PodTimeline) -> Cause | None:
    ports = [port for each in scene.list_services(pod) for port in meta.spec(each).get("ports") or ()]
    serving = scene.find_serving_containers(pod)
    sidecars = [each for each in meta.spec(pod.pod).get("initContainers") or () if each.get("ports")]
    # A pod is not ready before its startup probes have passed either.
    is_probed = any(each.get("readinessProbe") or each.get("startupProbe") for each in (*serving, *sidecars))
    if is_probed or all(each.get("protocol", "TCP") != "TCP" for each in ports):
        return None
    text = f"container {serving[0]['name']} has no readiness probe, so a new pod gets requests before it listens"
    fix = None
    if port := patches.find_port(scene, pod, serving[0]):
        probe = {"tcpSocket": {"port": port}, "periodSeconds": 2, "timeoutSeconds": 2}
        what = f"add a readiness probe ({patches.describe_probe(probe)}) to {pod.workload}"
        fix = patches.fix_container(pod.workload, what, serving[0], readinessProbe=probe)
    return Cause("no-readiness-probe", pod.workload, text, "" if fix else "Add a readiness probe.", fix)


def _check_spread(
    scene: Scene, service: JsonObject, pods: Sequence[PodTimeline], own: Sequence[PodTimeline]
) -> Cause | None:
    if any(_avoids(first.pod, second.pod, len(pods)) for first, second in itertools.permutations(pods, 2)):
        return None
    text = (
        f"no topology spread constraint or anti-affinity keeps the {len(pods)} pods of service/{meta.name(service)} "
        "apart, so they may all end up on one node"
    )
    shared = _find_shared_selector(service, pods)
    movable = {each.workload: each for each in own}.values()
    first, *others = (placement.propose_spread(scene, each, text, shared) for each in movable)
    if first.fix and (fixes := [each.fix for each in (first, *others) if each.fix]):
        edits = tuple(edit for each in fixes for edit in each.edits)
        first = replace(first, fix=Fix(", and ".join(each.text for each in fixes), edits))
    return replace(first, rule="not-spread")


def _avoids(pod: JsonObject, other: JsonObject, count: int) -> bool:
    """Return whether the scheduler is told to keep a pod from another of `count` replicas. A preference counts."""
    spec, other_spec = meta.spec(pod), meta.spec(other)
    anti = (spec.get("affinity") or {}).get("podAntiAffinity") or {}
    terms = [*(anti.get(_REQUIRED) or ()), *(each["podAffinityTerm"] for each in anti.get(_PREFERRED) or ())]
    terms += [each for each in spec.get("topologySpreadConstraints") or () if each["maxSkew"] < count]
    if any(_selects(each, pod, other) for each in terms):
        return True
    if not set(_list_host_ports(spec)).isdisjoint(_list_host_ports(other_spec)):
        return True
    own, others = dict(_list_pins(spec)), dict(_list_pins(other_spec))
    return any(own[key].isdisjoint(others[key]) for key in own.keys() & others.keys())


def _selects(term: JsonObject, pod: JsonObject, other: JsonObject) -> bool:
    own, labels = meta.labels(pod), meta.labels(other)
    is_elsewhere = term.get("namespaces") and meta.namespace(other) not in term["namespaces"]
    return (
        term["topologyKey"] not in _SHARED_LABELS
        and (not is_elsewhere or term.get("namespaceSelector") is not None)
        and selectors.from_label_selector(term.get("labelSelector")).matches(labels)
        and all(own[key] == labels.get(key) for key in term.get("matchLabelKeys") or () if key in own)
    )


def _list_host_ports(spec: JsonObject) -> list[int]:
    return [
        port["hostPort"] for each in spec["containers"] for port in each.get("ports") or () if port.get("hostPort")
    ]


def _list_pins(spec: JsonObject) -> Iterator[tuple[str, set[str]]]:
    """Yield each label of nodes for which a pod requires one of some values."""
    yield from ((key, {value}) for key, value in (spec.get("nodeSelector") or {}).items())
    required = ((spec.get("affinity") or {}).get("nodeAffinity") or {}).get(_REQUIRED) or {}
    if len(terms := required.get("nodeSelectorTerms") or []) == 1:
        for each in terms[0].get("matchExpressions") or ():
            if each["operator"] == "In":
                yield each["key"], set(each["values"])


def _check_pdbs(scene: Scene, service: JsonObject, pods: Sequence[PodTimeline], pod: PodTimeline) -> Cause | None:
    names = {each.name for each in pods}
    for pdb in scene.pdbs:
        selector = selectors.from_label_selector(meta.spec(pdb).get("selector"))
        selected = {each.name for each in scene.pods if selector.matches(meta.labels(each.pod))}
        # Other pods may be the ones that fulfil it.
        if _count_kept(meta.spec(pdb), len(selected)) > len(selected - names) and selected & names:
            return None
    subject = f"the {len(pods)} pods of service/{meta.name(service)}"
    text = f"no PodDisruptionBudget selects {subject}, so drains in a row may leave none ready"
    if pdbs := scene.list_pdbs(pod):
        text = f"the PodDisruptionBudget {meta.name(pdbs[0])} lets drains evict all of {subject}"
    shared = _find_shared_selector(service, pods)
    if shared and len({meta.name(each) for one in pods for each in scene.list_pdbs(one)}) > len(pdbs):
        return Cause("no-pdb", pod.workload, text, "Keep one PDB for all these pods, with maxUnavailable: 1.")
    if pod.workload not in scene.workloads:
        return Cause("no-pdb", pod.workload, text, "Add a PDB for these pods.")
    edit = patches.build_pdb_edit(scene, pod, shared)
    fix = Fix(f"{'add' if edit.is_new else 'correct'} {edit.target}, with maxUnavailable: 1", (edit,))
    return Cause("no-pdb", pod.workload, text, fix=fix)


def _count_kept(spec: JsonObject, total: int) -> int:
    """Return how many of its pods a PDB keeps from being evicted. One without a number keeps all."""
    if spec.get("minAvailable") is not None:
        return resolve_int_or_percent(spec["minAvailable"], total, round_up=True)
    return total - resolve_int_or_percent(spec.get("maxUnavailable") or 0, total, round_up=True)


def _find_shared_selector(service: JsonObject, pods: Sequence[PodTimeline]) -> JsonObject | None:
    """Return a Service's selector if its pods belong to several workloads."""
    return {"matchLabels": meta.spec(service)["selector"]} if len({each.workload for each in pods}) > 1 else None


def _spare_operators(scene: Scene, risk: Cause) -> Cause:
    """Turn a fix into advice if an operator would revert it."""
    if risk.fix is None:
        return risk
    for edit in risk.fix.edits:
        if owner := meta.controller_of(scene.workloads.get(edit.target, {})):
            advice = f"Use the settings of {owner['kind'].lower()}/{owner['name']} to {risk.fix.text}."
            return replace(risk, advice=advice, fix=None)
    return risk
