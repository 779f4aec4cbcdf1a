"""Support comparisons between numeric types (`self.ratio < 1`), which upstream has accepted since 1.28.

The library can evaluate them, but its compiler has no such overloads and does not allow adding any to a standard
function. An expression that needs them is therefore compiled in an environment that redeclares all comparisons, and
then evaluated in the standard environment. Upstream: cel-go `CrossTypeNumericComparisons`.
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


def is_mixed_comparison_error(error_message: str) -> bool:
    """Return whether a compile error is about a comparison between different numeric types."""
    return _MISSING.search(error_message) is not None


def comparison_config_yaml() -> str:
    """Return library configuration (YAML) that redeclares the standard comparisons and adds the mixed ones."""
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
