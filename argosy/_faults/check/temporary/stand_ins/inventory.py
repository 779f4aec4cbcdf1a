"""The objects that are to be installed, and the record of something that the cluster gets for them.

No API server has validated these objects yet, so they are read with `dig`.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from argosy._faults.manifests.fields import WORKLOAD_KINDS, dig, pod_template
from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.kinds.networking.ingress_ownership import STAND_IN_LABEL
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

BUILTIN_GROUPS: Final = frozenset(each.group for each in BUILTIN_KINDS)
_CLUSTER_KINDS: Final = ("Namespace", "PersistentVolume", "CustomResourceDefinition")


class Reference(NamedTuple):
    """What identifies an object. The namespace is empty for one of the whole cluster."""

    kind: str
    name: str
    namespace: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"


@dataclass(frozen=True)
class StandIn:
    """An object that the cluster gets, unless it has one of that name."""

    obj: JsonObject
    text: str
    """What it is, after its kind and name."""
    may_appear: bool = False
    """Whether one of the application's programs could create the real one, so that it must be given the time."""
    maker: str = ""
    """The rendered object for which a controller would create the real one."""

    @classmethod
    def build(cls, api_version: str, reference: Reference, text: str, **fields: object) -> StandIn:
        """Return the stand-in for an object with these fields."""
        metadata: JsonObject = {"name": reference.name, "labels": {STAND_IN_LABEL: "true"}}
        if reference.namespace:
            metadata["namespace"] = reference.namespace
        return cls({"apiVersion": api_version, "kind": reference.kind, "metadata": metadata, **fields}, text)

    @property
    def reference(self) -> Reference:
        """The object's identity."""
        return Reference(self.obj["kind"], meta.name(self.obj), meta.namespace(self.obj))

    def __str__(self) -> str:
        but = f" and only {self.maker} would create it" if self.maker else ""
        return f"{self.reference}, {self.text}, because the chart lacks it{but}"


class Inventory:
    """The user's objects."""

    def __init__(self, objects: Sequence[JsonObject], namespace: str, later: Iterable[JsonObject] = ()) -> None:
        """`namespace` is that of the objects that name none. The `later` ones need nothing yet, but will exist."""
        self.objects, self.namespace = objects, namespace
        self.everything = [*objects, *later]
        self._defined = set(map(self.identify, self.everything))

    def identify(self, obj: JsonObject) -> Reference:
        """Return an object's identity. The scope is only right for the kinds that may get a stand-in."""
        is_global = obj["kind"] in _CLUSTER_KINDS or obj["kind"].endswith("Class")
        return Reference(obj["kind"], meta.name(obj), "" if is_global else self.locate(obj))

    def locate(self, obj: JsonObject) -> str:
        """Return the namespace of a namespaced object."""
        return meta.namespace(obj) or self.namespace

    def select(self, *kinds: str, group: str | None = None) -> list[JsonObject]:
        """Return the objects of these kinds, and of one API group if it is given."""
        return [each for each in self.objects if each["kind"] in kinds and group in (None, group_of(each))]

    def lacks(self, reference: Reference) -> bool:
        """Return whether a reference names an object that the user does not install."""
        return bool(reference.name) and reference not in self._defined

    def list_pod_specs(self) -> Iterator[tuple[JsonObject, JsonObject]]:
        """Yield each built-in object that runs pods, with their spec."""
        for each in self.select(*WORKLOAD_KINDS):
            if group_of(each) in BUILTIN_GROUPS:
                yield each, dig(pod_template(each), "spec", default={})


def group_of(obj: JsonObject) -> str:
    """Return an object's API group."""
    return str(obj["apiVersion"].rpartition("/")[0])


def name_object(obj: JsonObject) -> str:
    """Return an object's name as kubectl writes it, such as `deployment/api`."""
    return f"{obj['kind'].lower()}/{meta.name(obj)}"


def count_replicas(workload: JsonObject) -> int:
    """Return how many pods a workload asks for, or 1 if it does not say."""
    return int(dig(workload, "spec", "replicas", default=1))


def count_min_replicas(scaler: JsonObject) -> int:
    """Return the least number of pods that an HPA or a ScaledObject keeps while there is work."""
    if scaler.get("kind") == "HorizontalPodAutoscaler":
        return int(dig(scaler, "spec", "minReplicas", default=1))
    return int(dig(scaler, "spec", "minReplicaCount", default=0))
