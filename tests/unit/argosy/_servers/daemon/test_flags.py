"""Tests the parsing of the processes' flags."""

import pytest

from argosy._servers.daemon.flags import parse_partial
from argosy.control_plane.controllers.config import Config


@pytest.mark.parametrize(("text", "seconds"), [("40", 40), ("1m30s", 90), ("2 min", 120), ("-1", -1)])
def test_a_flag_in_seconds_takes_a_duration(text: str, seconds: float) -> None:
    assert parse_partial(Config, [f"--node-monitor-grace-period={text}"])["node_monitor_grace_period"] == seconds


def test_a_fraction_takes_no_duration() -> None:
    with pytest.raises(ValueError, match="invalid float value"):
        parse_partial(Config, ["--unhealthy-zone-threshold=1s"])
