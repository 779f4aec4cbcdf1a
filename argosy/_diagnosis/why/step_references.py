"""The objects that a test's step has read, applied or waited for, so that a diagnosis can tell them from others."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass

from argosy._diagnosis.why.snapshot import Snapshot, qualified_kind
from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.objects import meta, selectors
from argosy._kube.objects.types import JsonObject
from argosy._sdk.discovery import ApiResource


@dataclass(frozen=True)
class StepReference:
    """One object by its name, or those of a type that match a label selector."""

    type: str
    """Any name that kubectl accepts for the resource, such as `deploy` or `widgets.example.com`."""
    namespace: str = ""
    """Empty for all namespaces. It is ignored for a cluster-scoped type."""
    name: str = ""
    labels: str = ""


def find_referenced(snapshot: Snapshot, references: Iterable[StepReference]) -> list[JsonObject]:
    """Return the existing objects that the references stand for."""
    found: list[JsonObject] = []
    for each in dict.fromkeys(references):
        if (resource := _find_resource(snapshot, each.type)) is None:
            continue
        kind = qualified_kind(resource.api_version, resource.kind)
        namespace = each.namespace if resource.namespaced else ""
        if each.name:
            found += filter(None, [snapshot.get(kind, namespace, each.name)])
            continue
        try:
            selector = selectors.parse(each.labels)
        except selectors.SelectorError:  # The step itself has failed for it.
            continue
        found += [obj for obj in snapshot.list_objects(kind, namespace) if selector.matches(meta.labels(obj))]
    return found


def _find_resource(snapshot: Snapshot, type_: str) -> ApiResource | None:
    name, _, suffix = type_.lower().partition(".")
    for each in _list_resources(snapshot):
        # The suffix is GROUP or VERSION.GROUP.
        if each.is_called(name) and (not suffix or each.group in (suffix, suffix.partition(".")[2] or None)):
            return each
    return None


def _list_resources(snapshot: Snapshot) -> Iterator[ApiResource]:
    """Yield the built-in resources and then those of CRDs, because a recording has no discovery documents."""
    for kind in BUILTIN_KINDS:
        yield ApiResource(
            kind.group, kind.version, kind.plural, kind.kind, kind.namespaced, frozenset(), "", kind.short_names
        )
    for spec in map(meta.spec, snapshot.list_objects("CustomResourceDefinition")):
        names, is_namespaced = spec["names"], spec.get("scope") != "Cluster"
        aliases = names.get("singular", ""), tuple(names.get("shortNames") or ())
        yield ApiResource(
            spec["group"], "", names.get("plural", ""), names["kind"], is_namespaced, frozenset(), *aliases
        )
