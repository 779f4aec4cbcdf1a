"""Tests that timestamps are parsed, formatted and rejected as in Go."""

import pytest

from argosy.control_plane.apiserver.types.schema import go_times


@pytest.mark.parametrize(
    ("text", "kept"),
    [
        ("2026-01-01T00:00:00Z", "2026-01-01T00:00:00Z"),
        ("2026-01-01T00:00:00.123456789Z", "2026-01-01T00:00:00Z"),
        ("2026-01-01T00:00:00,5+02:00", "2025-12-31T22:00:00Z"),
        ("2026-01-01T5:00:00-00:30", "2026-01-01T05:30:00Z"),
        ("0001-01-01T00:00:00Z", None),
    ],
)
def test_a_time_is_kept_to_the_second_in_utc(text: str, kept: str | None) -> None:
    assert go_times.normalize_time(text) == kept


@pytest.mark.parametrize(
    ("text", "kept"),
    [
        ("2026-01-01T00:00:00.123456Z", "2026-01-01T00:00:00.123456Z"),
        ("2026-01-01T00:00:00.000000+02:00", "2025-12-31T22:00:00.000000Z"),
        ("2026-01-01T00:00:00,000001Z", "2026-01-01T00:00:00.000001Z"),
        ("0001-01-01T00:00:00.000000Z", None),
    ],
)
def test_a_micro_time_is_kept_to_the_microsecond_in_utc(text: str, kept: str | None) -> None:
    assert go_times.normalize_micro_time(text) == kept


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("", ' as "{}": cannot parse "" as "2006"'),
        ("2026-01-01T00:00:00Z", ' as "{}": cannot parse "Z" as ".000000"'),
        ("2026-01-01T00:00:00.123Z", ' as "{}": cannot parse ".123Z" as ".000000"'),
        ("2026-01-01T00:00:00.123456789Z", ' as "{}": cannot parse "789Z" as "Z07:00"'),
        ("2026-01-01T00:00:00.123456", ' as "{}": cannot parse "" as "Z07:00"'),
        ("2026-01-01 00:00:00.123456Z", ' as "{}": cannot parse " 00:00:00.123456Z" as "T"'),
        ("2026-01-01T00:00:00.123456Zulu", ': extra text: "ulu"'),
        ("2026-13-01T00:00:00.123456Z", ": month out of range"),
        ("2026-02-29T00:00:00.123456Z", ": day out of range"),
        ("2026-01-01T24:00:00.123456Z", ": hour out of range"),
        ("2026-01-01T00:00:00.123456+25:00", ": time zone offset hour out of range"),
    ],
)
def test_invalid_micro_times_get_go_error_messages(text: str, message: str) -> None:
    with pytest.raises(ValueError) as caught:
        go_times.normalize_micro_time(text)
    assert str(caught.value) == f'parsing time "{text}"' + message.format("2006-01-02T15:04:05.000000Z07:00")
