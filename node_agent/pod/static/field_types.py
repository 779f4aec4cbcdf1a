"""Type-checks a static pod's manifest against the API schema, since no API server does. It does no I/O.

It follows Go's decoding: null means absent, unknown fields are dropped, and a wrong type is an error.
"""

from __future__ import annotations

import re
from typing import Any, Final

from argosy.api_types import messages
from argosy.api_types.messages import Form, ProtoField
from argosy.config_file.documents import Path
from argosy.config_file.schema import Findings, suggestion
from argosy.objects import quantity
from argosy.objects.types import JsonObject

_WANTED: Final[dict[Form, tuple[tuple[type, ...], str]]] = {
    Form.BOOL: ((bool,), "true or false"),
    Form.INT32: ((int,), "a whole number"),
    Form.INT64: ((int,), "a whole number"),
    Form.INT_OR_STRING: ((int, str), "a whole number or a name"),
    Form.QUANTITY: ((int, float, str), "a quantity such as 100m or 1Gi"),
    Form.MESSAGE: ((dict,), "a mapping of fields"),
    Form.RAW: ((dict,), "a mapping of fields"),
}
_TEXT: Final = ((str,), "a string (try quoting it)")
_SURROGATE: Final = re.compile("[\ud800-\udfff]")
_BITS: Final = {Form.INT32: 31, Form.INT_OR_STRING: 31, Form.INT64: 63}


def typed(found: Findings, message: str, given: JsonObject, path: Path = ()) -> JsonObject:
    """Return a copy of `given` normalized to the API type `message`, such as `core.Pod`.

    Wrong types are recorded in `found` as mistakes and unknown fields as notes. Both are omitted from the copy.
    """
    fields = {item.name: item for item in messages.json_fields(messages.message(message))}
    result: JsonObject = {}
    for key, value in given.items():
        field, here = fields.get(key), (*path, str(key))
        if field is None:
            found.note(here, f"unknown field, ignored{suggestion(str(key), list(fields))}")
        elif value is not None:
            checked = _of_field(found, field, value, here)
            if checked is not None and (checked or not (field.absent_when_empty or field.repeated)):
                result[key] = checked
    return result


def _of_field(found: Findings, field: ProtoField, value: Any, path: Path) -> Any:
    if not field.repeated and not field.is_map:
        return _one(found, field, value, path)
    if field.repeated and isinstance(value, list):
        return [_one(found, field, item, (*path, at)) for at, item in enumerate(value)]
    if field.is_map and isinstance(value, dict):
        items = ((str(key), "" if item is None else item) for key, item in value.items())
        return {key: _one(found, field, item, (*path, key)) for key, item in items}
    found.mistake(path, f"expected {'a list' if field.repeated else 'a mapping of names to values'}")
    return None


def _one(found: Findings, field: ProtoField, value: Any, path: Path) -> Any:
    types, wanted = _WANTED.get(field.form, _TEXT)
    if type(value) not in types:
        shown = "" if isinstance(value, dict | list) else f", not {value!r}"
        found.mistake(path, f"expected {wanted}{shown}")
    elif field.form is Form.MESSAGE:
        return typed(found, field.message, value, path)
    elif field.form is Form.QUANTITY:
        try:
            return quantity.canonical(value)
        except ValueError:
            found.mistake(path, f"expected {wanted}, not {value!r}")
    elif isinstance(value, str) and _SURROGATE.search(value):
        found.mistake(path, "contains an unpaired surrogate, which is not valid Unicode")
    elif isinstance(value, int) and value.bit_length() > _BITS.get(field.form, 1):
        found.mistake(path, f"{value} is too large")
    else:
        return value
    return None
