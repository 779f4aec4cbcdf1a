"""Merge this server's discovery documents with those of the aggregated servers.

MergedDiscovery has the same methods as `discovery.DiscoveryDocuments`, and returns its documents unchanged while no
API is aggregated.
"""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any, Final

import orjson

from argosy.control_plane.apiserver.background.aggregation import priorities
from argosy.control_plane.apiserver.background.aggregation.api_services import AggregatedApi, ApiServiceIndex
from argosy.control_plane.apiserver.background.aggregation.remote_documents import RemoteDocumentCache
from argosy.control_plane.apiserver.state.discovery import DiscoveryDocuments
from argosy.control_plane.apiserver.state.resources import version_sort_key
from argosy.objects.types import JsonObject

_FIRST: Final = 1 << 30


class MergedDiscovery:
    """Provides API discovery documents that list both this server's own APIs and the aggregated ones."""

    def __init__(self, local: DiscoveryDocuments, services: ApiServiceIndex, documents: RemoteDocumentCache) -> None:
        self._local = local
        self._services = services
        self._documents = documents

    def groups(self) -> list[tuple[str, list[str]]]:
        """Return all groups except the core group, each with its versions, in priority order."""
        found = [(group, versions) for group, versions in self._merge(self._local.groups()) if group]
        return [(group, [version for version, _ in versions]) for group, versions in found]

    def core_versions_json(self) -> bytes:
        """Return the JSON of /api, which lists the versions of the core API group."""
        return self._local.core_versions_json()

    def group_list_json(self) -> bytes:
        """Return the JSON of /apis, an APIGroupList with both local and aggregated groups."""
        if not self._services.aggregated_apis:
            return self._local.group_list_json()
        groups = [_group(group, versions) for group, versions in self.groups()]
        return orjson.dumps({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})

    def group_json(self, name: str) -> bytes | None:
        """Return the JSON of /apis/NAME, an APIGroup with local and aggregated versions, or None for an unknown
        group.
        """
        if not self._services.apis_in_group(name):
            return self._local.group_json(name)
        versions = dict(self.groups()).get(name)
        if not versions:
            return None
        return orjson.dumps({"kind": "APIGroup", "apiVersion": "v1", **_group(name, versions)})

    def resource_list_json(self, group: str, version: str) -> bytes | None:
        """Return the resource list of a local group version. Requests for an aggregated one are proxied instead."""
        return self._local.resource_list_json(group, version)

    def aggregated_json(self, core: bool, version: str) -> tuple[bytes, str]:
        """Return the aggregated discovery document for /api (if `core`) or /apis as (JSON, ETag).

        `version` is the apidiscovery.k8s.io version of the document.
        """
        body, etag = self._local.aggregated_json(core, version)
        if core or not self._services.aggregated_apis:
            return body, etag
        local = orjson.loads(body)
        by_name: dict[str, dict[str, JsonObject]] = {
            item["metadata"]["name"]: {each["version"]: each for each in item["versions"]} for item in local["items"]
        }
        items: list[JsonObject] = []
        for group, versions in self._merge(self._local.groups()):
            listed = [
                by_name[group][name] if remote is None else self._of_remote(remote) for name, remote in versions
            ]
            items.append({"metadata": {"creationTimestamp": None, "name": group}, "versions": listed})
        body = orjson.dumps({**local, "items": items})
        return body, '"' + hashlib.sha256(body).hexdigest().upper() + '"'

    def _of_remote(self, remote: AggregatedApi) -> JsonObject:
        document = self._documents.documents_for(remote)
        return {
            "version": remote.version,
            "resources": document.resources,
            "freshness": "Current" if document.fresh else "Stale",
        }

    def _merge(
        self, local: list[tuple[str, Sequence[str]]]
    ) -> list[tuple[str, list[tuple[str, AggregatedApi | None]]]]:
        """Merge the `local` API groups with the aggregated ones, and sort groups and versions by discovery priority.

        Each item is (group, versions), and each version is (name, its aggregated API or None if it is served
        locally). The order follows apiregistration's `SortedByGroupAndVersion`.
        """
        if not self._services.aggregated_apis:
            return [(group, [(version, None) for version in versions]) for group, versions in local]
        table: dict[str, dict[str, AggregatedApi | None]] = {
            group: dict.fromkeys(versions) for group, versions in local
        }
        for (group, version), remote in self._services.aggregated_apis.items():
            if group and (not remote.is_hidden_while_empty or self._documents.documents_for(remote).resources):
                table.setdefault(group, {})[version] = remote
        ranked: list[tuple[Any, str, list[tuple[str, AggregatedApi | None]]]] = []
        for group, found in table.items():
            weights = {
                version: remote.priority if remote is not None else priorities.discovery_priorities(group, version)
                for version, remote in found.items()
            }
            weight = _FIRST if group == priorities.AGGREGATOR_GROUP else max(each[0] for each in weights.values())
            versions = sorted(found.items(), key=lambda item: (-weights[item[0]][1], version_sort_key(item[0])))
            ranked.append((-weight, group, versions))
        return [(group, versions) for _, group, versions in sorted(ranked, key=lambda item: item[:2])]


def _group(name: str, versions: list[str]) -> JsonObject:
    listed = [{"groupVersion": f"{name}/{version}", "version": version} for version in versions]
    return {"name": name, "versions": listed, "preferredVersion": listed[0]}
