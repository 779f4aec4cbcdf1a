"""Creates a node group for each pool that pods select, for when nothing describes the nodes."""

from collections.abc import Sequence

from argosy._base.well_known import ZONE_LABEL
from argosy._faults.manifests.placement import DEFAULT_LABELS, PER_NODE_LABELS, Placement, solve
from argosy._faults.simulation.inputs.cluster.groups import GroupFields, choose_group_name
from argosy._faults.simulation.inputs.values import list_names
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import DEFAULT_ZONES
from argosy._kube.objects.types import JsonObject


def build_selected_pools(placements: Sequence[Placement], notes: list[Note]) -> dict[str, GroupFields]:
    """Return a group called `default`, and another for each workload whose selectors conflict with those before."""
    pools: list[list[JsonObject]] = [[]]
    zones: set[str] = set()
    for placement in sorted(placements, key=lambda each: each.is_daemon):
        term = [each for each in placement.terms[0] if each["key"] not in PER_NODE_LABELS]
        zones.update((solve(placement.terms[0]) or {}).get(ZONE_LABEL, ()))
        if placement.is_daemon:  # Charts ship DaemonSets for systems that a cluster need not have.
            term = [each for each in term if each["key"] not in DEFAULT_LABELS]
        if (pool := next((pool for pool in pools if solve(pool + term) is not None), None)) is not None:
            pool += [each for each in term if each not in pool]
        elif not placement.is_daemon and solve(term) is not None:
            pools.append(term)
    groups: dict[str, GroupFields] = {}
    for pool in pools:
        labels = {
            key: values[0] for key, values in (solve(pool) or {}).items() if DEFAULT_LABELS.get(key) not in values
        }
        name = choose_group_name(next(iter(labels.values()), "") if groups else "default", groups)
        groups[name] = {"labels": labels}
        selected = [f"{key}={value}" for key, value in labels.items()]
        if not zones <= set(DEFAULT_ZONES):
            groups[name]["zones"] = sorted(zones)
            selected.append(f"{ZONE_LABEL}={' or '.join(sorted(zones))}")
        if selected:
            text = f"Nodes have the labels that pods select: {list_names(selected)}."
            notes.append(Note(f"node group {name}", f"{text} Change this with labels in the model file."))
    return groups
