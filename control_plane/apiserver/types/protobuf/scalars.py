"""Converts the protobuf messages that have a special JSON form, in both directions.

They are times, quantities, durations, int-or-string, string lists and embedded JSON.
"""

from __future__ import annotations

import binascii
import math
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from typing import Any

import orjson

from argosy.api_types.messages import Form
from argosy.control_plane.apiserver.types.protobuf.errors import ProtobufError
from argosy.control_plane.apiserver.types.protobuf.wire import (
    LENGTH,
    VARINT,
    fields,
    length_delimited,
    tag,
    to_signed,
    varint_bytes,
)
from argosy.objects.durations import parse_go
from argosy.objects.times import utc_text
from argosy.objects.types import JsonObject

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_UNITS = ((3_600_000_000_000, "h"), (60_000_000_000, "m"))

Json = str | int | float | bool | list[object] | JsonObject | None


def text(data: bytes) -> str:
    """Decode a string, replacing invalid UTF-8 as Go's JSON encoder does."""
    return data.decode("utf-8", errors="replace")


def base64_text(data: bytes) -> str:
    return binascii.b2a_base64(data, newline=False).decode()


def json_number(value: float) -> float:
    """Return a float for JSON, as an integer if it is whole. Raises ProtobufError for NaN and infinity."""
    if not math.isfinite(value):
        raise ProtobufError(f"json: unsupported value: {value}")
    return int(value) if value.is_integer() and abs(value) < 1e21 else value


def special(form: Form, data: bytes) -> Json:
    """Decode a message with its own JSON form, such as a Time or Quantity. Return None if it is unset.
    Raises ProtobufError if it is malformed.
    """
    match form:
        case Form.QUANTITY:
            return next((text(raw) for number, wire, _, raw in fields(data) if number == 1 and wire == LENGTH), "0")
        case Form.TIME:
            return _time(data, micro=False)
        case Form.MICRO_TIME:
            return _time(data, micro=True)
        case Form.DURATION:
            value = next((v for number, wire, v, _ in fields(data) if number == 1 and wire == VARINT), 0)
            return duration_text(to_signed(value))
        case Form.INT_OR_STRING:
            return _int_or_string(data)
        case Form.STRINGS:
            return [text(raw) for number, wire, _, raw in fields(data) if number == 1 and wire == LENGTH]
    return _embedded_json(data)


def _time(data: bytes, *, micro: bool) -> str | None:
    if not data:
        return None
    seconds = nanos = 0
    for number, wire, value, _ in fields(data):
        if wire != VARINT:
            raise ProtobufError(f"proto: wrong wireType = {wire} for field Time")
        if number == 1:
            seconds = to_signed(value)
        elif number == 2:
            nanos = to_signed(value, 32)
    try:
        moment = _EPOCH + timedelta(seconds=seconds, microseconds=nanos // 1000)
    except OverflowError:
        raise ProtobufError(f"time of {seconds} seconds is out of range") from None
    if moment.year == 1 and seconds == -62135596800:
        return None  # This is Go's zero time.
    return utc_text(moment, micro=micro)


def _int_or_string(data: bytes) -> str | int:
    kind = number_value = 0
    string = ""
    for number, wire, value, raw in fields(data):
        if number == 1 and wire == VARINT:
            kind = value
        elif number == 2 and wire == VARINT:
            number_value = to_signed(value, 32)
        elif number == 3 and wire == LENGTH:
            string = text(raw)
    return string if kind == 1 else number_value


def _embedded_json(data: bytes) -> Json:
    raw = next((raw for number, wire, _, raw in fields(data) if number == 1 and wire == LENGTH), b"")
    if not raw:
        return None
    try:
        value: Json = orjson.loads(raw)
    except orjson.JSONDecodeError as error:
        raise ProtobufError(f"embedded object is not JSON: {error}") from None
    return value


def duration_text(nanoseconds: int) -> str:
    """Format a duration like Go's time.Duration.String, as in `1h2m3.5s`, `150ms` or `0s`."""
    if nanoseconds == 0:
        return "0s"
    sign, left = ("-", -nanoseconds) if nanoseconds < 0 else ("", nanoseconds)
    if left < 1_000_000_000:
        for size, unit in ((1_000_000, "ms"), (1_000, "µs"), (1, "ns")):
            if left >= size:
                return f"{sign}{_decimal(left, size)}{unit}"
    result = ""
    for size, unit in _UNITS:
        if left >= size or result:
            result += f"{left // size}{unit}"
            left %= size
    return f"{sign}{result}{_decimal(left, 1_000_000_000)}s"


def _decimal(value: int, unit: int) -> str:
    whole, part = divmod(value, unit)
    if not part:
        return str(whole)
    digits = len(str(unit)) - 1
    return f"{whole}.{str(part).rjust(digits, '0').rstrip('0')}"


def special_bytes(form: Form, value: Any) -> bytes:
    """Encode a JSON value as a Time, Quantity or similar message. Raises ValueError or TypeError if it is invalid."""
    if value is None:
        return special_zero(form)
    match form:
        case Form.QUANTITY:
            return length_delimited(1, str(value).encode())
        case Form.TIME:
            return _time_bytes(value, micro=False)
        case Form.MICRO_TIME:
            return _time_bytes(value, micro=True)
        case Form.DURATION:
            return tag(1, VARINT) + varint_bytes(round(parse_go(value) * 1e9))
        case Form.INT_OR_STRING:
            kind, number, string = (1, 0, value.encode()) if isinstance(value, str) else (0, value, b"")
            return b"\x08%b\x10%b%b" % (varint_bytes(kind), varint_bytes(number), length_delimited(3, string))
        case Form.STRINGS:
            return b"".join([length_delimited(1, item.encode()) for item in value])
    return length_delimited(1, orjson.dumps(value))


def special_zero(form: Form) -> bytes:
    """Return the encoding of an unset Time, Quantity or similar message that Go holds by value."""
    match form:
        case Form.QUANTITY:
            return length_delimited(1, b"0")
        case Form.DURATION:
            return tag(1, VARINT) + b"\0"
        case Form.INT_OR_STRING:
            return b"\x08\0\x10\0\x1a\0"
    return b""


@lru_cache(4096)
def _time_bytes(text: str, *, micro: bool) -> bytes:
    """Encode a timestamp. Results are cached, because the objects in a list share many timestamps."""
    since = datetime.fromisoformat(text) - _EPOCH
    seconds = since.days * 86400 + since.seconds
    return b"\x08%b\x10%b" % (varint_bytes(seconds), varint_bytes(since.microseconds * 1000 if micro else 0))
