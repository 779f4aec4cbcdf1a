"""Estimates the cost of a CEL function call, excluding its arguments, and the size of its result.

Rules are looked up by function name, and overloads with different costs are distinguished by their argument types. If
a type is known only at runtime, the range covers all overloads. Upstream: k8s.io/apiserver `pkg/cel/library/cost.go`,
and cel-go `checker/cost.go` (functionCost), `ext/sets.go` and `ext/lists.go`.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from argosy.control_plane.apiserver.types.cel.costs.cost_ranges import ANY, LARGEST, NOTHING, ONE, Range, exactly

TRAVERSAL: Final = 0.1
"""The cost of scanning one character."""
PATTERN: Final = 0.25
"""The cost of one character of a regular expression, per unit of the cost of scanning the text."""
NEW_LIST: Final = exactly(10)
_FORMAT_PATTERN: Final = 128
_FORMAT_SIZE: Final = 64
_ADDRESS: Final = Range(4, 16)
_SIZED: Final = ("string", "bytes")
CONSTANT_EQUALITY: Final = ("quantity", "semver", "ip", "cidr")
"""The Kubernetes CEL types whose equality test has constant cost."""


@dataclass(frozen=True, slots=True)
class Operand:
    """The type and size of a call's target or argument."""

    kind: str
    size: Range | None = None
    item: Operand | None = None
    """The type and size of a list's items."""
    number: int | None = None
    """The value, if the operand is an integer literal."""

    @property
    def extent(self) -> Range:
        return ANY if self.size is None else self.size


class Cost(NamedTuple):
    steps: Range
    size: Range | None = None
    """The size of the result, or None if the function's rule does not estimate it."""


Target = Operand | None
Arguments = Sequence[Operand]
_Rule = Callable[[Target, Arguments], Cost | None]


def call_cost(function: str, target: Target, arguments: Arguments) -> Cost:
    rule = _RULES.get(function)
    found = rule(target, arguments) if rule is not None else None
    return Cost(ONE) if found is None else found


def _scan(factor: float = TRAVERSAL, *, sized: bool = False) -> _Rule:
    """Return a rule that costs `factor` per character of the text. If `sized`, the result is as long as the text."""

    def cost(target: Target, arguments: Arguments) -> Cost | None:
        text = target or (arguments[0] if arguments else None)
        return Cost(text.extent.scale(factor), text.extent if sized else None) if text is not None else None

    return cost


def _scan_first(target: Target, arguments: Arguments) -> Cost | None:
    """Estimate startsWith and endsWith, whose cost depends only on the length of the argument."""
    return Cost(arguments[0].extent.scale(TRAVERSAL)) if len(arguments) == 1 else None


def _over_list(target: Target, _arguments: Arguments) -> Cost | None:
    """Estimate a function that compares each list item once. Strings and bytes also cost their length."""
    if target is None:
        return None
    if target.item is None:
        return Cost(target.extent.scale(TRAVERSAL))
    step = ONE.plus(target.item.extent.scale(TRAVERSAL)) if target.item.kind in _SIZED else ONE
    return Cost(target.extent.times(step))


def _replace(target: Target, arguments: Arguments) -> Cost | None:
    if target is None or len(arguments) < 2:
        return None
    text, old, new = target.extent, arguments[0].extent, arguments[1].extent
    least = _replacement_size(text.low, old.high, new.low, unchanged=old.high <= new.low)
    most = _replacement_size(text.high, old.low, new.high, unchanged=new.high <= old.low)
    return Cost(text.scale(2 * TRAVERSAL), Range(least, most))


def _replacement_size(text: int, old: int, new: int, *, unchanged: bool) -> int:
    """Return the length of a string after `replace`. An empty `old` matches around every character."""
    if old == 0:
        return min((min(text + 1, LARGEST)) * new + text, LARGEST)
    return text if unchanged else min(math.ceil(float(text) / float(old)) * new, LARGEST)


def _split(target: Target, arguments: Arguments) -> Cost | None:
    if target is None:
        return None
    most = target.extent.high
    if len(arguments) > 1 and arguments[1].number is not None:
        most = arguments[1].number % (LARGEST + 1)
    return Cost(target.extent.scale(2 * TRAVERSAL), Range(0, most))


