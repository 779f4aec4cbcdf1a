"""Builds the node groups from the model file, `--nodes` and `--node-group`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any, Final

from argosy.config_file.documents import FieldPath
from argosy.objects import quantity
from argosy.simulation.inputs.catalog import Catalog
from argosy.simulation.inputs.model_file import MAX_NODES, Model, read_flag
from argosy.simulation.inputs.objects import dig, pod_template
from argosy.simulation.inputs.values import format_duration, list_names
from argosy.simulation.result import Note
from argosy.simulation.scenario import NodeGroup, ScenarioError

DEFAULTS: Final = NodeGroup(name="default", initial_size=3, min_size=3, max_size=100)
NODE_GROUP_SYNTAX: Final = "NAME=MIN:MAX[,cpus=4,memory=16Gi,labels=a=b;c=d,taints=k=v:NoSchedule,price=0.2]"
_DEFAULT_TEXTS: Final = {
    "cpus": f"has {DEFAULTS.cpus:g} CPUs",
    "memory": f"has {quantity.format_bytes(DEFAULTS.memory_bytes)} of memory",
    "maxPods": f"runs up to {DEFAULTS.max_pods} pods",
    "zones": f"is in {' or '.join(DEFAULTS.zones)}",
    "bootTime": f"boots in {format_duration(DEFAULTS.boot_s)}",
    "price": f"costs {DEFAULTS.price_per_hour:g} an hour",
}
_ZONE_LABEL: Final = "topology.kubernetes.io/zone"
_PER_NODE_LABELS: Final = (_ZONE_LABEL, "kubernetes.io/hostname", "kubernetes.io/os")


def read_node_flags(nodes: str, node_groups: Sequence[str], models: Sequence[Model]) -> list[Model]:
    """Return the models that `--nodes` and `--node-group` stand for, given the models of the model file."""
    found = [read_flag(f"--node-group {text}", {"nodeGroups": [_parse_node_group(text)]}) for text in node_groups]
    names = sorted({group["name"] for model in models for group in model.data.get("nodeGroups", ())})
    if not nodes:
        return found if found or names else [read_flag("--nodes", {"nodeGroups": [{"name": DEFAULTS.name}]})]
    match = re.fullmatch(r"([0-9]{1,9})(?:[:-]([0-9]{1,9}))?", nodes.strip())
    if match is None:
        raise ScenarioError(f"--nodes {nodes}: expected a number of nodes, or MIN:MAX to autoscale them")
    if len(names) > 1:
        raise ScenarioError(f"--nodes {nodes}: the model file has several node groups; set each one's count there")
    sizes = {"min": int(match[1]), "max": int(match[2])} if match[2] else {"count": int(match[1])}
    return [read_flag(f"--nodes {nodes}", {"nodeGroups": [{"name": (names or [DEFAULTS.name])[0], **sizes}]}), *found]


def _parse_node_group(text: str) -> dict[str, Any]:
    """Parse the value of `--node-group`, which takes what `argosy up` takes and the model file's other fields."""
    first, *options = text.split(",")
    match = re.fullmatch(r"([^=]+)=([0-9]{1,9}):([0-9]{1,9})", first)
    if match is None or not all("=" in option for option in options):
        raise ScenarioError(f"--node-group {text}: expected {NODE_GROUP_SYNTAX}")
    group: dict[str, Any] = {"name": match[1], "min": int(match[2]), "max": int(match[3])}
    for name, _, value in (option.partition("=") for option in options):
        items = [item for item in value.split(";") if item]
        if name == "labels":
            group[name] = dict(item.partition("=")[::2] for item in items)
        elif name in ("taints", "zones"):
            group[name] = items
        elif name != "memory" and re.fullmatch(r"[0-9]{1,9}(\.[0-9]+)?", value):
            group[name] = float(value)
        else:
            group[name] = {"true": True, "false": False}.get(value, value)
    return group


