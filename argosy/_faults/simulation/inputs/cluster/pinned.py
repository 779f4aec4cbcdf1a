"""Frees pods that require a real cluster's node by its name, because they would fit on no simulated node."""

import re
from collections.abc import Sequence
from typing import Any

from argosy._base.well_known import HOSTNAME_LABEL
from argosy._faults.manifests.fields import dig, pod_template
from argosy._faults.simulation.scenario import NodeGroup
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject
from argosy._kube.scheduling.node_affinity import REQUIRED_FIELD


def unpin(workload: JsonObject, groups: Sequence[NodeGroup]) -> tuple[JsonObject, list[str]]:
    """Return a workload without its requirements for nodes that are not simulated, and the names of those nodes."""
    if workload["kind"] == "DaemonSet":  # It would spread to every node.
        return workload, []

    def is_missing(node: Any) -> bool:
        return bool(node) and not any(re.fullmatch(rf"{re.escape(each.name)}-[0-9]+", str(node)) for each in groups)

    workload = meta.copy_object(workload)
    spec = dig(pod_template(workload), "spec", default={})
    nodes = []
    for fields, name in ((spec, "nodeName"), (dig(spec, "nodeSelector", default={}), HOSTNAME_LABEL)):
        if is_missing(dig(fields, name, default="")):
            nodes.append(fields.pop(name))
    for term in dig(spec, "affinity", "nodeAffinity", REQUIRED_FIELD, "nodeSelectorTerms", default=[]):
        for each in dig(term, "matchExpressions", default=[]):
            values = dig(each, "values", default=[])
            is_pin = values and (each.get("key"), each.get("operator")) == (HOSTNAME_LABEL, "In")
            if is_pin and all(map(is_missing, values)):
                nodes += each.pop("values")
                each["operator"] = "Exists"  # An empty term would match no node.
    return workload, sorted(set(map(str, nodes)))
