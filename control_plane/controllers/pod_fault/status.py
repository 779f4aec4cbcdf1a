"""Computes a PodFault's phase from the selected pods and the kubelets' reports. Does no I/O."""

from __future__ import annotations

from collections.abc import Sequence

from argosy.objects import meta
from argosy.objects.chaos import pod_faults
from argosy.objects.chaos.pod_faults import ACTIVE, APPLIED, FAILED, FINISHED, NO_PODS, PENDING
from argosy.objects.types import JsonObject


def entry_of(pod: JsonObject) -> JsonObject:
    """Build the entry that lists a target pod, in the pending state, in a PodFault's `status.pods`."""
    place = {"namespace": meta.namespace(pod), "name": meta.name(pod), "node": meta.spec(pod)["nodeName"]}
    return {**place, "uid": meta.uid(pod), "state": PENDING}


def with_reports(fault: JsonObject, entries: Sequence[JsonObject]) -> list[JsonObject]:
    """Return `entries`, the items of a PodFault's `status.pods`, each merged with its node's report in
    `status.nodes`.
    """
    nodes = meta.status(fault).get("nodes") or {}
    reports = {(node, item.get("uid")): item for node, items in nodes.items() for item in items or ()}
    return [{**entry, **reports.get((entry["node"], entry["uid"]), {})} for entry in entries]


def phase_of(fault: JsonObject, entries: Sequence[JsonObject], peer_addresses: Sequence[str]) -> tuple[str, str]:
    """Return (`status.phase`, a message that explains it) for a PodFault whose duration has not run out.

    `entries` are the items of its `status.pods`. `peer_addresses` are the addresses at the other end of the traffic
    that a network fault affects.
    """
    spec = meta.spec(fault)
    if not entries:
        return NO_PODS, f"the target matches no running pod: {pod_faults.describe_selector(spec['target'])}"
    if pod_faults.has_peers(fault) and not peer_addresses:
        peers = pod_faults.list_briefly([pod_faults.describe_selector(peer) for peer in spec["network"]["peers"]])
        return NO_PODS, f"the peers match no running pod: {peers}"
    if failed := [entry for entry in entries if entry["state"] == FAILED]:
        others = f" (and {len(failed) - 1} more)" if len(failed) > 1 else ""
        return FAILED, _explain(failed[0]) + others
    if silent := sorted({entry["node"] for entry in entries if entry["state"] == PENDING}):
        return PENDING, f"waiting for the kubelet of {pod_faults.list_briefly(silent)}"
    if all(entry["state"] != APPLIED for entry in entries):
        return PENDING, _explain(entries[0])
    return FINISHED if pod_faults.effect_name(fault) in pod_faults.ONE_SHOT else ACTIVE, ""


def _explain(entry: JsonObject) -> str:
    return f"pod {entry['namespace']}/{entry['name']}: {entry.get('message', '')}"