def _join(target: Target, arguments: Arguments) -> Cost | None:
    if target is None:
        return None
    size = target.extent.times(target.item.extent) if target.item is not None else NOTHING
    if arguments:
        between = Range(max(target.extent.low - 1, 0), max(target.extent.high - 1, 0))
        size = size.plus(arguments[0].extent.times(between))
    return Cost(size.scale(TRAVERSAL), size)


def _search(text: Operand, pattern: Operand) -> Range:
    return text.extent.plus(ONE).scale(TRAVERSAL).times(pattern.extent.scale(PATTERN))


def _find(target: Target, arguments: Arguments) -> Cost | None:
    if target is None or not arguments:
        return None
    return Cost(_search(target, arguments[0]), Range(0, target.extent.high))


def _matches(target: Target, arguments: Arguments) -> Cost | None:
    return Cost(_search(target, arguments[0])) if target is not None and len(arguments) == 1 else None


def _contains(target: Target, arguments: Arguments) -> Cost | None:
    if target is None or len(arguments) != 1:
        return None
    return Cost(target.extent.scale(TRAVERSAL).times(arguments[0].extent.scale(TRAVERSAL)))


def _validate(_target: Target, arguments: Arguments) -> Cost | None:
    return Cost(arguments[0].extent.scale(TRAVERSAL).scale(_FORMAT_PATTERN * PATTERN)) if arguments else None


def _address(target: Target, arguments: Arguments) -> Cost | None:
    """Estimate `ip`, which scans a string argument, but is a constant-cost accessor on a CIDR."""
    return None if target is not None else _scan()(target, arguments)


def _inside(*, mask: bool) -> _Rule:
    """Return the rule for containsIP, or with `mask` for containsCIDR, which also applies a mask."""

    def cost(_target: Target, arguments: Arguments) -> Cost | None:
        if not arguments:
            return None
        steps = _ADDRESS.plus(_ADDRESS).scale(TRAVERSAL)
        if mask:
            steps = steps.plus(_ADDRESS.scale(TRAVERSAL)).plus(ONE)
        if arguments[0].kind == "string":
            steps = steps.plus(arguments[0].extent.scale(TRAVERSAL))
        return Cost(steps)

    return cost


def _sets(factor: float) -> _Rule:
    def cost(_target: Target, arguments: Arguments) -> Cost | None:
        if len(arguments) != 2:
            return None
        return Cost(arguments[0].extent.times(arguments[1].extent).scale(factor).plus(ONE))

    return cost


def _new_list(size: Range, factor: float = 1) -> Cost:
    return Cost(size.scale(factor).plus(ONE).plus(NEW_LIST), size)


def _slice(target: Target, arguments: Arguments) -> Cost | None:
    if target is None or len(arguments) != 2:
        return None
    start = _literal(arguments[0], 0)
    return _new_list(exactly((_literal(arguments[1], target.extent.high) - start) % (LARGEST + 1)))


def _literal(operand: Operand, default: int) -> int:
    return default if operand.number is None else max(operand.number, 0)


def _range(_target: Target, arguments: Arguments) -> Cost | None:
    return _new_list(exactly(_literal(arguments[0], LARGEST))) if arguments else None


def _flatten(target: Target, arguments: Arguments) -> Cost | None:
    if target is None:
        return None
    return _new_list(target.extent, float(_literal(arguments[0], LARGEST) if arguments else 1))


def _reverse(target: Target, _arguments: Arguments) -> Cost | None:
    """Estimate `reverse` on a list. The string overload is newer than Kubernetes' version of the library."""
    return _new_list(target.extent) if target is not None and target.kind not in _SIZED else None


def _pairs(target: Target, arguments: Arguments) -> Cost | None:
    """Estimate `distinct`, which compares every item with every other."""
    listed = arguments[0] if arguments else target
    if listed is None:
        return None
    return _new_list(listed.extent.times(listed.extent), 2.0)


def _sort(target: Target, arguments: Arguments) -> Cost | None:
    listed = arguments[0] if arguments else target
    if listed is None:
        return None
    texts = listed.item is not None and listed.item.kind in _SIZED
    return _new_list(listed.extent.times(listed.extent), 2.0 + TRAVERSAL if texts else 2.0)


