"""What the sources of derived node groups share: a group's fields and name, and the pods that it must suit."""

import re
from collections.abc import Collection
from itertools import count
from typing import Any

from argosy._faults.manifests.fields import dig, pod_template
from argosy._faults.manifests.placement import Placement, read_placement
from argosy._faults.simulation.inputs.catalog import Catalog

GroupFields = dict[str, Any]
"""A node group as the model file describes it, after validation. One of Nodes also has `initialZones`."""


def list_placements(catalog: Catalog) -> list[Placement]:
    """Return each workload's requirements. Malformed fields are skipped, because the API server reports them."""
    return [
        read_placement(catalog.labels[key], dig(pod_template(obj), "spec", default={}), key.kind == "DaemonSet")
        for key, obj in catalog.objects.items()
    ]


def choose_group_name(wanted: str, taken: Collection[str]) -> str:
    """Return a valid name for a node group that is close to `wanted` and not taken."""
    name = re.sub(r"[^a-z0-9]+", "-", wanted.lower())[:32].strip("-") or "nodes"
    numbered = (f"{name[:27]}-{number}" for number in count(2))
    return name if name not in taken else next(each for each in numbered if each not in taken)
