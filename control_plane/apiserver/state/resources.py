"""The table of served resources: every kind in every API version, with its etcd key prefix and its watch cache.

It is built from `argosy._kube.kinds.BUILTIN_KINDS` at startup, and custom resources are added and removed at runtime.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Final, Protocol

from argosy._kube.kinds.kind import FieldGetter, Kind, ServedVersion, Subresource
from argosy._kube.objects import meta
from argosy._kube.objects.storage import PV_NODE_FIELD, PV_SHARED_FIELD, SELECTED_NODE_FIELD
from argosy._kube.objects.types import JsonObject
from argosy._kube.versions import current as current_features
from argosy.control_plane.apiserver.state.cache.entry import CacheEntry
from argosy.control_plane.apiserver.state.cache.resource_cache import ResourceCache
from argosy.control_plane.apiserver.state.storage.keys import REGISTRY_PREFIX

INDEXED_FIELDS: Final = {
    ("", "pods"): ("spec.nodeName",),
    ("", "persistentvolumeclaims"): (SELECTED_NODE_FIELD,),
    ("", "persistentvolumes"): (PV_NODE_FIELD, PV_SHARED_FIELD),
}
CRD_GROUP_INDEX: Final = "spec.group"
_UNSELECTABLE_INDEXES: Final[dict[tuple[str, str], dict[str, FieldGetter]]] = {
    ("apiextensions.k8s.io", "customresourcedefinitions"): {
        CRD_GROUP_INDEX: lambda crd: str(meta.spec(crd).get("group", ""))
    },
}
"""Indexes for the server's own use, on fields that a field selector cannot name."""


def etcd_key_prefix(kind: Kind) -> str:
    """Return the prefix of a kind's keys in etcd."""
    return f"{REGISTRY_PREFIX}{kind.group}/{kind.plural}/" if kind.group else f"{REGISTRY_PREFIX}{kind.plural}/"


class CustomResourceConverter(Protocol):
    """Converts a custom resource's objects between their stored and served versions (`crd.custom_codec`)."""

    storage: str
    """The apiVersion in which objects are stored."""
    terminating: bool
    """True while the CRD is being deleted, when no new objects can be created."""
    created_s: float
    """When the CRD was created, in Unix seconds."""

    async def preconvert_entries(self, entries: Iterable[CacheEntry], api_version: str) -> None:
        """Convert the entries to `api_version` in advance and cache the results, so that serving them needs no
        webhook call.
        """
        ...

    async def convert_entry(self, entry: CacheEntry, api_version: str) -> CacheEntry:
        """Return a cache entry that can provide its custom resource in `api_version`."""
        ...

    async def convert(self, obj: JsonObject, api_version: str) -> JsonObject:
        """Return the custom resource converted to `api_version`."""
        ...

    async def to_storage(self, obj: JsonObject) -> JsonObject:
        """Return the custom resource converted to the version in which it is stored in etcd."""
        ...

    def build_entry(self, key: str, revision: int, stored: JsonObject, raw: bytes) -> CacheEntry:
        """Return the cache entry for an object that has just been written to etcd."""
        ...


