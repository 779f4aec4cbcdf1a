"""Tests that the table of gates agrees with the schema and with the code that reads it."""

import re
from pathlib import Path

from argosy.control_plane.apiserver.types.schema import added_types
from argosy.control_plane.apiserver.types.schema.catalog import GVK_EXTENSION, ref_name
from argosy.kinds import BUILTIN_KINDS
from argosy.kinds.gated_fields import expand_paths
from argosy.versions.releases import RELEASE_CHANGES
from argosy.versions.table import CHANGES, FIELDS, GATES, REMOVED_FIELDS, RESOURCES
from tests.unit.control_plane.apiserver.types.schema.all_versions import definitions_of_all_versions

ROOT = Path(__file__).parents[4]


def test_every_field_and_resource_exists() -> None:
    definitions = definitions_of_all_versions()
    kinds = {name.rpartition(".")[2]: name for name, schema in definitions.items() if GVK_EXTENSION in schema}
    kinds["HorizontalPodAutoscaler"] = "io.k8s.api.autoscaling.v2.HorizontalPodAutoscaler"
    for kind, *steps in expand_paths(" ".join(gate.fields for gate in GATES.values())):
        schema = definitions[kinds[kind]]
        for step in steps:
            schema = definitions[ref_name(schema["$ref"])] if "$ref" in schema else schema
            element = schema.get("items") or schema.get("additionalProperties")
            schema = element if step == "*" else schema.get("properties", {}).get(step)
            assert schema, (kind, steps)
    assert {*FIELDS, *REMOVED_FIELDS} <= {
        f"{name.rpartition('.')[2]}.{field}"
        for name, definition in definitions.items()
        for field in definition.get("properties", ())
    }
    resources = [*((kind.group, kind.plural) for kind in BUILTIN_KINDS), *added_types.KINDS.values()]
    assert set(RESOURCES) <= {f"{plural}.{group}" for group, plural in resources}


def test_code_reads_every_entry_without_fields_and_no_other_name() -> None:
    folders = "argosy/kinds argosy/objects argosy/scheduling argosy/daemon control_plane deploy/config node_agent"
    source = "".join(file.read_text() for folder in folders.split() for file in (ROOT / folder).rglob("*.py"))
    tables = "".join(file.read_text() for file in (ROOT / "argosy/api_types/tables").rglob("*.py"))
    source += "".join(f'versions.is_enabled("{name}")' for name in re.findall(r"!(\w+)", tables))
    assert set(re.findall(r'versions\.is_enabled\(\s*"(\w+)"', source)) <= {*GATES, *CHANGES, *RELEASE_CHANGES}
    without_fields = [*CHANGES, *(name for name, gate in GATES.items() if not gate.fields)]
    assert [name for name in without_fields if f'"{name}"' not in source] == []
