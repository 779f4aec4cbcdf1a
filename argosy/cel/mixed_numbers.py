"""Comparisons of numbers of different types (`self.ratio < 1`), which upstream's compiler takes since 1.28.

The library can evaluate them, but its compiler knows no such overloads, nor lets a standard function have more. So an
expression that lacks them is compiled where all comparisons are declared anew, and evaluated where they are the
library's own. Upstream: cel-go `CrossTypeNumericComparisons`.
"""

from __future__ import annotations

import re
from itertools import product
from typing import Final

_OPERATORS: Final = {"_<_": "less", "_<=_": "less_equals", "_>_": "greater", "_>=_": "greater_equals"}
_NUMBERS: Final = {"int": "int64", "uint": "uint64", "double": "double"}
_OTHERS: Final = ("bool", "string", "bytes", "timestamp", "duration")
_MISSING: Final = re.compile(
    r"no matching overload for '_[<>]=?_' applied to '\((?:int|uint|double), (?:int|uint|double)\)'"
)


def is_missing(fault: str) -> bool:
    """Whether the compiler's message is about such a comparison."""
    return _MISSING.search(fault) is not None


def declarations() -> str:
    """For the library's configuration in YAML: the standard comparisons once more, and those of mixed numbers."""
    lines = ["stdlib:", "  exclude_functions:", *(f"  - name: '{operator}'" for operator in _OPERATORS), "functions:"]
    for operator, name in _OPERATORS.items():
        lines += [f"- name: '{operator}'", "  overloads:"]
        pairs = [(f"{name}_{type_}", type_, type_) for type_ in _OTHERS]
        for left, right in product(_NUMBERS, repeat=2):
            ending = _NUMBERS[left] if left == right else f"{_NUMBERS[left]}_{_NUMBERS[right]}"
            pairs.append((f"{name}_{ending}", left, right))
        for overload, left, right in pairs:
            lines.append(f"  - id: {overload}")
            lines.append(f"    args: [{{type_name: {left}}}, {{type_name: {right}}}]")
            lines.append("    return: {type_name: bool}")
    return "\n".join(lines)
