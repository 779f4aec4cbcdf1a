"""The sets of fields that writes come to, worked out once for all writes that are alike.

Pods of one ReplicaSet, events, and the statuses that nodes report differ in their values, seldom in their fields.
So they share their sets too, which are more than half of the dicts that an object has. `recorder` is the caller.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

import orjson

from argosy.control_plane.apiserver.types.managed_fields.field_set import Node
from argosy.control_plane.apiserver.types.memo import Memo
from argosy.objects.types import JsonObject

MOST: Final = 256
MOST_KEY_BYTES: Final = 8 << 10

_SETS: Final = Memo[tuple[object, bytes], Node](MOST)


def known_set(scope: object, inputs: object, make: Callable[[], Node]) -> Node:
    """What `make` gives, which within `scope` must follow from the JSON `inputs` alone."""
    try:
        text = orjson.dumps(inputs)
    except orjson.JSONEncodeError:
        return make()
    if len(text) > MOST_KEY_BYTES:
        return make()
    found = _SETS.get((scope, text))
    return _SETS.keep((scope, text), make()) if found is None else found


def without_texts(obj: JsonObject) -> JsonObject:
    """An object with the same fields, and the same text in all of them. Lists stay, as their elements are named by
    values; so do texts of one character or none, among which are Go's zero values."""
    blank = {**obj}
    for key, value in obj.items():
        if type(value) is str:
            if len(value) > 1:
                blank[key] = "x"
        elif type(value) is dict:
            blank[key] = without_texts(value)
    return blank
