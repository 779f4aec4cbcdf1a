"""Test that durations are parsed as in Go and formatted as in kubectl."""

import re

import pytest

from argosy._kube.objects import durations
from argosy._kube.objects.durations import format_go_duration, parse_duration


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (-5, "<invalid>"), (-0.5, "0s"), (0, "0s"), (119, "119s"), (120, "2m"), (150, "2m30s"), (599, "9m59s"),
        (600, "10m"), (3 * 3600 - 1, "179m"), (3 * 3600, "3h"), (3 * 3600 + 60, "3h1m"), (8 * 3600 + 60, "8h"),
        (47 * 3600, "47h"), (48 * 3600, "2d"), (49 * 3600, "2d1h"), (8 * 86400, "8d"), (729 * 86400, "729d"),
        (730 * 86400, "2y"), (731 * 86400, "2y1d"), (8 * 365 * 86400, "8y"),
    ],
)  # fmt: skip
def test_human_durations(seconds: float, text: str) -> None:
    assert durations.human_duration(seconds) == text


def test_ages() -> None:
    assert durations.format_age("2026-01-01T00:00:00Z", 1767225600 + 90) == "90s"
    assert durations.format_age(None, 0) == durations.format_age("soon", 0) == "<unknown>"


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("0", 0), ("-0", 0), ("+0", 0), ("1h5m", 3900), ("1.5s", 1.5), ("300ms", 0.3), ("-2m", -120), ("+2m", 120),
        (".5s", 0.5), ("1.s", 1), ("1us", 1e-6), ("0.9ns", 0), ("2562047h47m16.854775807s", 9223372036.854775807),
        ("-2562047h47m16.854775808s", -9223372036.854775808), ("0" * 5000 + "1s", 1), ("1." + "0" * 5000 + "s", 1),
    ],
)  # fmt: skip
def test_go_durations(text: str, seconds: float) -> None:
    assert durations.parse_go_duration(text) == pytest.approx(seconds)


@pytest.mark.parametrize(
    "text",
    [
        "", "+", "s", "--1s", "+-1s", "-", "--0", "+-0", ".", ".s", "١s", "9999999h", "9" * 5000 + "s",
        "2562047h47m16.854775808s", "-2562047h47m16.854775809s", "9223372036854775808ns",
    ],
)  # fmt: skip
def test_bad_go_durations(text: str) -> None:
    with pytest.raises(ValueError, match=f'^time: invalid duration "{re.escape(text)}"$'):
        durations.parse_go_duration(text)


def test_a_go_duration_says_what_is_wrong_with_its_unit() -> None:
    with pytest.raises(ValueError, match=r'^time: missing unit in duration "1"$'):
        durations.parse_go_duration("1")
    for text, unit in (("1x", "x"), ("1s ", "s "), ("1h5min", "min"), ("1d", "d"), ("1h-5m", "h-")):
        with pytest.raises(ValueError, match=f'^time: unknown unit "{unit}" in duration "{text}"$'):
            durations.parse_go_duration(text)


def test_own_flags_take_gos_syntax_and_units_in_words() -> None:
    seconds = {
        "0": 0,
        "+1.h": 3600,
        "1s500µs": 1.0005,
        "7ns": 7e-9,
        " 5 Min ": 300,
        "2d 1 hour": 176_400,
        ".1d": 8640,
        "9223372036.854775807 s": durations.MAX_DURATION_NS / 10**9,
    }
    assert {text: parse_duration(text) for text in seconds} == seconds
    assert parse_duration("-1m30s", signed=True) == -90
    for text in ("", "5", "-1s", "1.2.3s", "1 week", "1h 5", "9" * 400 + "d"):
        with pytest.raises(ValueError, match="is not a duration"):
            parse_duration(text)


@pytest.mark.parametrize("text", ["0s", "1ns", "1.5µs", "35ms", "59.999999999s", "5m0s", "1h0m0.001s", "-2h2m5.5s"])
def test_durations_are_formatted_as_go_does(text: str) -> None:
    assert format_go_duration(parse_duration(text, signed=True)) == text
