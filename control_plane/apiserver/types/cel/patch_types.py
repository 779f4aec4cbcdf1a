"""What expressions of mutating policies make: `Object{spec: Object.spec{…}}` and `JSONPatch{op: "add", …}`.

Upstream takes any field of any such type, and leaves it to the object's schema whether it fits. Here the types of an
expression become protobuf messages with all fields that the expression names, each of which takes any value.
Upstream: k8s.io/apiserver `pkg/cel/mutation`, `pkg/cel/library/jsonpatch.go`.
"""

from __future__ import annotations

import re
from typing import Any, Final

from argosy.cel.environment import CelError
from argosy.cel.functions import plain
from argosy.cel.nul_strings import giving_whole

OBJECT: Final = ("Object",)
PATCHES: Final = ("LIST<JSONPatch>",)
_STRING: Final = r"[rRbB]*(?:\"\"\"[\s\S]*?\"\"\"|'''[\s\S]*?'''|\"(?:\\.|[^\"\\\n])*\"|'(?:\\.|[^'\\\n])*')|//[^\n]*"
_MADE: Final = re.compile(rf"{_STRING}|(?<![\w.])(?P<type>Object\w*(?:\.\w+)*|JSONPatch)\s*\{{")
_FIELDS: Final = re.compile(rf"{_STRING}|(?P<field>[A-Za-z_]\w*)\s*:")
_PATCH_FIELDS: Final = ("op", "path", "from", "value")
_MARK: Final = "argosy_type"
"""A field that says of which type an object is: values do not remember it."""
_MESSAGE, _ONE = 11, 1


def rename_types(text: str) -> str:
    """An expression whose types have names that messages can have, all else in its place."""
    return _MADE.sub(lambda match: match[0].replace(".", "_") if match["type"] else match[0], text)


def mark_types(text: str) -> str:
    """The same for evaluation: objects also say of which type they are."""

    def replaced(match: re.Match[str]) -> str:
        name = match["type"]
        if not name or name == "JSONPatch":
            return match[0]
        return f'{name.replace(".", "_")}{{{_MARK}: "{name}", '

    return _MADE.sub(replaced, text)


def add_types(pool: Any, text: str) -> None:
    """The messages of a renamed expression, to a pool that knows protobuf's own."""
    from google.protobuf import descriptor_pb2

    named = dict.fromkeys(match["field"] for match in _FIELDS.finditer(text) if match["field"])
    types = {match["type"] for match in _MADE.finditer(text) if match["type"]}
    file = descriptor_pb2.FileDescriptorProto(name="patches.proto", syntax="proto2")
    file.dependency.append("google/protobuf/struct.proto")
    for name in sorted(types | {"Object", "JSONPatch"}):
        message = file.message_type.add(name=name)
        for number, field in enumerate(_PATCH_FIELDS if name == "JSONPatch" else named, 1):
            message.field.add(
                name=field,
                number=number,
                type=_MESSAGE,
                label=_ONE,
                type_name=".google.protobuf.Value",
                json_name=field,
            )
    pool.AddSerializedFile(file.SerializeToString())


def declarations(cel: Any) -> list[Any]:
    """`jsonpatch.escapeKey`: a key as a step of a path."""
    text = cel.Type.STRING
    overload = cel.Overload("jsonpatch_escape_key", text, [text], False, giving_whole(_escape))
    return [cel.FunctionDecl("jsonpatch.escapeKey", [overload])]


def _escape(key: str) -> str:
    return key.replace("~", "~0").replace("/", "~1")


def fields_of(message: Any) -> dict[str, Any]:
    """What an expression made, as JSON. Raises CelError for an object in the place of another."""
    fields = {field.name: value for field, value in message.ListFields()}
    return _of_object(fields, "Object")


def operations_of(operations: Any) -> list[dict[str, Any]]:
    """The JSON patch that a list of JSONPatch stands for. Raises CelError."""
    return [{field.name: _json(value, "") for field, value in item.ListFields()} for item in plain(operations)]


def _of_object(fields: Any, path: str) -> dict[str, Any]:
    """Of a type that must be the path of fields to it; lists and maps between them have no names."""
    mark = fields[_MARK].string_value if _MARK in fields else ""
    if not mark:
        return {key: _json(item, path) for key, item in fields.items()}
    if path and mark != path:
        raise CelError(
            f'type mismatch: unexpected type name "{mark}", expected "{path}", '
            "which matches field name path from root Object type"
        )
    return {key: _json(item, f"{mark}.{key}") for key, item in fields.items() if key != _MARK}


def _json(value: Any, path: str) -> Any:
    """Of a google.protobuf.Value, which has floating-point numbers only."""
    kind = value.WhichOneof("kind")
    if kind == "struct_value":
        return _of_object(value.struct_value.fields, path)
    if kind == "list_value":
        return [_json(item, path) for item in value.list_value.values]
    if kind == "number_value":
        number = value.number_value
        return int(number) if number.is_integer() else number
    return None if kind in (None, "null_value") else getattr(value, kind)
