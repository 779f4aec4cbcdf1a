"""Test that API timestamps sort chronologically as text and round-trip unchanged."""

from datetime import UTC, datetime

import pytest

from argosy._kube.objects import times


def test_rfc3339_formatting_and_parsing() -> None:
    assert times.rfc3339(1767323045.9) == "2026-01-02T03:04:05Z"
    assert times.rfc3339_micro(1767323045.25) == "2026-01-02T03:04:05.250000Z"
    assert times.rfc3339_micro(1767323045.9999999) == "2026-01-02T03:04:06.000000Z"
    assert times.parse_rfc3339("2026-01-02T03:04:05.250000Z") == 1767323045.25
    assert times.parse_rfc3339("2026-01-02T04:04:05+01:00") == 1767323045
    assert times.parse_rfc3339("2026-01-02T03:04:05.123456789Z") == pytest.approx(1767323045.123456)


def test_years_have_four_digits() -> None:
    moment = datetime(1, 2, 3, 4, 5, 6, 7, tzinfo=UTC)
    assert times.format_datetime(moment) == "0001-02-03T04:05:06Z"
    assert times.format_datetime(moment, micro=True) == "0001-02-03T04:05:06.000007Z"


def test_go_time_format() -> None:
    assert times.format_go_time(1767323045.25) == "2026-01-02 03:04:05.250000000 +0000 UTC"


@pytest.mark.parametrize(
    "text",
    [
        "", "soon", "2026-01-02", "2026-01-02T03:04:05", "2026-01-02 03:04:05Z", "20260102T030405Z",
        "2026-01-02T03:04Z", "2026-W01-5T03:04:05Z", "2026-01-02T03:04:05+0100", "2026-02-30T00:00:00Z",
        "2026-01-02T03:04:05Z\n", "٢026-01-02T03:04:05Z",
    ],
)  # fmt: skip
def test_invalid_timestamp_is_rejected(text: str) -> None:
    """Go rejects these too. A timestamp without a zone would be read as local time."""
    with pytest.raises(ValueError):
        times.parse_rfc3339(text)
