"""The built-in kinds' OpenAPI definitions, and the sources that they are built from."""

import ast
import importlib.metadata

import pytest

from argosy.control_plane.apiserver.types.schema import DefinitionCatalog, merge_markers, models
from argosy.control_plane.apiserver.types.schema.catalog import ref_name
from argosy.control_plane.apiserver.types.schema.definitions import GVK_EXTENSION, META_V1_PREFIX, QUANTITY_DEFINITION
from tests.unit.control_plane.apiserver.types.schema.all_versions import definitions_of_all_versions

CATALOG = DefinitionCatalog.load()
DESCRIBED = CATALOG.with_descriptions()
CORE = "io.k8s.api.core.v1."


def schema_of(name: str, field: str) -> dict:
    return CATALOG.definitions[name]["properties"][field]


@pytest.mark.parametrize("module", ["core_v1", "meta_v1", "apiextensions_v1", "networking_v1"])
def test_model_source_parser_agrees_with_python_ast(module: str) -> None:
    path = importlib.metadata.distribution("lightkube-models").locate_file(f"lightkube/models/{module}.py")
    classes = [node for node in ast.parse(path.read_text()).body if isinstance(node, ast.ClassDef)]
    source = models.ModelReader(descriptions=False)
    assert source.names(module) == [node.name for node in classes]
    for node in classes:
        expected = []
        for field in (item for item in node.body if isinstance(item, ast.AnnAssign)):
            is_renamed = isinstance(field.value, ast.Call)
            name = ast.literal_eval(field.value.keywords[0].value)["json"] if is_renamed else field.target.id
            expected.append((name, field.value is None))
        assert [(field.name, field.is_required) for field in source.get(module, node.name).fields] == expected


def test_types_that_an_annotation_cannot_express_come_from_the_tables() -> None:
    assert schema_of(CORE + "ContainerPort", "containerPort") == {"type": "integer", "format": "int32"}
    assert schema_of(CORE + "PodSpec", "activeDeadlineSeconds") == {"type": "integer", "format": "int64"}
    assert schema_of(CORE + "Secret", "data")["additionalProperties"] == {"type": "string", "format": "byte"}
    limits = schema_of(CORE + "ResourceRequirements", "limits")
    assert ref_name(limits["additionalProperties"]["$ref"]) == QUANTITY_DEFINITION
    assert CATALOG.definitions[CORE + "PodList"][GVK_EXTENSION] == [{"group": "", "version": "v1", "kind": "PodList"}]


def test_every_reference_resolves() -> None:
    assert CATALOG.reachable_names(CATALOG.definitions) == set(CATALOG.definitions)


def test_every_merge_marker_names_a_type_or_field_that_exists() -> None:
    known = set()
    for name, definition in definitions_of_all_versions().items():
        *_, group, version, short = name.split(".")
        for table in (group, f"{group}_{version}"):
            known |= {f"{table}.{short}", *(f"{table}.{short}.{field}" for field in definition.get("properties", ()))}
    assert {*merge_markers.FIELD_MARKERS, *merge_markers.TYPE_MARKERS} - known == set()


def test_every_merge_key_is_a_field_of_the_list_items() -> None:
    checked = 0
    for name, definition in CATALOG.definitions.items():
        for field, schema in definition.get("properties", {}).items():
            keys = {*schema.get("x-kubernetes-list-map-keys", ()), schema.get("x-kubernetes-patch-merge-key")} - {
                None
            }
            if keys:
                checked += 1
                assert keys <= set(CATALOG.definitions[ref_name(schema["items"]["$ref"])]["properties"]), (
                    name,
                    field,
                )
    assert checked > 50


def test_every_type_and_field_has_a_description_without_markup() -> None:
    texts = {}
    for name, definition in DESCRIBED.items():
        texts[name] = definition.get("description", "")
        for field, schema in definition.get("properties", {}).items():
            texts[f"{name}.{field}"] = schema.get("description", "")
    assert [name for name, text in texts.items() if "``Optional" in text or "**parameters**" in text] == []
    assert {name for name in CATALOG.definitions if not texts[name]} == set()
    # Upstream leaves some fields undescribed, most of them in JSONSchemaProps.
    assert sum(not text for text in texts.values()) < 0.03 * len(texts)


def test_descriptions_keep_paragraphs_but_not_the_word_wrap() -> None:
    fields = DESCRIBED[META_V1_PREFIX + "ObjectMeta"]["properties"]
    assert len(fields["labels"]["description"]) > 160 and "\n" not in fields["labels"]["description"]
    assert [len(text.splitlines()) for text in fields["uid"]["description"].split("\n\n")] == [1, 1]


def test_models_of_another_release_are_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(models.ModelReader, "version", lambda _self: "1.30.0.8")
    with pytest.raises(RuntimeError, match=r"1\.30\.0\.8 does not describe Kubernetes 1\.\d+; run: .* install"):
        DefinitionCatalog.load([])
