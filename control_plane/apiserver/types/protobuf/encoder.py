"""JSON objects to Kubernetes protobuf: the inverse of `decoder`, by the same tables.

The bytes are those of Go's generated code: fields by their numbers, maps by their keys, and every scalar and struct
that Go holds by value, whether it was set or not. Answers, lists and watch frames of `rest` are made of them.

An object has few of its kind's fields, and objects of a kind mostly have the same ones. So what to write is planned
once for each set of keys, with all that is absent joined into constants.
"""

from __future__ import annotations

import binascii
import struct
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from functools import cache, partial
from itertools import chain
from typing import Any, Final, NamedTuple

from argosy.api_types import messages
from argosy.api_types.messages import Form, Message, ProtoField, json_fields
from argosy.control_plane.apiserver.types.protobuf.errors import ProtobufError
from argosy.control_plane.apiserver.types.protobuf.scalars import special_bytes, special_zero
from argosy.control_plane.apiserver.types.protobuf.wire import (
    FIXED64,
    LENGTH,
    MAGIC,
    SMALL,
    SMALL_END,
    VARINT,
    length_delimited,
    tag,
    varint,
    varint_bytes,
)
from argosy.objects.types import JsonObject

MAX_PLANS: Final = 512
"""Of one message. Clients choose which fields they set; what is beyond is planned each time."""
_NOTHING_MORE: Final = length_delimited(3, b"") + length_delimited(4, b"")
"""An envelope's contentEncoding and contentType."""

_ITEM: Final = tag(2, LENGTH)
"""Before a list's items, and before what is in an envelope."""

Write = Callable[[Any], bytes]
"""The bytes of a value that is not null."""


class _Step(NamedTuple):
    """How to write one field that is there."""

    before: bytes
    """The absent fields before it, and its own tag, unless `write` gives that."""
    key: str | None
    """None: the field's message is made of the object's own fields."""
    write: Write | None
    """None: a string."""
    has_length: bool
    """It goes before what `write` gives."""
    if_null: bytes
    """Instead of all that."""


_Plan = tuple[tuple[_Step, ...], bytes]
"""The steps, and the absent fields that come last."""


def encode(obj: JsonObject) -> bytes:
    """An object in its envelope. Raises ProtobufError, also for a kind that has no protobuf form.

    Documents of the core group's discovery have no apiVersion.
    """
    api_version, kind = obj.get("apiVersion", ""), obj["kind"]
    return envelope(api_version, kind, encode_raw(obj, api_version, kind))


def encode_raw(obj: JsonObject, api_version: str, kind: str) -> bytes:
    """An object as lists hold it: its message alone. Raises ProtobufError."""
    wanted = messages.for_kind(api_version, kind)
    if wanted is None:
        raise ProtobufError(f'no kind "{kind}" is registered for version "{api_version}" in protobuf')
    try:
        return _writer(wanted.name)(obj)
    except (TypeError, ValueError, AttributeError, KeyError, struct.error) as error:
        raise ProtobufError(f"{kind} of {api_version} is not as its schema has it: {error}") from error


def envelope(api_version: str, kind: str, raw: bytes) -> bytes:
    """`runtime.Unknown` around a message, after the prefix that tells it from other formats."""
    return b"".join((MAGIC, _type_meta(api_version, kind), length_delimited(2, raw), _NOTHING_MORE))


def list_parts(api_version: str, kind: str, metadata: JsonObject, items: Sequence[bytes]) -> Iterator[bytes]:
    """A list in its envelope, to be joined; every kind's has the same two fields. `items` are from `list_item`."""
    first = length_delimited(1, _writer("meta.ListMeta")(metadata))
    size = len(first) + sum(map(len, items))
    start = MAGIC + _type_meta(api_version, kind) + _ITEM + varint_bytes(size) + first
    return chain((start,), items, (_NOTHING_MORE,))


def list_item(message: bytes) -> bytes:
    """What `encode_raw` gave, as it stands in a list."""
    return _ITEM + varint_bytes(len(message)) + message


def out_of_list(item: bytes) -> bytes:
    """What `list_item` was given."""
    return item[varint(item, len(_ITEM))[1] :]


def encode_event(kind: str, obj: bytes) -> bytes:
    """A frame of a watch: its length in four bytes, then `meta/v1 WatchEvent` around an object in its envelope."""
    event = length_delimited(1, kind.encode()) + length_delimited(2, length_delimited(1, obj))
    return struct.pack(">I", len(event)) + event


@cache
def _type_meta(api_version: str, kind: str) -> bytes:
    return length_delimited(1, length_delimited(1, api_version.encode()) + length_delimited(2, kind.encode()))


