"""Tests that the table of gates agrees with the schema and with the code that reads it."""

import re
from pathlib import Path

from argosy._kube.kinds import BUILTIN_KINDS
from argosy._kube.kinds.gated_fields import expand_paths
from argosy._kube.versions.releases import RELEASE_CHANGES
from argosy._kube.versions.table import CHANGES, DEFAULT_VERSION, FIELDS, GATES, REMOVED_FIELDS, RESOURCES, VERSIONS
from argosy.control_plane.apiserver.types.schema import added_types
from argosy.control_plane.apiserver.types.schema.catalog import ref_name
from argosy.control_plane.apiserver.types.schema.definitions import GVK_EXTENSION
from tests.unit.control_plane.apiserver.types.schema.all_versions import definitions_of_all_versions

ROOT = Path(__file__).parents[5]
GATED_PATHS = list(expand_paths(" ".join(gate.fields for gate in GATES.values())))


def field_at(definitions: dict[str, dict], path: tuple[str, ...]) -> str:
    """Return the TYPE.FIELD at the end of a gate's path, and fail if the path does not exist."""
    kind, *steps = path
    owner = max(name for name in definitions if name.endswith(f".{kind}") and GVK_EXTENSION in definitions[name])
    schema = definitions[owner]
    for step in steps:
        if "$ref" in schema:
            schema = definitions[owner := ref_name(schema["$ref"])]
        element = schema.get("items") or schema.get("additionalProperties")
        schema = element if step == "*" else schema.get("properties", {}).get(step)
        assert schema, path
    return f"{owner.rpartition('.')[2]}.{steps[-1]}"


def test_every_field_and_resource_exists() -> None:
    definitions = definitions_of_all_versions()
    assert all(field_at(definitions, path) for path in GATED_PATHS)
    assert {*FIELDS, *REMOVED_FIELDS} <= {
        f"{name.rpartition('.')[2]}.{field}"
        for name, definition in definitions.items()
        for field in definition.get("properties", ())
    }
    assert set(RESOURCES) <= {f"{kind.plural}.{kind.group}" for kind in BUILTIN_KINDS}


def test_code_reads_every_entry_without_fields_and_no_other_name() -> None:
    folders = "argosy/_kube/kinds argosy/_kube/objects argosy/_kube/scheduling argosy/_servers/daemon argosy/_sdk"
    folders += " control_plane deploy/config node_agent"
    source = "".join(file.read_text() for folder in folders.split() for file in (ROOT / folder).rglob("*.py"))
    tables = "".join(file.read_text() for file in (ROOT / "argosy/_kube/api_types/tables").rglob("*.py"))
    source += "".join(f'versions.is_enabled("{name}")' for name in re.findall(r"!(\w+)", tables))
    assert set(re.findall(r'versions\.is_enabled\(\s*"(\w+)"', source)) <= {*GATES, *CHANGES, *RELEASE_CHANGES}
    without_fields = [*CHANGES, *(name for name, gate in GATES.items() if not gate.fields)]
    assert [name for name in without_fields if f'"{name}"' not in source] == []


def test_every_added_field_has_a_first_version_and_is_dropped_or_implemented() -> None:
    subjects = [row.partition(":")[0].rstrip("!") for rows in added_types.ROWS.values() for row in rows.splitlines()]
    added = {subject for subject in subjects if subject.partition(".")[0] not in subjects}
    assert added == {
        name for name, first in FIELDS.items() if first in VERSIONS[VERSIONS.index(DEFAULT_VERSION) + 1 :]
    }
    definitions = definitions_of_all_versions()
    dropped = {field_at(definitions, path) for path in GATED_PATHS}
    assert added - dropped == {
        "CSINode.status",
        "HorizontalPodAutoscalerCondition.observedGeneration",
        "NodeAllocatableResourceClaimStatus.mapping",  # The list that holds this type is dropped.
        "NodeAllocatableResourceClaimStatus.overhead",
        "TokenRequestSpec.attestations",  # It is rejected.
    }
