"""Translates an experiment and its selected pods to PodFaults.

The PodFaults name their pods instead of selecting them, because Chaos Mesh selects once and ignores later pods.
"""

from __future__ import annotations

import hashlib
import math
from collections.abc import Iterator, Sequence
from typing import Final

from argosy.chaos_mesh import api, values
from argosy.objects import meta
from argosy.objects.types import JsonObject

NETEM_FIELDS: Final = ("delay", "loss", "duplicate", "corrupt", "rate")
"""The fields that every action but partition and bandwidth applies together, whichever of them it names."""
_DIRECTIONS: Final = {"to": "Egress", "from": "Ingress", "both": "Both"}
_MAX_NAME_PART_CHARS: Final = 40


def build_pod_faults(
    experiment: JsonObject, records: Sequence[JsonObject], cidrs: Sequence[str], left_s: float | None
) -> list[JsonObject]:
    """Return the PodFault objects that carry out a Chaos Mesh experiment on the pods listed in `records`.

    `cidrs` are the resolved `externalTargets`. Each PodFault gets the remaining duration `left_s`, so that it ends
    even if the controller is not running.
    """
    spec, peers = meta.spec(experiment), [each["id"] for each in records if each["selectorKey"] == api.TARGET]
    common: JsonObject = {"duration": f"{math.ceil(left_s)}s"} if left_s else {}
    if experiment["kind"] == "NetworkChaos":
        ends = {"peers": [{"names": peers}] * bool(peers), "cidrs": list(cidrs)}
        common["network"] = {"direction": _DIRECTIONS[spec["direction"]], **{k: v for k, v in ends.items() if v}}
    faults = []
    for containers, pods in _group_by_containers(experiment, records).items():
        target = {"names": pods, **({"containers": list(containers)} if containers else {})}
        for effect in _effects(experiment["kind"], spec):
            metadata = _metadata(experiment, f"{list(effect)} {containers}")
            fault = {"apiVersion": "chaos.argosy.dev/v1alpha1", "kind": "PodFault", "metadata": metadata}
            faults.append({**fault, "spec": {"target": target, "effect": effect, **common}})
    return faults


def split_record_id(record_id: str) -> tuple[str, str]:
    """Split the ID of a Chaos Mesh status record, `NAMESPACE/POD[/CONTAINER]`, into (`NAMESPACE/POD`, container
    name).

    The container name is empty if the ID refers to a whole pod.
    """
    parts = record_id.split("/", 2)
    return "/".join(parts[:2]), "".join(parts[2:])


def _group_by_containers(experiment: JsonObject, records: Sequence[JsonObject]) -> dict[tuple[str, ...], list[str]]:
    """Group an experiment's `NAMESPACE/POD` names by the containers that are selected in each pod.

    Each group needs its own PodFault, because a PodFault targets the same containers in all its pods.
    """
    by_pod: dict[str, list[str]] = {}
    for record in records:
        if record["selectorKey"] == api.SOURCE:
            pod, container = split_record_id(record["id"])
            # A pod's containers share their resolver, so a DNS fault affects them all.
            by_pod.setdefault(pod, []).extend([container] if container and experiment["kind"] != "DNSChaos" else [])
    groups: dict[tuple[str, ...], list[str]] = {}
    for pod, containers in by_pod.items():
        groups.setdefault(tuple(containers), []).append(pod)
    return groups


def _metadata(experiment: JsonObject, part: str) -> JsonObject:
    """Return the metadata for one of an experiment's PodFaults. `part` distinguishes it from the others.

    The name contains a hash of the experiment's UID and `part`, so that a retry cannot create a duplicate.
    """
    kind, uid = experiment["kind"], meta.uid(experiment)
    suffix = hashlib.sha256(f"{uid} {part}".encode()).hexdigest()[:16]
    return {
        "name": f"{kind.lower()}-{meta.name(experiment)[:_MAX_NAME_PART_CHARS].rstrip('.-')}-{suffix}",
        "labels": {api.EXPERIMENT_LABEL: uid},
        "annotations": {api.EXPERIMENT_ANNOTATION: f"{kind}/{meta.key(experiment)}"},
    }


def _effects(kind: str, spec: JsonObject) -> Iterator[JsonObject]:
    if kind == "StressChaos":
        if cpu := spec["stressors"].get("cpu"):
            yield {"cpuStress": {"workers": cpu["workers"], "load": cpu.get("load", 100)}}
        if memory := spec["stressors"].get("memory"):
            size = values.parse_memory_size(memory["size"])
            yield {"memoryStress": {"size": size, "oomScoreAdj": memory.get("oomScoreAdj", 0)}}
    elif kind == "DNSChaos":
        yield {"dnsError": {"action": spec["action"].capitalize(), "patterns": spec.get("patterns") or []}}
    elif spec["action"] == "pod-kill":
        yield {"kill": {"gracePeriodSeconds": spec.get("gracePeriod", 0)}}
    elif kind == "PodChaos":
        yield {"containerKill" if spec["action"] == "container-kill" else "failure": {}}
    elif spec["action"] == "partition":
        yield {"partition": {}}
    elif spec["action"] == "bandwidth":
        yield _bandwidth(spec["bandwidth"])
    else:
        yield _netem(spec)


def _bandwidth(given: JsonObject) -> JsonObject:
    return {"bandwidth": {"rate": f"{values.parse_bits_per_s(given['rate'])}bit"}}


def _netem(spec: JsonObject) -> JsonObject:
    """Return the PodFault effect that combines a NetworkChaos spec's netem settings, such as delay and loss.

    A setting with a probability of 0 is valid in Chaos Mesh and does nothing, so it is left out.
    """
    effect = _bandwidth(spec["rate"]) if "rate" in spec else {}
    delay = spec.get("delay") or {}
    if delay:
        effect["delay"] = {"latency": delay["latency"], "jitter": delay.get("jitter") or "0s", **_correlation(delay)}
    for name, given in {
        **{name: spec.get(name) for name in NETEM_FIELDS[1:4]},
        "reorder": delay.get("reorder"),
    }.items():
        if given and (percent := values.parse_percent(given[name])):
            gap = {"gap": given["gap"]} if given.get("gap") else {}
            effect[name] = {"percent": percent, **_correlation(given), **gap}
    return effect or {"delay": {"latency": "0s"}}


def _correlation(given: JsonObject) -> JsonObject:
    return {"correlation": values.parse_percent(given.get("correlation") or "0")}
