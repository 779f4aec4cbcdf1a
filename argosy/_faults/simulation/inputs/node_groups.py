"""Builds the node groups from the model file, `--nodes` and `--node-group`, and from Nodes and NodePools."""

import re
from collections.abc import Sequence
from typing import Any, Final

from argosy._base.config_file.documents import FieldPath
from argosy._base.verdict import Doubt
from argosy._base.well_known import ZONE_LABEL
from argosy._faults.manifests.placement import Placement
from argosy._faults.simulation.inputs.catalog import Catalog
from argosy._faults.simulation.inputs.cluster.groups import GroupFields, choose_group_name, list_placements
from argosy._faults.simulation.inputs.cluster.karpenter import add_node_pools
from argosy._faults.simulation.inputs.cluster.nodes import group_nodes
from argosy._faults.simulation.inputs.cluster.selected_pools import build_selected_pools
from argosy._faults.simulation.inputs.model_file import MAX_NODES, Model, read_flag
from argosy._faults.simulation.inputs.objects import NODE_KINDS, ObjectSet
from argosy._faults.simulation.inputs.values import format_duration, list_names
from argosy._faults.simulation.result import Note
from argosy._faults.simulation.scenario import NodeGroup, ScenarioError
from argosy._kube.objects import quantity
from argosy._kube.scheduling.taints import first_untolerated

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
_SIZE_FIELDS: Final = frozenset(("count", "min", "max"))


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


def build_node_groups(
    models: Sequence[Model], objects: ObjectSet, catalog: Catalog, assumptions: list[Note]
) -> tuple[NodeGroup, ...]:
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
    groups = []
    for name, fields in _add_derived_groups(merged, objects, catalog, assumptions).items():
        try:
            groups.append(_build_group({**fields, "name": name}, assumptions))
        except ValueError as error:
            model, path = places.get(name) or next(iter(places.values()))
            raise model.error(path, error) from None
    if not 0 < (total := sum(group.max_size for group in groups)) <= MAX_NODES:
        raise ScenarioError(f"the node groups can have {total:,} nodes in all; allow 1 to {MAX_NODES:,}")
    return tuple(groups)


def _add_derived_groups(
    given: dict[str, GroupFields], objects: ObjectSet, catalog: Catalog, assumptions: list[Note]
) -> dict[str, GroupFields]:
    """Return the given groups on top of those that the objects imply, unless the given ones replace them all.

    `given` has a group called `default` if the user named none.
    """
    placements, notes = list_placements(catalog), list[Note]()
    derived = group_nodes(objects, placements, notes)
    has_nodes = bool(derived)
    add_node_pools(derived, objects, placements, notes)
    default = given.get(DEFAULTS.name)
    others = {name: fields for name, fields in given.items() if name != DEFAULTS.name}
    if default is None and not derived.keys() & given.keys():
        reason = (
            f"The given node groups replace it. To change the cluster's instead, name one: {list_names(derived)}."
        )
        objects.ignored += [Note(str(key), reason) for key, _ in objects.of_kinds(*NODE_KINDS) if derived]
        return given
    assumptions += notes
    if default and not has_nodes and "labels" not in default:
        hosts = [*derived.values(), *(fields for fields in others.values() if "labels" in fields)]
        homeless = [each for each in placements if not any(_fits(each, fields) for fields in hosts)]
        names = list_names(each.workload for each in homeless if not each.is_daemon)
        if names and objects.of_kinds("NodePool"):
            reason = f"No NodePool suits {names}, so default nodes were added."
            objects.doubts.append(Doubt(reason, "Add the other NodePools or the Nodes, or use --node-group."))
        if names or not derived:
            for name, fields in build_selected_pools(homeless, assumptions).items():
                derived[choose_group_name(name, derived)] = fields | default
    if default and derived and DEFAULTS.name not in derived:
        main = min(derived, key=lambda name: bool(first_untolerated(derived[name]["taints"], ())))
        given = {**others, main: default | others.get(main, {})}
        if len(derived) > 1 and default.keys() & _SIZE_FIELDS:
            assumptions.append(Note(f"node group {main}", "--nodes sizes only this group.", "--node-group"))
    return {name: _override(derived.get(name, {}), given.get(name, {})) for name in derived | given}


def _fits(placement: Placement, group: GroupFields) -> bool:
    return placement.accepts(group["labels"]) and not first_untolerated(
        group.get("taints", ()), placement.tolerations
    )


def _override(derived: GroupFields, given: GroupFields) -> GroupFields:
    """Return a derived group with the user's fields, and with its other sizes adjusted to them."""
    fields = derived | given
    if "count" not in derived or not given.keys() & _SIZE_FIELDS:
        return fields
    fields = {name: value for name, value in fields.items() if name in given or name not in _SIZE_FIELDS}
    if "count" not in given:
        fields["count"] = max(given.get("min", 0), min(derived["count"], given.get("max", MAX_NODES)))
        fields.setdefault("min", derived.get("min", fields["count"]))
        if "max" in derived:
            fields.setdefault("max", max(derived["max"], fields["count"]))
    return fields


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
    if ZONE_LABEL in labels:
        fields.setdefault("zones", [labels.pop(ZONE_LABEL)])
    if not all(zones := fields.get("zones", DEFAULTS.zones)) or not zones:
        raise ValueError("zones is empty; name at least one, or remove the field")
    if missing := [name for name in _DEFAULT_TEXTS if name not in fields]:
        text = f"A node {_join([_DEFAULT_TEXTS[name] for name in missing])}."
        assumptions.append(Note(subject, f"{text} Change this with {_join(missing)} in the model file."))
    initial_zones = tuple(zone for zone in fields.get("initialZones", ()) if zone in zones)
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
        initial_zones=initial_zones if len(initial_zones) == count else (),
        labels=labels,
        taints=tuple(fields.get("taints", ())),
        boot_s=fields.get("bootTime", DEFAULTS.boot_s),
        is_boot_assumed="bootTime" not in fields,
        price_per_hour=fields.get("price", DEFAULTS.price_per_hour),
        is_spot=fields.get("spot", False),
    )


def _join(parts: Sequence[str]) -> str:
    return " and ".join(filter(None, (", ".join(parts[:-1]), parts[-1])))
