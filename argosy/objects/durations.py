"""Format durations and ages as kubectl does, and parse the Go duration strings used in flags and fields."""

from __future__ import annotations

import re
from functools import lru_cache

from argosy.objects.times import parse_rfc3339

UNKNOWN_AGE = "<unknown>"
MAX_DURATION_NS = (1 << 63) - 1
"""Go's largest duration (int64 nanoseconds, about 292 years). A negative duration may be 1 ns longer."""
_UNITS_NS = {
    "ns": 1,
    "us": 10**3,
    "µs": 10**3,
    "μs": 10**3,
    "ms": 10**6,
    "s": 10**9,
    "m": 60 * 10**9,
    "h": 3600 * 10**9,
}
_PART = re.compile(r"(?!\Z)([0-9]*)\.?([0-9]*)([^0-9.]*)")
"""Splits any text, valid or not, into parts of integer digits, fraction digits and unit."""
_MAX_DIGITS = 19
"""More digits than this would overflow in any unit or, in a fraction, be finer than a nanosecond."""


def human_duration(seconds: float) -> str:
    """Format a duration with at most two units, like `duration.HumanDuration` in k8s.io/apimachinery."""
    whole = int(seconds)
    if whole < -1:
        return "<invalid>"
    if whole < 0:
        return "0s"
    if whole < 120:
        return f"{whole}s"
    minutes = whole // 60
    if minutes < 10:
        return _format_two_units(minutes, "m", whole % 60, "s")
    if minutes < 180:
        return f"{minutes}m"
    hours = whole // 3600
    if hours < 8:
        return _format_two_units(hours, "h", minutes % 60, "m")
    if hours < 48:
        return f"{hours}h"
    days = hours // 24
    if hours < 24 * 8:
        return _format_two_units(days, "d", hours % 24, "h")
    if hours < 24 * 365 * 2:
        return f"{days}d"
    if hours < 24 * 365 * 8:
        return _format_two_units(days // 365, "y", days % 365, "d")
    return f"{days // 365}y"


def _format_two_units(large: int, large_unit: str, small: int, small_unit: str) -> str:
    return f"{large}{large_unit}{small}{small_unit}" if small else f"{large}{large_unit}"


def format_age(timestamp: object, now: float) -> str:
    """Format the AGE column for an RFC 3339 timestamp at Unix time `now`; `<unknown>` if missing or invalid."""
    return _age(timestamp, now) if isinstance(timestamp, str) and timestamp else UNKNOWN_AGE


@lru_cache(1024)
def _age(timestamp: str, now: float) -> str:
    """Format the time from an RFC 3339 timestamp until `now` for kubectl's Age column.

    The result is cached, because all rows of a table share `now` and many objects are created in the same second.
    """
    try:
        return human_duration(now - parse_rfc3339(timestamp))
    except ValueError:
        return UNKNOWN_AGE


def parse_go_duration(text: str) -> float:
    """Parse a Go duration (`1h5m`, `300ms`, `-1.5s`, `0`) into seconds.

    Raises ValueError, with Go's message, if it is invalid.
    """
    rest = text[1:] if text[:1] in ("+", "-") else text
    if rest == "0":
        return 0.0
    invalid = ValueError(f'time: invalid duration "{text}"')
    parts = _PART.findall(rest)
    total_ns = 0
    for whole, fraction, unit in parts:
        if not whole and not fraction:
            raise invalid
        if unit not in _UNITS_NS:
            problem = f'unknown unit "{unit}"' if unit else "missing unit"
            raise ValueError(f'time: {problem} in duration "{text}"')
        digits, decimals = whole.lstrip("0"), fraction[:_MAX_DIGITS]
        if len(digits) > _MAX_DIGITS:
            raise invalid
        total_ns += int(digits or 0) * _UNITS_NS[unit]
        total_ns += int(decimals or 0) * _UNITS_NS[unit] // 10 ** len(decimals)
    negative = text.startswith("-")
    if not parts or total_ns > MAX_DURATION_NS + negative:
        raise invalid
    return (-total_ns if negative else total_ns) / 10**9
