"""Builds the discovery documents that list API groups, versions and resources, in legacy and aggregated form.

The formats are apimachinery meta/v1 (APIVersions, APIGroupList, APIResourceList) and apidiscovery.k8s.io v2
(KEP-3352).
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Final

import orjson

from argosy.control_plane.apiserver.state.resources import ResourceRegistry, ServedResource
from argosy.discovery import storage_version_hash
from argosy.kinds.kind import Subresource
from argosy.objects.types import JsonObject

GROUP_ORDER: Final = (
    "",
    "apiregistration.k8s.io",
    "events.k8s.io",
    "authentication.k8s.io",
    "authorization.k8s.io",
    "autoscaling",
    "batch",
    "certificates.k8s.io",
    "networking.k8s.io",
    "policy",
    "rbac.authorization.k8s.io",
    "storage.k8s.io",
    "admissionregistration.k8s.io",
    "apiextensions.k8s.io",
    "scheduling.k8s.io",
    "coordination.k8s.io",
    "node.k8s.io",
    "discovery.k8s.io",
    "apps",
)


class DiscoveryDocuments:
    """Builds discovery documents on demand and caches them until the set of served resources changes."""

    def __init__(self, resources: ResourceRegistry, address: str) -> None:
        self._resources = resources
        self._address = address
        self._cached: dict[str, bytes] = {}
        self._generation = resources.generation

    def _refresh(self) -> None:
        if self._generation != self._resources.generation:
            self._generation = self._resources.generation
            self._cached.clear()

    def _encode_and_cache(self, name: str, value: JsonObject) -> bytes:
        body = self._cached[name] = orjson.dumps(value)
        return body

    def groups(self) -> list[tuple[str, Sequence[str]]]:
        """Return the groups other than the core group, with their versions, in upstream's order."""
        found = self._resources.versions_by_group()
        builtin = [group for group in GROUP_ORDER if group in found]
        rest = sorted(group for group in found if group not in GROUP_ORDER)
        return [(group, found[group]) for group in (*builtin, *rest) if group]

    def core_versions_json(self) -> bytes:
        """Return the body of GET /api."""
        return self._cached.get("/api") or self._encode_and_cache(
            "/api",
            {
                "kind": "APIVersions",
                "versions": ["v1"],
                "serverAddressByClientCIDRs": [{"clientCIDR": "0.0.0.0/0", "serverAddress": self._address}],
            },
        )

    def group_list_json(self) -> bytes:
        """Return the body of GET /apis."""
        self._refresh()
        return self._cached.get("/apis") or self._encode_and_cache(
            "/apis",
            {
                "kind": "APIGroupList",
                "apiVersion": "v1",
                "groups": [_group(group, versions) for group, versions in self.groups()],
            },
        )

    def group_json(self, name: str) -> bytes | None:
        """Return the body of GET /apis/GROUP, or None if the group is not served."""
        versions = self._resources.versions_by_group().get(name)
        if not name or versions is None:
            return None
        return orjson.dumps({"kind": "APIGroup", "apiVersion": "v1", **_group(name, versions)})

    def resource_list_json(self, group: str, version: str) -> bytes | None:
        """Return the body of GET /api/v1 or /apis/GROUP/VERSION, or None if the group version is not served."""
        self._refresh()
        key = f"{group}/{version}"
        if key in self._cached:
            return self._cached[key]
        served = [item for item in self._resources.discoverable() if (item.group, item.version) == (group, version)]
        if not served:
            return None
        listed: list[JsonObject] = []
        for item in sorted(served, key=lambda one: one.plural):
            listed.append(_resource(item))
            listed += [
                _subresource(item, sub) for sub in sorted(item.kind.served_subresources, key=lambda one: one.name)
            ]
        return self._encode_and_cache(
            key,
            {
                "kind": "APIResourceList",
                "apiVersion": "v1",
                "groupVersion": f"{group}/{version}" if group else version,
                "resources": listed,
            },
        )

    def aggregated_json(self, core: bool, version: str) -> tuple[bytes, str]:
        """Return (body, ETag) of aggregated discovery for /api (if `core`) or /apis. `version` is v2 or v2beta1."""
        self._refresh()
        key = f"aggregated/{core}/{version}"
        body = self._cached.get(key)
        if body is None:
            found = self._resources.versions_by_group()
            pairs = [("", found.get("", []))] if core else self.groups()
            body = self._encode_and_cache(
                key,
                {
                    "kind": "APIGroupDiscoveryList",
                    "apiVersion": f"apidiscovery.k8s.io/{version}",
                    "metadata": {},
                    "items": [self._aggregated_group(group, versions) for group, versions in pairs],
                },
            )
        return body, '"' + hashlib.sha256(body).hexdigest().upper() + '"'

    def _aggregated_group(self, group: str, versions: Sequence[str]) -> JsonObject:
        metadata: JsonObject = {"creationTimestamp": None}
        if group:
            metadata["name"] = group
        result: JsonObject = {"metadata": metadata, "versions": []}
        for version in versions:
            served = [
                item for item in self._resources.discoverable() if (item.group, item.version) == (group, version)
            ]
            result["versions"].append(
                {
                    "version": version,
                    "resources": [_aggregated_resource(item) for item in sorted(served, key=lambda one: one.plural)],
                    "freshness": "Current",
                }
            )
        return result


def _group(name: str, versions: Sequence[str]) -> JsonObject:
    listed = [{"groupVersion": f"{name}/{version}", "version": version} for version in versions]
    return {"name": name, "versions": listed, "preferredVersion": listed[0]}


def _storage_hash(served: ServedResource) -> str:
    kind, codec = served.kind, served.custom_codec
    version = kind.version if codec is None else codec.storage.rpartition("/")[2]
    return storage_version_hash(kind.group, version, kind.kind)


def _resource(served: ServedResource) -> JsonObject:
    kind = served.kind
    result: JsonObject = {
        "name": kind.plural,
        "singularName": kind.singular,
        "namespaced": kind.namespaced,
        "kind": kind.kind,
        "verbs": sorted(kind.verbs),
    }
    if kind.short_names:
        result["shortNames"] = list(kind.short_names)
    if kind.categories:
        result["categories"] = list(kind.categories)
    if not kind.virtual:
        result["storageVersionHash"] = _storage_hash(served)
    return result


def _subresource(served: ServedResource, sub: Subresource) -> JsonObject:
    result: JsonObject = {
        "name": f"{served.plural}/{sub.name}",
        "singularName": "",
        "namespaced": served.kind.namespaced,
        "kind": sub.kind,
        "verbs": sorted(sub.verbs),
    }
    if (sub.group, sub.version) != (served.group, served.version):
        if sub.group:
            result["group"] = sub.group
        result["version"] = sub.version
    return result


def _aggregated_resource(served: ServedResource) -> JsonObject:
    kind = served.kind
    result: JsonObject = {
        "resource": kind.plural,
        "responseKind": {"group": served.group, "version": served.version, "kind": kind.kind},
        "scope": "Namespaced" if kind.namespaced else "Cluster",
        "singularResource": kind.singular,
        "verbs": sorted(kind.verbs),
    }
    if kind.short_names:
        result["shortNames"] = list(kind.short_names)
    if kind.categories:
        result["categories"] = list(kind.categories)
    if kind.served_subresources:
        result["subresources"] = [
            {
                "subresource": sub.name,
                "responseKind": {"group": sub.group, "version": sub.version, "kind": sub.kind},
                "verbs": sorted(sub.verbs),
            }
            for sub in sorted(kind.served_subresources, key=lambda one: one.name)
        ]
    return result
