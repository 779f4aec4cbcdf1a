"""Derives the keys of `argosy-check.yaml` from the options of a check, so that a new option is also a new key.

The same fields validate a file and become the JSON schema for editors.
"""

import json
import math
from typing import Any, Final

from argosy._base.config_file.schema import (
    BooleanType,
    Field,
    ListType,
    MapType,
    NumberType,
    RecordType,
    SchemaType,
    StringType,
)
from argosy._faults.check.options import FILE_OPTIONS
from argosy._faults.check.options.option import Kind, Option
from argosy._faults.check.planning import SCENARIOS

SEPARATORS: Final = {Kind.SETTING: "=", Kind.HEADER: ": "}
"""The kinds that the file has as a mapping, each with what joins a key and its value on the command line."""
_ACCEPTANCE: Final = RecordType(
    (
        Field("finding", StringType(), "The name or the ID that the summary has printed.", required=True),
        Field("reason", StringType(), "Why it is accepted. The summary repeats this.", required=True),
        Field("expires", StringType(), "The last day on which it is accepted, in UTC, such as 2027-06-30."),
    )
)
EXTENDS: Final = "extends"


def build_record() -> RecordType:
    """Return the schema of the file."""
    extends = Field(EXTENDS, ListType(StringType()), "Other check files, whose keys count unless this one has them.")
    return RecordType([extends, *map(_build_field, FILE_OPTIONS)])


def _build_field(option: Option) -> Field:
    return Field(option.key, _choose_type(option), option.description, flag=option.flag, required=option.is_required)


def _choose_type(option: Option) -> SchemaType:
    if option.kind is Kind.FINDINGS:
        return ListType(_ACCEPTANCE)
    if option.followers:
        first = Field(option.first_key, StringType(), option.help, required=True)
        return ListType(RecordType([first, *map(_build_field, option.followers)]))
    if option.kind in SEPARATORS:
        return MapType(StringType())
    if option.is_list:
        return ListType(StringType())
    if isinstance(option.shown_default, bool):
        return BooleanType()
    if isinstance(option.shown_default, int | float):
        return NumberType(0, math.inf, is_integer=isinstance(option.shown_default, int))
    return StringType()


def find_short_key(record: RecordType) -> str | None:
    """Return the only required key of an entry, whose value may stand for the whole entry."""
    required = [each.name for each in record.fields if each.required]
    return required[0] if len(required) == 1 else None


def format_json_schema() -> str:
    """Return the JSON schema of the file. It has draft 7, which editors know best."""
    schema = _describe(build_record())
    for each in FILE_OPTIONS:
        if each.shown_default:
            schema["properties"][each.key]["default"] = each.shown_default
    schema["properties"]["only"]["examples"] = list(dict.fromkeys(each.name for each in SCENARIOS.values()))
    return json.dumps(
        {"$schema": "http://json-schema.org/draft-07/schema#", "title": "argosy check", **schema}, indent=2
    )


def _describe(kind: SchemaType) -> dict[str, Any]:
    match kind:
        case RecordType(fields):
            properties = {each.name: _describe_field(each) for each in fields}
            record = {"type": "object", "properties": properties, "additionalProperties": False}
            if required := [each.name for each in fields if each.required]:
                record["required"] = required
            return {"anyOf": [{"type": "string"}, record]} if find_short_key(kind) else record
        case ListType(item):
            return {"anyOf": [{"type": "array", "items": _describe(item)}, _describe(item)]}
        case MapType():
            return {"type": "object", "additionalProperties": {"type": ["string", "number", "boolean", "null"]}}
        case BooleanType():
            return {"type": "boolean"}
        case NumberType():
            return {"type": "integer" if kind.is_integer else "number"}
        case _:
            return {"type": ["string", "number"]}


def _describe_field(field: Field) -> dict[str, Any]:
    schema = _describe(field.type)
    if not field.required:  # A key without a value counts as left out.
        schema = {"anyOf": [*schema.get("anyOf", [schema]), {"type": "null"}]}
    flag = f" ({field.flag})" if field.flag.startswith("-") else ""
    return {"description": field.help + flag, **schema}
