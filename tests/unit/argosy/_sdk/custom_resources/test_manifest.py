"""Tests the columns, versions and less common annotations of a generated CRD."""

from datetime import datetime
from typing import Annotated, Any, Literal, NewType

import msgspec
import pytest

from argosy import Column, Condition, CustomResource, Field, Model, Rule
from argosy._sdk.custom_resources import lenient
from argosy._sdk.custom_resources.model import is_left_at_default
from argosy._sdk.custom_resources.schema import object_schema


class Spec(Model):
    sizes: dict[str, int] = {}
    times: list[datetime] = []
    free: Any = None
    blob: bytes = b""
    note: Annotated[str, Field(format="uri")] = ""


class Policy(CustomResource, group="example.com", version="v1", short_names="po"):
    spec: Spec = Spec()


def variant(**options: object) -> type[Policy]:
    return type(Policy)("Policy", (Policy,), {}, **options)


def schema_of(hint: object) -> dict:
    return object_schema(msgspec.defstruct("Holder", [("field", hint)]))["properties"]["field"]


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        (".metadata.creationTimestamp", "date"),
        (".metadata.generation", "integer"),
        (".metadata.name", "string"),
        (".kind", "string"),
        (".spec.sizes.small", "integer"),
        (".spec.times[0]", "date"),
        (".spec.free.a.b", "string"),
        (".spec.blob", "string"),
        (".spec.note", "string"),
    ],
)
def test_a_column_gets_the_type_of_its_field(path: str, kind: str) -> None:
    (version,) = variant(columns=[Column("A", path)]).crd()["spec"]["versions"]
    assert version["additionalPrinterColumns"] == [{"name": "A", "type": kind, "jsonPath": path}]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"version": "v1"}, "the same version"),
        ({"scope": "Cluster"}, "differ in scope"),
        ({"storage": True}, "only one of"),
        ({"selectable_fields": "spec.note"}, "start with a dot"),
        ({"selectable_fields": ".spec.size"}, "the fields there are sizes, times"),
    ],
)
def test_a_version_that_does_not_fit_is_rejected(options: dict, message: str) -> None:
    with pytest.raises(TypeError, match=message):
        variant(storage=True).crd(variant(**{"version": "v2"} | options))


def test_the_first_version_is_stored_and_names_are_derived() -> None:
    spec = Policy.crd(variant(version="v2", deprecated=True, served=False))["spec"]
    assert [(each["storage"], each["served"], each.get("deprecated")) for each in spec["versions"]] == [
        (True, True, None),
        (False, False, True),
    ]
    assert (spec["names"]["plural"], spec["names"]["shortNames"]) == ("policies", ["po"])
    assert [variant(kind=kind).definition.plural for kind in ("Box", "Key")] == ["boxes", "keys"]
    assert [each.definition.namespaced for each in (Policy, variant(scope="Cluster"))] == [True, False]
    with pytest.raises(TypeError, match="has no API group"):
        CustomResource.crd()


@pytest.mark.parametrize(
    ("hint", "schema"),
    [
        (NewType("Name", str), {"type": "string"}),
        (Any, {"x-kubernetes-preserve-unknown-fields": True}),
        (int | float, {"type": "number"}),
        (Literal["a"] | Literal["b"], {"type": "string", "enum": ["a", "b"]}),
        (Literal[1, None], {"type": "integer", "enum": [1], "nullable": True}),
        (
            Annotated[int, "How many.", Rule("self > 0")],
            {"type": "integer", "description": "How many.", "x-kubernetes-validations": [{"rule": "self > 0"}]},
        ),
        (
            Annotated[int, Field(format="int32", lt=5)],
            {"type": "integer", "format": "int32", "maximum": 5, "exclusiveMaximum": True},
        ),
        (
            Annotated[int | str, Field(ge=0, pattern="%")],
            {"x-kubernetes-int-or-string": True, "minimum": 0, "pattern": "%"},
        ),
    ],
)
def test_an_annotation_becomes_a_schema(hint: object, schema: dict) -> None:
    assert schema_of(hint) == schema


@pytest.mark.parametrize("hint", [bool, Any])
@pytest.mark.parametrize(
    "constraint", [{"pattern": "a"}, {"format": "a"}, {"list_type": "set"}, {"list_map_keys": ["a"]}]
)
def test_a_constraint_for_another_type_is_rejected(hint: object, constraint: dict) -> None:
    with pytest.raises(TypeError, match="does not apply"):
        schema_of(Annotated[hint, Field(**constraint)])


def test_conditions_have_upstreams_limits_and_may_be_an_atomic_list() -> None:
    schema = schema_of(Annotated[list[Condition], Field(list_type="atomic")])
    fields = schema.pop("items")["properties"]
    assert schema == {"type": "array", "x-kubernetes-list-type": "atomic"}
    assert [fields[name]["maxLength"] for name in ("type", "reason", "message")] == [316, 1024, 32768]
    assert fields["observedGeneration"]["minimum"] == 0


def test_a_default_is_told_from_an_equal_value_that_was_given() -> None:
    edited = Policy()
    edited.spec.sizes["a"] = 1
    assert [is_left_at_default(each, "spec") for each in (Policy(), Policy(spec=Spec()), edited)] == [
        True,
        False,
        False,
    ]


def test_only_the_invalid_items_are_taken_from_a_substitute() -> None:
    now = datetime.fromisoformat("2026-01-01T00:00:00Z")
    spec = lenient.decode(
        Spec, {"sizes": {"a": 1, "b": "x"}, "times": ["x", "y"]}, Spec(sizes={"a": 2, "b": 3}, times=[now])
    )
    assert (spec.sizes, spec.times) == ({"a": 1, "b": 3}, [now, "y"])
