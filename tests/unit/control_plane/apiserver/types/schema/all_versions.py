"""The built-in definitions of every Kubernetes version together, for checking tables that cover them all."""

from functools import cache
from unittest import mock

from argosy._kube import versions
from argosy.control_plane.apiserver.types.schema import DefinitionCatalog


@cache
def definitions_of_all_versions() -> dict[str, dict]:
    """Return each definition with its descriptions, and with the fields that it has in any version."""
    merged: dict[str, dict] = {}
    for version in versions.VERSIONS[versions.VERSIONS.index(versions.DEFAULT_VERSION) :]:
        with mock.patch.object(versions, "_current", versions.FeatureSet(version)):
            for name, definition in DefinitionCatalog.load().with_descriptions().items():
                fields = merged.get(name, {}).get("properties", {}) | definition.get("properties", {})
                merged[name] = definition | ({"properties": fields} if fields else {})
    return merged
