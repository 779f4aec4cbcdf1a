"""Compiled checks: one pass over an object that does what Go's decoder does to it.

For each type a plain closure is made once. It walks the value, drops nulls and unknown fields in place, normalises
times and quantities, adds what Go writes even when it is empty, and reports unknown fields and wrong types. Paths are
only built when there is something to report: a closure returns its findings, and its caller prepends where it was. A
generic JSON-schema pass takes fifty times as long.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from argosy.control_plane.apiserver.types.schema import embedded_structs, go_scalars
from argosy.control_plane.apiserver.types.schema.types import ZEROS, Scalar, Shape, Type

MAX_UNKNOWN = 100
"""Upstream reports no more strict errors than this."""


@dataclass(slots=True)
class Finding:
    """An unknown field (`message` empty), or a value that cannot be decoded."""

    path: list[str | int]
    """Outermost first; ints are list indices. Built inside out."""
    message: str = ""
    value: str = ""
    """What the wrong value is, for the message that needs the struct's name: `string`, `number 1.5`."""
    go_type: str = ""
    struct: str = ""
    """The innermost Go struct around the value."""

    @property
    def is_wrong(self) -> bool:
        """A value that cannot be decoded: what is around it need not be looked at any more."""
        return bool(self.message or self.go_type)


class MapKey(str):
    """A map's key in a path: Go's decoder leaves it out of its messages."""

    __slots__ = ()


Findings = list[Finding] | None
"""At most `MAX_UNKNOWN` unknown fields; or one wrong value, and it is the last."""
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
    """How to treat one value: `expected` is its Python type (None: `convert` decides), `nested` looks inside."""

    expected: type | None
    nested: Check | None
    convert: Convert | None
    type: Type


class CheckCompiler:
    """Makes and keeps the checks of types."""

    def __init__(self) -> None:
        self._structs: dict[int, Check] = {}
        self._kept: list[Type] = []

    def struct(self, built: Type) -> Check:
        """The check of a STRUCT value that is known to be a dict."""
        checker = self._structs.get(id(built))
        if checker is not None:
            return checker
        entries: dict[str, FieldEntry] = {}
        written = [(name, self._empty(item.type)) for name, item in built.fields.items() if item.write_zero]
        check = _struct_check(built.short_name, entries, written)
        self._structs[id(built)] = check
        self._kept.append(built)  # so that ids stay unique
        for name, item in built.fields.items():
            entry = self.entry(item.type)
            entries[name] = (entry.expected, entry.nested, entry.convert, entry.type, item.drop_zero)
        return check

    def _empty(self, wanted: Type) -> Callable[[], object]:
        """What stands for an absent field that is always written: of a struct, what it always has itself."""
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
    """What Go makes of null in a list or map: the zero value."""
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
    """The slow path of a value that is not of the expected Python type: (value to keep, findings)."""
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
"""A `ValueCheck` unpacked for speed, and whether the zero value is dropped."""


def _inside(findings: Findings, found: list[Finding], part: str | int, struct: str = "") -> list[Finding]:
    """What was found so far, and what was found in one part of the value."""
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
    """`spec.containers[0].name`, as strict decoding and validation name fields."""
    text = ""
    for part in path:
        if isinstance(part, int):
            text += f"[{part}]"
        else:
            text += f".{part}" if text else part
    return text


def decoder_message(finding: Finding) -> str:
    """The text of Go's decoder for a value that cannot be decoded. Indices and map keys are not part of its paths."""
    if finding.message:
        return finding.message
    names = ".".join([finding.struct, *(part for part in finding.path if type(part) is str)])
    return f"json: cannot unmarshal {finding.value} into Go struct field {names} of type {finding.go_type}"