@dataclass(frozen=True)
class ServedResource:
    """An API resource as served in one group and version, with its kind, version conversion and watch cache."""

    kind: Kind
    group: str
    version: str
    conversion: ServedVersion | None
    """The conversion from and to the storage version, or None if this is the storage version."""
    cache: ResourceCache
    """The watch cache, shared by all versions. It stays empty for virtual kinds."""
    custom_codec: CustomResourceConverter | None = None
    """The codec of a custom resource, whose `kind` describes only this version. None for built-in resources."""
    is_discoverable: bool = True
    """Whether discovery lists the resource. False while its CRD awaits the CA bundle of its conversion webhook."""

    @cached_property
    def api_version(self) -> str:
        """The `apiVersion` of this resource's objects: `GROUP/VERSION`, or only the version for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @cached_property
    def is_storage_version(self) -> bool:
        """Whether objects are served in this version without conversion.

        This is never true for custom resources, whose objects may be stored in any version.
        """
        return self.conversion is None and self.custom_codec is None

    @cached_property
    def plural(self) -> str:
        """The resource's plural name as used in URLs, such as `pods`."""
        return self.kind.plural

    @property
    def selectable_fields(self) -> Mapping[str, FieldGetter]:
        """The fields that a field selector can use in this API version, such as `spec.nodeName`.

        Each maps to a function that reads the field from an object.
        """
        if self.conversion is not None and self.conversion.fields is not None:
            return self.conversion.fields
        return self.kind.fields

    def etcd_key(self, namespace: str, name: str) -> str:
        """Return the full etcd key of the object with this namespace and name."""
        return f"{self.cache.prefix}{self.cache_key(namespace, name)}"

    def cache_key(self, namespace: str, name: str) -> str:
        """Return an object's key in the watch cache: `namespace/name`, or just the name if it is cluster-scoped."""
        return f"{namespace}/{name}" if self.kind.namespaced else name

    def subresource(self, name: str) -> Subresource | None:
        """Return the subresource with this name, such as `status`, or None if this resource has no such
        subresource.
        """
        return self._subresources.get(name)

    @cached_property
    def _subresources(self) -> Mapping[str, Subresource]:
        return {sub.name: sub for sub in self.kind.served_subresources}

    def to_storage(self, obj: JsonObject) -> JsonObject:
        """Convert an object from this API version to its kind's storage version."""
        if self.conversion is None:
            return obj
        return {**self.conversion.to_storage(obj), "apiVersion": self.kind.api_version, "kind": self.kind.kind}

    def from_storage(self, obj: JsonObject) -> JsonObject:
        """Convert an object from its kind's storage version to this API version."""
        if self.conversion is None:
            return obj
        return {**self.conversion.from_storage(obj), "apiVersion": self.api_version}


@dataclass(frozen=True, eq=False)
class ServedGroup:
    """The served resources of one API group. A change replaces this object, so derived data can be keyed by it."""

    resources: tuple[ServedResource, ...] = ()

    @cached_property
    def versions(self) -> Sequence[str]:
        """The versions that discovery lists, in Kubernetes' priority order."""
        found = dict.fromkeys(served.version for served in self.resources if served.is_discoverable)
        return sorted(found, key=version_sort_key)

    def discoverable(self, version: str) -> list[ServedResource]:
        """Return the resources that discovery lists in a version, sorted by name."""
        found = (served for served in self.resources if served.version == version and served.is_discoverable)
        return sorted(found, key=lambda served: served.plural)


_NO_GROUP: Final = ServedGroup()


