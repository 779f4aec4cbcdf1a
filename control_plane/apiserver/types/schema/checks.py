"""Compiles each type into a function that checks and normalizes an object in one pass, as Go's decoder would.

The function drops nulls and unknown fields in place, normalizes times and quantities, adds the fields that Go writes
even when empty, and reports unknown fields and wrong types. Paths are built only when there is something to report:
each closure returns its findings, and its caller prepends its own position. Generic JSON Schema validation takes
fifty times as long.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from argosy.control_plane.apiserver.types.schema import embedded_structs, go_scalars
from argosy.control_plane.apiserver.types.schema.types import ZEROS, Scalar, Shape, Type

MAX_UNKNOWN = 100
"""Upstream's limit on the number of strict decoding errors."""


@dataclass(slots=True)
class Finding:
    """An unknown field or, if `is_wrong`, a value that cannot be decoded."""

    path: list[str | int]
    """The path to the value, outermost first, with ints as list indices. It is built from the inside out."""
    message: str = ""
    value: str = ""
    """The wrong value as Go describes it (`string`, `number 1.5`), for a message that also names the struct."""
    go_type: str = ""
    struct: str = ""
    """The name of the innermost Go struct that contains the value."""

    @property
    def is_wrong(self) -> bool:
        """Whether the value cannot be decoded, in which case the check stops."""
        return bool(self.message or self.go_type)


class MapKey(str):
    """A map key in a path. It is marked because Go's decoder omits map keys from its messages."""

    __slots__ = ()


Findings = list[Finding] | None
"""A check's result: None, up to `MAX_UNKNOWN` unknown fields, or one undecodable value, which comes last."""
Check = Callable[[Any], Findings]
Convert = Callable[[Any], object]

_CONVERTERS: dict[Scalar, Convert] = {
    Scalar.TIME: go_scalars.time,
    Scalar.MICRO_TIME: go_scalars.micro_time,
    Scalar.QUANTITY: go_scalars.quantity_text,
    Scalar.INT_OR_STRING: go_scalars.int_or_string,
    Scalar.BYTES: go_scalars.bytes_text,
}
_PLAIN: dict[Scalar, type] = {Scalar.STRING: str, Scalar.INT32: int, Scalar.INT64: int, Scalar.BOOL: bool}


@dataclass(slots=True)
class ValueCheck:
    """How to check one value.

    `expected` is its Python type, or None if `convert` decides. `nested` checks its contents.
    """

    expected: type | None
    nested: Check | None
    convert: Convert | None
    type: Type


class CheckCompiler:
    """Compiles and caches the check function of each type."""

    def __init__(self) -> None:
        self._structs: dict[int, Check] = {}
        self._kept: list[Type] = []

    def struct(self, built: Type) -> Check:
        """Return the check for a STRUCT type. The check assumes that its argument is a dict."""
        checker = self._structs.get(id(built))
        if checker is not None:
            return checker
        entries: dict[str, FieldEntry] = {}
        written = [(name, self._empty(item.type)) for name, item in built.fields.items() if item.write_zero]
        check = _struct_check(built.short_name, entries, written)
        self._structs[id(built)] = check
        self._kept.append(built)  # Keep the type alive, so that its id() is not reused.
        for name, item in built.fields.items():
            entry = self.entry(item.type)
            entries[name] = (entry.expected, entry.nested, entry.convert, entry.type, item.drop_zero)
        return check

    def _empty(self, wanted: Type) -> Callable[[], object]:
        """Return a factory for an absent field that Go always writes. A struct gets its own always-written fields."""
        if wanted.shape is not Shape.STRUCT:
            return list if wanted.shape is Shape.LIST else empty_of(wanted)

        def fill() -> object:
            value: dict[str, Any] = {}
            self.struct(wanted)(value)
            return value

        return fill

    def entry(self, wanted: Type) -> ValueCheck:
        match wanted.shape:
            case Shape.ANY:
                return ValueCheck(None, None, _anything, wanted)
            case Shape.STRUCT:
                return ValueCheck(dict, self.struct(wanted), None, wanted)
            case Shape.MAP:
                assert wanted.element is not None
                return ValueCheck(dict, self._map(wanted.element), None, wanted)
            case Shape.LIST:
                assert wanted.element is not None
                return ValueCheck(list, self._list(wanted.element), None, wanted)
        scalar = wanted.scalar
        assert scalar is not None
        if scalar in _CONVERTERS:
            return ValueCheck(None, None, _CONVERTERS[scalar], wanted)
        if scalar is Scalar.FLOAT:
            return ValueCheck(None, None, go_scalars.to_number, wanted)
        if scalar in (Scalar.INT32, Scalar.INT64):
            return ValueCheck(int, _range_check(scalar), None, wanted)
        return ValueCheck(_PLAIN[scalar], None, None, wanted)

    def _map(self, element: Type) -> Check:
        entry = self.entry(element)
        if element.scalar is Scalar.QUANTITY:
            entry.convert = go_scalars.canonical_quantity
        return _map_check(entry, empty_of(element))

    def _list(self, element: Type) -> Check:
        return _list_check(self.entry(element), empty_of(element))


def empty_of(wanted: Type) -> Callable[[], object]:
    """Return a factory for a type's zero value, which Go substitutes for null in a list or map."""
    if wanted.shape is Shape.SCALAR and wanted.scalar is not None:
        value = ZEROS.get(wanted.scalar)
        return lambda: value
    if wanted.shape is Shape.STRUCT:
        return dict
    return lambda: None