@cache
def _writer(name: str) -> Write:
    """Writes the message `package.Type`."""
    wanted = messages.message(name)
    if wanted.choice:
        return _choice_writer(wanted)
    plans: dict[tuple[str, ...], _Plan] = {}

    def write(obj: JsonObject) -> bytes:
        keys = tuple(obj)
        plan = plans.get(keys)
        if plan is None:
            plan = _plan(wanted, frozenset(keys))
            if len(plans) < MAX_PLANS:
                plans[keys] = plan
        steps, last = plan
        parts: list[bytes] = []
        for before, key, one, has_length, if_null in steps:
            value: Any = obj if key is None else obj[key]
            if value is None:
                parts.append(if_null)
                continue
            data = value.encode() if one is None else one(value)
            if has_length:
                size = len(data)
                parts += (before, SMALL[size] if size < SMALL_END else varint_bytes(size), data)
            else:
                parts += (before, data)
        parts.append(last)
        return b"".join(parts)

    return write


def _plan(wanted: Message, there: frozenset[str]) -> _Plan:
    steps: list[_Step] = []
    before = b""
    for number in sorted(wanted.fields):
        field = wanted.fields[number]
        inlined = field.name == "~"
        names = [item.name for item in json_fields(messages.message(field.message))] if inlined else [field.name]
        if there.isdisjoint(names):
            before += _absent(number, field)
            continue
        if_null, has_length = before + _absent(number, field), False
        if field.is_map or field.repeated:
            one: Write | None = _many_writer(number, field)
        else:
            one, wire = _value_writer(field), _WIRES.get(field.form, LENGTH)
            before, has_length = before + tag(number, wire), wire == LENGTH
        steps.append(_Step(before, None if inlined else field.name, one, has_length, if_null))
        before = b""
    return tuple(steps), before


def _absent(number: int, field: ProtoField) -> bytes:
    """What Go writes of a field that nobody set."""
    if field.pointer or field.repeated or field.is_map:
        return b""
    match field.form:
        case Form.BYTES | Form.STRINGS:
            return b""  # slices, which are nil
        case Form.BOOL | Form.INT32 | Form.INT64:
            return tag(number, VARINT) + b"\0"
        case Form.DOUBLE:
            return tag(number, FIXED64) + bytes(8)
        case Form.STRING:
            return length_delimited(number, b"")
        case Form.MESSAGE:
            return length_delimited(number, _writer(field.message)({}))
    return length_delimited(number, special_zero(field.form))


_WIRES: Final = {Form.BOOL: VARINT, Form.INT32: VARINT, Form.INT64: VARINT, Form.DOUBLE: FIXED64}
"""What has no length before it."""


def _value_writer(field: ProtoField) -> Write | None:
    """Of a value without its tag and length; None for a string."""
    match field.form:
        case Form.STRING:
            return None
        case Form.BOOL | Form.INT32 | Form.INT64:
            return varint_bytes
        case Form.DOUBLE:
            return struct.Struct("<d").pack
        case Form.BYTES:
            return binascii.a2b_base64
        case Form.MESSAGE:
            return _writer(field.message)
    return partial(special_bytes, field.form)


def _many_writer(number: int, field: ProtoField) -> Write:
    """Of a list or a map, with its tags."""
    if not field.is_map:
        item = _item_writer(number, field)
        return lambda value: b"".join([item(each) for each in value])
    head, item = tag(number, LENGTH), _item_writer(2, field)

    def write_map(value: dict[str, Any]) -> bytes:
        parts: list[bytes] = []
        for key in sorted(value):
            entry = length_delimited(1, key.encode()) + item(value[key])
            parts += (head, varint_bytes(len(entry)), entry)
        return b"".join(parts)

    return write_map


def _item_writer(number: int, field: ProtoField) -> Write:
    """Of one value with its tag, in a list, a map or a choice, where null is as good as zero."""
    wire = _WIRES.get(field.form, LENGTH)
    head, one = tag(number, wire), _value_writer(field) or str.encode
    zero = _absent(number, replace(field, pointer=False, repeated=False, is_map=False)) or head + b"\0"
    if wire != LENGTH:
        return lambda value: zero if value is None else head + one(value)

    def write_item(value: Any) -> bytes:
        if value is None:
            return zero
        data = one(value)
        return head + varint_bytes(len(data)) + data

    return write_item


def _choice_writer(wanted: Message) -> Write:
    """A message that is one of its fields in JSON: an object or a list, beside a bool or instead of one."""
    fields = [
        (field, (_many_writer if field.repeated else _item_writer)(number, field))
        for number, field in sorted(wanted.fields.items())
    ]

    def write(value: Any) -> bytes:
        parts: list[bytes] = []
        for field, one in fields:
            if field.form is Form.BOOL:
                parts.append(one(value is not False))
            elif isinstance(value, list if field.repeated else dict):
                parts.append(one(value))
        return b"".join(parts)

    return write