def _to_text(_target: Target, arguments: Arguments) -> Cost | None:
    """Estimate string(bytes), in which up to four bytes become one character."""
    if len(arguments) != 1 or arguments[0].kind not in ("bytes", "dyn"):
        return None
    size = arguments[0].extent
    return _or_one(Cost(size.scale(TRAVERSAL), Range(size.low // 4, size.high)), arguments[0].kind)


def _to_bytes(_target: Target, arguments: Arguments) -> Cost | None:
    if len(arguments) != 1 or arguments[0].kind not in ("string", "dyn"):
        return None
    size = arguments[0].extent
    return _or_one(Cost(size.scale(TRAVERSAL), Range(size.low, size.high * 4 % (LARGEST + 1))), arguments[0].kind)


def _quote(_target: Target, arguments: Arguments) -> Cost | None:
    return Cost(arguments[0].extent.scale(TRAVERSAL)) if arguments else None


def _or_one(cost: Cost, kind: str) -> Cost:
    """Widen a cost to include constant-cost overloads if the operand's type is known only at runtime."""
    return Cost(cost.steps.union(ONE), cost.size) if kind == "dyn" else cost


def _in(_target: Target, arguments: Arguments) -> Cost | None:
    if len(arguments) != 2 or arguments[1].kind not in ("list", "dyn"):
        return None
    return _or_one(Cost(arguments[1].extent.scale(1)), arguments[1].kind)


def _add(_target: Target, arguments: Arguments) -> Cost | None:
    """Estimate `+`. Concatenation copies strings and bytes, but has constant cost for lists."""
    kind = _common_kind(arguments)
    if kind not in (*_SIZED, "list", "dyn"):
        return None
    size = arguments[0].extent.plus(arguments[1].extent)
    return Cost(ONE, size) if kind == "list" else _or_one(Cost(size.scale(TRAVERSAL), size), kind)


def _less(_target: Target, arguments: Arguments) -> Cost | None:
    kind = _common_kind(arguments)
    return _or_one(_comparison(arguments), kind) if kind in (*_SIZED, "dyn") else None


def _common_kind(arguments: Arguments) -> str:
    """Return the type of the operands of an operator that requires both to have the same type."""
    return next((each.kind for each in arguments if each.kind != "dyn"), "dyn")


def _comparison(arguments: Arguments) -> Cost:
    """Estimate a comparison, which scans at most the shorter operand."""
    most = min(arguments[0].extent.high, arguments[1].extent.high)
    return Cost(Range(min(most, 1), most).scale(TRAVERSAL))


def _equals(_target: Target, arguments: Arguments) -> Cost:
    left, right = arguments
    if left.kind == right.kind and left.kind in CONSTANT_EQUALITY:
        return Cost(ONE)
    if left.kind == right.kind == "format":
        return Cost(Range(1, _FORMAT_SIZE).scale(TRAVERSAL))
    if left.kind == right.kind == "url":
        longest = 1 if right.size is None else right.size.high
        return Cost(Range(1, longest).scale(TRAVERSAL))
    return _comparison(arguments)


_RULES: Final[dict[str, _Rule]] = {
    **dict.fromkeys(("isSorted", "sum", "max", "min", "indexOf", "lastIndexOf"), _over_list),
    **dict.fromkeys(("url", "lowerAscii", "upperAscii", "substring", "trim"), _scan(sized=True)),
    **dict.fromkeys(("cidr", "isIP", "isCIDR", "quantity", "isQuantity", "semver", "isSemver", "format"), _scan()),
    **dict.fromkeys(("find", "findAll"), _find),
    **dict.fromkeys(("startsWith", "endsWith"), _scan_first),
    **dict.fromkeys(("_<_", "_<=_", "_>_", "_>=_"), _less),
    **dict.fromkeys(("sort", "@sortByAssociatedKeys"), _sort),
    **dict.fromkeys(("sets.contains", "sets.intersects"), _sets(1)),
    "sets.equivalent": _sets(2),
    "replace": _replace,
    "split": _split,
    "join": _join,
    "ip": _address,
    "ip.isCanonical": _scan(2 * TRAVERSAL),
    "containsIP": _inside(mask=False),
    "containsCIDR": _inside(mask=True),
    "validate": _validate,
    "matches": _matches,
    "contains": _contains,
    "string": _to_text,
    "bytes": _to_bytes,
    "strings.quote": _quote,
    "slice": _slice,
    "lists.range": _range,
    "flatten": _flatten,
    "reverse": _reverse,
    "distinct": _pairs,
    "@in": _in,
    "_+_": _add,
    "_==_": _equals,
    "_!=_": lambda _target, arguments: _comparison(arguments),
}
