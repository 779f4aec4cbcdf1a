"""Classes generated from CRDs, and the sources that `argosy operator types` reads."""

import ast
import inspect
import io
import json
from pathlib import Path

import msgspec
import pytest

from argosy._sdk.custom_resources.generator import generate
from argosy._sdk.custom_resources.markers import INT_OR_STRING, PRESERVE_UNKNOWN
from argosy.cli.operators import crd_sources, operator

TEXT = {"type": "string"}


def crd(name: str = "Thing", **schema) -> dict:
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    spec = {"group": "a.test", "scope": "Cluster", "names": {"kind": name, "plural": "many"}, "versions": [version]}
    return {**crd_sources.TYPE, "metadata": {"name": name}, "spec": spec}


def load(*crds: dict) -> dict:
    exec(generate(crds), namespace := {"__name__": __name__})
    return namespace


@pytest.mark.parametrize(
    ("schema", "source"),
    [
        ({"type": "number", "enum": [1.5]}, "float"),
        ({"type": "string", "format": "date-time"}, "datetime"),
        ({"type": "integer", "enum": [1, None], "nullable": True}, "Literal[1] | None"),
        ({"type": "boolean", "default": True}, 'bool | None = None\n    """The default is true."""'),
        ({INT_OR_STRING: True}, "int | str"),
        ({"nullable": True}, "Any"),
        ({"type": "object", "additionalProperties": {"type": "array", "items": TEXT}}, "dict[str, list[str]]"),
        ({"type": "object", "properties": {"a": TEXT}, "x-kubernetes-embedded-resource": True}, "dict[str, Any]"),
        ({"type": "object", "properties": {"a": TEXT}}, "ThingMyPart"),
        (
            {"type": "array", "x-kubernetes-list-map-keys": ["a"]},
            'Annotated[list[Any], argosy.Field(list_map_keys=["a"])]',
        ),
    ],
)
def test_a_schema_becomes_an_annotation(schema: dict, source: str) -> None:
    assert generate([crd(properties={"myPart": schema}, required=["myPart"])]).endswith(f"    my_part: {source}\n")


def test_any_field_name_survives() -> None:
    keys = [
        "from",
        "str",
        "msgspec",
        "name",
        "podIPs",
        "caURL",
        "a-b",
        "aB",
        "a_b",
        "3d",
        "__class__",
        "é",
        "toDict",
        "s3a",
    ]
    unusable = ['a"b', "a\nb", "a\\", ""]
    thing = load(crd(properties=dict.fromkeys([*keys, *unusable, "kind", "metadata"], TEXT), required=["3d"]))[
        "Thing"
    ]
    assert {field.encode_name for field in msgspec.structs.fields(thing)} == {*keys, "metadata"}
    raw = {"apiVersion": "a.test/v1", "kind": "Thing", "metadata": {}, **{key: key for key in keys + unusable}}
    obj = thing.from_dict(raw)
    assert (obj.from_, obj.name_, obj.pod_ips, obj.ca_url, obj.field_3d) == ("from", "name", "podIPs", "caURL", "3d")
    assert obj.to_dict() == raw


@pytest.mark.parametrize("text", ['"""\nsize = 1\n\n"""', 'a "b"', "C:\\new\\", '\\"""""', "a\0\r\u202eé"])
def test_descriptions_and_values_stay_text(text: str) -> None:
    given = crd(description=text, properties={"a": {**TEXT, "enum": [text], "description": text}})
    assert [type(each) for each in ast.parse(generate([given])).body[-1].body] == [ast.Expr, ast.AnnAssign, ast.Expr]
    thing = load(given)["Thing"]
    assert inspect.getdoc(thing) == thing.__annotations__["a"].__args__[0].__args__[0] == text


def test_every_served_version_gets_a_class_with_a_free_name() -> None:
    first = crd(properties={"spec": {"type": "object", "properties": {"a": TEXT}}})
    versions = first["spec"]["versions"]
    versions[:0] = [{**versions[0], "name": name, "storage": False, "served": name == "v2"} for name in ("v2", "v3")]
    found = load(first, crd("ThingSpec"), crd("Any", **{PRESERVE_UNKNOWN: True}))
    kinds = {name: each.definition for name, each in found.items() if hasattr(each, "definition")}
    assert {name: each.version for name, each in kinds.items()} == {
        "Thing": "v1",
        "ThingV2": "v2",
        "ThingSpec": "v1",
        "Any_": "v1",
    }
    assert {(each.name, each.scope, each.owns_crd) for each in kinds.values()} == {("many.a.test", "Cluster", False)}
    assert found["Any_"].from_dict({"kind": "Any", "spec": 1}).spec == 1


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({**crd(), "apiVersion": "apiextensions.k8s.io/v1beta1"}, "needs apiVersion"),
        ({**crd(), "spec": {"names": {"kind": "A"}}}, "'versions' is missing"),
        ({**crd(), "spec": {"names": {"kind": "A"}, "versions": []}}, "no versions"),
        (crd("A b"), "not valid as kind"),
        (crd(properties={"a": {"type": "text"}}), "'text' is unknown"),
    ],
)
def test_a_malformed_crd_is_rejected(given: dict, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        generate([given])


def test_crds_are_found_in_directories_lists_and_standard_input(tmp_path: Path, monkeypatch) -> None:
    (tmp_path / "inner").mkdir()
    (tmp_path / "README.md").write_text("{{")
    (tmp_path / "inner/a.YML").write_text(f"kind: Pod\n---\n---\n{json.dumps(crd('A'))}")
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(json.dumps({"items": [crd("A"), crd()]}).encode())))
    assert crd_sources.from_files([str(tmp_path), "-"]) == [crd("A"), crd()]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (None, "--from-cluster"),
        ("kind: Pod", "no CustomResourceDefinition"),
        ("kind: CustomResourceDefinition", "no metadata.name"),
        ("a: [", "given.yaml: "),
        (json.dumps({"items": [crd(), crd(description="a")]}), "two different definitions"),
    ],
)
def test_an_unusable_source_is_rejected(tmp_path: Path, content: str | None, message: str) -> None:
    if content:
        (tmp_path / "given.yaml").write_text(content)
    with pytest.raises(ValueError, match=message):
        crd_sources.from_files([str(tmp_path / "given.yaml")])


@pytest.mark.parametrize("subresources", [None, {}, {"status": None}, {"status": {}}])
def test_types_warns_about_a_version_without_the_status_subresource(subresources, tmp_path, capsys) -> None:
    version = {"name": "v1", "served": True, "schema": {"openAPIV3Schema": {"type": "object"}}}
    versions = [version | {"subresources": subresources}, version | {"name": "v2", "served": False}]
    names = {"kind": "Hat", "plural": "hats"}
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions}
    path = tmp_path / "crd.json"
    path.write_text(json.dumps(crd_sources.TYPE | {"metadata": {"name": "hats.example.com"}, "spec": spec}))
    operator.types([str(path)])
    out, err = capsys.readouterr()
    assert "class Hat(" in out
    assert ("hats.example.com has no status subresource in v1, so" in err) == (subresources != {"status": {}})
