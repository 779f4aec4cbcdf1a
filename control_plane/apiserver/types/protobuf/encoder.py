"""Encodes JSON objects as Kubernetes protobuf for REST responses and watches. It is the inverse of `decoder`.

The output matches Go's generated code byte for byte: fields are ordered by number and maps by key, and every scalar
and struct that Go holds by value is written even if it is unset.

An object sets few of its kind's fields, and objects of one kind mostly set the same ones. So a write plan is built
once per set of keys, with the absent fields merged into constant byte strings.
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
"""The limit on cached plans per message type, since clients choose the fields. Further plans are not cached."""
_NOTHING_MORE: Final = length_delimited(3, b"") + length_delimited(4, b"")
"""The envelope's empty contentEncoding and contentType fields."""

_ITEM: Final = tag(2, LENGTH)
"""The tag of field 2, which is both a list's items and an envelope's payload."""

Write = Callable[[Any], bytes]
"""A function that encodes a non-null value."""


class _Step(NamedTuple):
    """One step of a plan, which writes one field that is present."""

    before: bytes
    """The encoding of the preceding absent fields, plus this field's tag unless `write` emits it."""
    key: str | None
    """The field's JSON key, or None for an inlined message, which is built from the object's own fields."""
    write: Write | None
    """The value's encoder, or None for a string."""
    has_length: bool
    """Whether a length prefix goes before the encoded value."""
    if_null: bytes
    """The bytes that replace this whole step if the value is null."""


_Plan = tuple[tuple[_Step, ...], bytes]
"""A message's steps, and the encoding of the absent fields that follow the last step."""


def encode(obj: JsonObject) -> bytes:
    """Encode an object in its envelope. Its apiVersion is optional, since core discovery documents have none.

    Raises ProtobufError if the kind has no protobuf form or the object does not match its schema.
    """
    api_version, kind = obj.get("apiVersion", ""), obj["kind"]
    return envelope(api_version, kind, encode_raw(obj, api_version, kind))


def encode_raw(obj: JsonObject, api_version: str, kind: str) -> bytes:
    """Encode an object's message without an envelope. Raises ProtobufError if that is not possible."""
    wanted = messages.for_kind(api_version, kind)
    if wanted is None:
        raise ProtobufError(f'no kind "{kind}" is registered for version "{api_version}" in protobuf')
    try:
        return _writer(wanted.name)(obj)
    except (TypeError, ValueError, AttributeError, KeyError, struct.error) as error:
        raise ProtobufError(f"{kind} of {api_version} does not match its schema: {error}") from error


def envelope(api_version: str, kind: str, raw: bytes) -> bytes:
    """Wrap a message in a `runtime.Unknown` envelope, preceded by the magic prefix."""
    return b"".join((MAGIC, _type_meta(api_version, kind), length_delimited(2, raw), _NOTHING_MORE))


def list_parts(api_version: str, kind: str, metadata: JsonObject, items: Sequence[bytes]) -> Iterator[bytes]:
    """Return the parts of an enveloped list, which has the same two fields for every kind.

    `items` must come from `list_item`.
    """
    first = length_delimited(1, _writer("meta.ListMeta")(metadata))
    size = len(first) + sum(map(len, items))
    start = MAGIC + _type_meta(api_version, kind) + _ITEM + varint_bytes(size) + first
    return chain((start,), items, (_NOTHING_MORE,))


def list_item(message: bytes) -> bytes:
    """Add the tag and length that make a message from `encode_raw` a list item."""
    return _ITEM + varint_bytes(len(message)) + message


def out_of_list(item: bytes) -> bytes:
    """Return the message inside a list item. This is the inverse of `list_item`."""
    return item[varint(item, len(_ITEM))[1] :]


def encode_event(kind: str, obj: bytes) -> bytes:
    """Return a watch frame: a four-byte length, then a meta/v1 WatchEvent around the enveloped object."""
    event = length_delimited(1, kind.encode()) + length_delimited(2, length_delimited(1, obj))
    return struct.pack(">I", len(event)) + event


@cache
def _type_meta(api_version: str, kind: str) -> bytes:
    return length_delimited(1, length_delimited(1, api_version.encode()) + length_delimited(2, kind.encode()))


@cache
def _writer(name: str) -> Write:
    """Return the encoder for the message named `package.Type`."""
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
    """Return the bytes that Go writes for an unset field."""
    if field.pointer or field.repeated or field.is_map:
        return b""
    match field.form:
        case Form.BYTES | Form.STRINGS:
            return b""  # These are nil slices in Go.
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
"""The wire types of the forms that are not length-delimited."""


def _value_writer(field: ProtoField) -> Write | None:
    """Return the encoder for a field's value without its tag and length, or None for a string."""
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
    """Return the encoder for a list or map field, including its tags."""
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
    """Return the encoder for one tagged value in a list, map or choice, where null is encoded as zero."""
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
    """Return the encoder for a choice message, whose JSON is just one of its fields: an object, a list or a bool."""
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
