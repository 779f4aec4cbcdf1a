"""Defines the kinds that no installed CRD has, and says what is missed because nothing acts on their objects."""

import re
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from argosy._faults.check.temporary.stand_ins.inventory import (
    BUILTIN_GROUPS,
    Inventory,
    Reference,
    StandIn,
    group_of,
    name_object,
)
from argosy._faults.check.temporary.stand_ins.operators import KINDS_WITH_PODS
from argosy._faults.engine.evidence import Cause
from argosy._faults.manifests.fields import dig
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

CRD: Final = "CustomResourceDefinition"
GroupKind = tuple[str, str]
_SCHEMA: Final = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}


def define_kinds(inventory: Inventory, served: Collection[GroupKind]) -> Iterator[StandIn]:
    """Yield a CRD for each custom kind that is neither served nor defined by the user.

    A kind of a built-in group gets none, because production would reject it too.
    """
    defined = {read_defined_kind(each) for each in inventory.everything if each["kind"] == CRD}
    for group, kind in dict.fromkeys((group_of(each), each["kind"]) for each in inventory.objects):
        if "." in group and group not in BUILTIN_GROUPS and (group, kind) not in {*served, *defined}:
            own = [each for each in inventory.everything if (group_of(each), each["kind"]) == (group, kind)]
            yield _define(group, kind, own)


def read_defined_kind(crd: JsonObject) -> GroupKind:
    """Return the group and the kind that a CRD defines."""
    return dig(crd, "spec", "group", default=""), dig(crd, "spec", "names", "kind", default="")


def _define(group: str, kind: str, objects: Sequence[JsonObject]) -> StandIn:
    plural = re.sub(r"(?<![aeiou])y$", "ie", re.sub(r"(s|x|ch|sh)$", r"\1e", kind.lower())) + "s"
    is_global = (kind.startswith("Cluster") and kind != "Cluster") or kind.endswith("Class")
    versions = dict.fromkeys(each["apiVersion"].rpartition("/")[2] for each in objects)
    spec = {
        "group": group,
        "scope": "Cluster" if is_global and not any(map(meta.namespace, objects)) else "Namespaced",
        "names": {"kind": kind, "plural": plural},
        "versions": [
            {"name": name, "served": True, "storage": not index, "schema": _SCHEMA}
            for index, name in enumerate(versions)
        ],
    }
    found = StandIn.build(
        "apiextensions.k8s.io/v1", Reference(CRD, f"{plural}.{group}"), "without a controller", spec=spec
    )
    # The API server requires this of the groups that end in k8s.io, and ignores it for others.
    found.obj["metadata"]["annotations"] = {"api-approved.kubernetes.io": "unapproved, a stand-in"}
    return found


def list_idle(inventory: Inventory, provided: Sequence[StandIn]) -> list[JsonObject]:
    """Return the objects whose kind is only a stand-in."""
    kinds = {read_defined_kind(each.obj) for each in provided if each.obj["kind"] == CRD}
    return [each for each in inventory.objects if (group_of(each), each["kind"]) in kinds]


def runs_pods(obj: JsonObject) -> bool:
    """Return whether a custom resource is known to ask its operator for pods."""
    return (group_of(obj), obj["kind"]) in KINDS_WITH_PODS


def doubt_missing_operator(obj: JsonObject) -> Cause:
    """Return the doubt about a custom resource whose pods were never created."""
    text = f"{name_object(obj)} got no pods, because nothing acts on {group_of(obj)}"
    advice = "pass its operator's chart with an earlier -f, or replace it by a workload"
    return Cause("no-operator", name_object(obj), text, advice)