def build_node_groups(models: Sequence[Model], catalog: Catalog, assumptions: list[Note]) -> tuple[NodeGroup, ...]:
    """Merge the models' node groups by name, and add the defaults to `assumptions`. Raises ScenarioError."""
    merged: dict[str, dict[str, Any]] = {}
    places: dict[str, tuple[Model, FieldPath]] = {}
    for model in models:
        for index, fields in enumerate(model.data.get("nodeGroups", ())):
            name = fields["name"]
            if name in places and places[name][0] is model:
                raise model.error(("nodeGroups", index), f"there is already a node group {name}; rename one")
            merged.setdefault(name, {}).update(fields)
            places[name] = model, ("nodeGroups", index)
    if list(merged) == [DEFAULTS.name] and "labels" not in merged[DEFAULTS.name]:
        merged[DEFAULTS.name]["labels"] = _collect_selected_labels(catalog, assumptions)
    groups = []
    for name, fields in merged.items():
        try:
            groups.append(_build_group(fields, assumptions))
        except ValueError as error:
            raise places[name][0].error(places[name][1], error) from None
    if not 0 < (total := sum(group.max_size for group in groups)) <= MAX_NODES:
        raise ScenarioError(f"the node groups can have {total:,} nodes in all; allow 1 to {MAX_NODES:,}")
    return tuple(groups)


def _collect_selected_labels(catalog: Catalog, assumptions: list[Note]) -> dict[str, str]:
    """Return the labels that pods' node selectors ask for, without which they would never be scheduled."""
    labels: dict[str, str] = {}
    for obj in catalog.objects.values():
        for key, value in dig(pod_template(obj), "spec", "nodeSelector", default={}).items():
            if key not in _PER_NODE_LABELS and isinstance(value, str):
                labels.setdefault(key, value)
    if labels:
        listed = list_names(f"{key}={value}" for key, value in labels.items())
        text = f"Nodes have the labels that pods select: {listed}. Change this with labels in the model file."
        assumptions.append(Note(f"node group {DEFAULTS.name}", text))
    return labels


def _build_group(fields: dict[str, Any], assumptions: list[Note]) -> NodeGroup:
    subject = f"node group {fields['name']}"
    least = fields.get("min", fields.get("count", min(DEFAULTS.min_size, fields.get("max", MAX_NODES))))
    count = fields.get("count", least)
    is_fixed = "count" in fields and "min" not in fields
    most = fields.get("max", count if is_fixed else max(DEFAULTS.max_size, count))
    if not least <= count <= most:
        raise ValueError(f"{count} nodes at the start do not fit min {least} and max {most}; change one of them")
    if "min" not in fields or "max" not in fields:
        size = f"is fixed at {count}" if least == most else f"is autoscaled from {least} to {most}"
        how = "`--nodes MIN:MAX`, or min and max in the model file"
        assumptions.append(Note(subject, f"The number of nodes {size}. Change this with {how}."))
    labels = dict(fields.get("labels", {}))
    if _ZONE_LABEL in labels:
        fields.setdefault("zones", [labels.pop(_ZONE_LABEL)])
    if not all(zones := fields.get("zones", DEFAULTS.zones)) or not zones:
        raise ValueError("zones is empty; name at least one, or remove the field")
    if missing := [name for name in _DEFAULT_TEXTS if name not in fields]:
        text = f"A node {_join([_DEFAULT_TEXTS[name] for name in missing])}."
        assumptions.append(Note(subject, f"{text} Change this with {_join(missing)} in the model file."))
    return NodeGroup(
        name=fields["name"],
        initial_size=count,
        min_size=least,
        max_size=most,
        cpus=fields.get("cpus", DEFAULTS.cpus),
        memory_bytes=fields.get("memory", DEFAULTS.memory_bytes),
        max_pods=fields.get("maxPods", DEFAULTS.max_pods),
        extended_resources=fields.get("resources", {}),
        zones=tuple(dict.fromkeys(zones)),
        labels=labels,
        taints=tuple(fields.get("taints", ())),
        boot_s=fields.get("bootTime", DEFAULTS.boot_s),
        is_boot_assumed="bootTime" not in fields,
        price_per_hour=fields.get("price", DEFAULTS.price_per_hour),
        is_spot=fields.get("spot", False),
    )


def _join(parts: Sequence[str]) -> str:
    return " and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))