class ResourceRegistry:
    """The served resources, keyed by (group, version, plural) and iterated in registration order."""

    def __init__(self, kinds: Iterable[Kind]) -> None:
        self._table: dict[tuple[str, str, str], ServedResource] = {}
        self._by_kind: dict[tuple[str, str, str], ServedResource] = {}
        self._stored: dict[tuple[str, str], ServedResource] = {}
        self._by_prefix: dict[str, list[ServedResource]] = {}
        self._groups: dict[str, ServedGroup] = {}
        self._versions: dict[str, Sequence[str]] | None = None
        self.generation = 0
        """Incremented on every addition and removal, so that data derived from the table can be invalidated."""
        for kind in kinds:
            self.add(kind)

    def add(self, kind: Kind) -> ServedResource:
        """Serve a kind in all its versions, and return the resource of its storage version."""
        self.generation += 1
        kind = kind.as_emulated()
        fields: dict[str, FieldGetter] = {
            name: kind.fields[name]
            for name in INDEXED_FIELDS.get((kind.group, kind.plural), ())
            if name in kind.fields
        }
        cache = ResourceCache(
            etcd_key_prefix(kind), fields | _UNSELECTABLE_INDEXES.get((kind.group, kind.plural), {})
        )
        stored = ServedResource(kind, kind.group, kind.version, None, cache)
        self._stored[kind.group, kind.plural] = stored
        if not current_features().serves(kind.group, kind.plural):
            return stored  # Admission and authorization still find its cache, which stays empty.
        self._register(stored)
        for version in kind.other_versions:
            group = kind.group if version.group is None else version.group
            self._register(ServedResource(kind, group, version.version, version, cache))
        return stored

    def put_custom_resource(self, stored: ServedResource, served: Iterable[ServedResource]) -> None:
        """Start serving a custom resource, replacing all its previously registered versions.

        `stored` is the resource in its storage version, and `served` holds the versions that clients can request. The
        storage version need not be one of them.
        """
        self.remove(stored.group, stored.plural)
        self._stored[stored.group, stored.plural] = stored
        for item in served:
            self._register(item)

    def remove(self, group: str, plural: str) -> None:
        """Stop serving a resource in all of its API versions."""
        self.generation += 1
        self._versions = None
        self._stored.pop((group, plural), None)
        resources = self._groups.pop(group, _NO_GROUP).resources
        if kept := tuple(served for served in resources if served.plural != plural):
            self._groups[group] = ServedGroup(kept)
        for served in (served for served in resources if served.plural == plural):
            del self._table[group, served.version, plural]
            if self._by_kind.get((group, served.version, served.kind.kind)) is served:
                del self._by_kind[group, served.version, served.kind.kind]
            if others := [each for each in self._by_prefix.pop(served.cache.prefix) if each is not served]:
                self._by_prefix[served.cache.prefix] = others

    def _register(self, served: ServedResource) -> None:
        self._versions = None
        self._groups[served.group] = ServedGroup((*self.group(served.group).resources, served))
        self._by_prefix.setdefault(served.cache.prefix, []).append(served)
        self._table[served.group, served.version, served.kind.plural] = served
        self._by_kind.setdefault((served.group, served.version, served.kind.kind), served)

    def get(self, group: str, version: str, plural: str) -> ServedResource | None:
        """Return the served resource with this group, version and plural name, or None."""
        return self._table.get((group, version, plural))

    def by_kind(self, group: str, version: str, kind: str) -> ServedResource | None:
        """Return the served resource with this group, version and kind, or None."""
        return self._by_kind.get((group, version, kind))

    def storage_resource(self, group: str, plural: str) -> ServedResource | None:
        """Return a resource in its storage version, whether or not that version is served."""
        return self._stored.get((group, plural))

    def require(self, group: str, plural: str) -> ServedResource:
        """Return a resource that the server depends on, in its storage version. Raises LookupError if missing."""
        found = self._stored.get((group, plural))
        if found is None:
            raise LookupError(f"the kind {plural}.{group} is not served")
        return found

    def caches(self) -> Iterator[ResourceCache]:
        """Yield the watch caches, one for each kind that is stored in etcd."""
        for served in self._stored.values():
            if not served.kind.virtual:
                yield served.cache

    def all(self) -> Iterator[ServedResource]:
        """Iterate over all served resources, once for each API version."""
        return iter(self._table.values())

    def group(self, name: str) -> ServedGroup:
        """Return the served resources of an API group, of which there may be none."""
        return self._groups.get(name, _NO_GROUP)

    def with_prefix(self, prefix: str) -> Sequence[ServedResource]:
        """Return every group and version that serves the objects under an etcd key prefix."""
        return self._by_prefix.get(prefix, ())

    def versions_by_group(self) -> Mapping[str, Sequence[str]]:
        """Return the groups that discovery lists, each with its versions in Kubernetes' priority order."""
        if self._versions is None:
            self._versions = {name: group.versions for name, group in self._groups.items() if group.versions}
        return self._versions


def version_sort_key(version: str) -> tuple[int, int, int]:
    """Return a sort key that orders v2, v1, v1beta2, v1beta1, v1alpha1 (k8s.io/apimachinery `pkg/version`)."""
    body = version.removeprefix("v")
    for stage, word in enumerate(("", "beta", "alpha")):
        major, found, minor = body.partition(word) if word else (body, "", "")
        if major.isdigit() and (not word or (found and minor.isdigit())):
            return stage, -int(major), -int(minor or 0)
    return 3, 0, 0