def _anything(value: object) -> object:
    return value


def _range_check(scalar: Scalar) -> Check:
    low, high = go_scalars.INT32 if scalar is Scalar.INT32 else go_scalars.INT64

    def check(value: int) -> Findings:
        if low <= value <= high:
            return None
        return [Finding([], value=f"number {value}", go_type=scalar.value)]

    return check


def _mismatch(value: object, wanted: Type) -> Finding:
    shown = go_scalars.json_name(value)
    if wanted.scalar in (Scalar.INT32, Scalar.INT64) and isinstance(value, float):
        shown = go_scalars.number_name(value)
    return Finding([], value=shown, go_type=wanted.go_name)


def _wrong(value: object, wanted: Type, nested: Check | None, convert: Convert | None) -> tuple[object, Findings]:
    """Convert or reject a value that lacks the expected Python type, and return (value to keep, findings)."""
    if convert is not None:
        try:
            return convert(value), None
        except go_scalars.WrongType as error:
            return value, [Finding([], value=error.given, go_type=error.wanted)]
        except ValueError as error:
            return value, [Finding([], message=str(error))]
    del nested
    return value, [_mismatch(value, wanted)]


FieldEntry = tuple[type | None, Check | None, Convert | None, Type, bool]
"""A `ValueCheck` unpacked into a tuple for speed, plus whether the zero value is dropped."""


def _inside(findings: Findings, found: list[Finding], part: str | int, struct: str = "") -> list[Finding]:
    """Prefix the paths in `found` with `part` and add them to `findings`. An undecodable value replaces all."""
    if found[-1].is_wrong:
        findings, found = None, found[-1:]
    elif findings is not None:
        found = found[: MAX_UNKNOWN - len(findings)]
    for finding in found:
        finding.path.insert(0, part)
        if finding.is_wrong and isinstance(part, str) and (embedded := embedded_structs.between(struct, part)):
            finding.path.insert(0, embedded)
        finding.struct = finding.struct or struct
    if findings is None:
        return found
    findings += found
    return findings


def _struct_check(
    name: str, entries: dict[str, FieldEntry], written: Sequence[tuple[str, Callable[[], object]]]
) -> Check:
    get = entries.get

    def check(value: dict[str, Any]) -> Findings:
        findings: list[Finding] | None = None
        dropped: list[str] | None = None
        for key, item in value.items():
            entry = get(key)
            if entry is None:
                if findings is None or len(findings) < MAX_UNKNOWN:
                    findings = _inside(findings, [Finding([])], key)
            elif not item and entry[4] and type(item) is (entry[0] or str):
                pass
            elif type(item) is entry[0]:
                nested = entry[1]
                if nested is None:
                    continue
                found = nested(item)
                if found is None:
                    continue
                findings = _inside(findings, found, key, name)
                if findings[-1].is_wrong:
                    return findings
                continue
            elif item is not None:
                kept, found = _wrong(item, entry[3], entry[1], entry[2])
                if found is not None:
                    return _inside(None, found, key, name)
                if kept is not None:
                    if kept is not item:
                        value[key] = kept
                    continue
            if dropped is None:
                dropped = []
            dropped.append(key)
        if dropped is not None:
            for key in dropped:
                del value[key]
        for key, empty in written:
            if key not in value:
                value[key] = empty()
        return findings

    return check


def _map_check(entry: ValueCheck, empty: Callable[[], object]) -> Check:
    expected, nested, convert, wanted = entry.expected, entry.nested, entry.convert, entry.type

    def check(value: dict[str, Any]) -> Findings:
        findings: list[Finding] | None = None
        for key, item in value.items():
            if type(item) is expected:
                found = nested(item) if nested is not None else None
            elif item is None:
                value[key] = empty()
                continue
            else:
                kept, found = _wrong(item, wanted, nested, convert)
                if kept is not item:
                    value[key] = kept
            if found is not None:
                findings = _inside(findings, found, MapKey(key))
                if findings[-1].is_wrong:
                    return findings
        return findings

    return check


def _list_check(entry: ValueCheck, empty: Callable[[], object]) -> Check:
    expected, nested, convert, wanted = entry.expected, entry.nested, entry.convert, entry.type

    def check(value: list[Any]) -> Findings:
        findings: list[Finding] | None = None
        for index, item in enumerate(value):
            if type(item) is expected:
                if nested is None:
                    continue
                found = nested(item)
            elif item is None:
                value[index] = empty()
                continue
            else:
                kept, found = _wrong(item, wanted, nested, convert)
                if kept is not item:
                    value[index] = kept
            if found is not None:
                findings = _inside(findings, found, index)
                if findings[-1].is_wrong:
                    return findings
        return findings

    return check


def path_text(path: list[str | int]) -> str:
    """Format a path as strict decoding and validation do, as in `spec.containers[0].name`."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part}]"
        else:
            text += f".{part}" if text else part
    return text


def decoder_message(finding: Finding) -> str:
    """Return the message of Go's decoder for an undecodable value. Its paths omit list indices and map keys."""
    if finding.message:
        return finding.message
    names = ".".join([finding.struct, *(part for part in finding.path if type(part) is str)])
    return f"json: cannot unmarshal {finding.value} into Go struct field {names} of type {finding.go_type}"
