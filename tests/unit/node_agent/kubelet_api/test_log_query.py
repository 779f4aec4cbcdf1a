"""Tests for node log queries."""

from datetime import datetime
from pathlib import Path
from urllib.parse import parse_qs

import pytest

from argosy.node_agent.kubelet_api import service_logs
from argosy.node_agent.kubelet_api.container_lookup import LookupFailure
from argosy.node_agent.kubelet_api.log_query import parse_query

NOON_S = datetime.fromisoformat("2026-01-01T12:00:00Z").timestamp()
FILES = {
    "argosy/agent.log.1": f"{datetime.fromtimestamp(NOON_S)},100 I rotated\n",
    "argosy/agent.log": f"{datetime.fromtimestamp(NOON_S + 2)},100 E Failed\n  traceback",
    "argosy/containerd.log": 'time="2026-01-01T13:00:01.123456789+01:00" runtime\n',
    "app/app.log": "nested\n",
    "../outside": "secret\n",
}


@pytest.mark.parametrize(
    ("query", "line_ends"),
    [
        ("kubelet&query=containerd", ["rotated", "runtime", "Failed", "traceback"]),
        ("kubelet&sinceTime=2026-01-01T12:00:01Z", ["Failed", "traceback"]),
        ("kubelet&untilTime=2026-01-01T12:00:01Z", ["rotated"]),
        ("kubelet&boot=0", ["Failed", "traceback"]),
        ("kubelet&pattern=(rotat|fail)ed$&tailLines=1", ["Failed"]),
        ("kubelet&pattern=Rotated", ["-- No entries --"]),
        ("kubelet&tailLines=0", ["-- No entries --"]),
        ("app", ["nested"]),
        ("app&tailLines=1", ["log files for [app]", "without specifying options"]),
        ("link", ["log not found for link"]),
        ("..", ["log not found for .."]),
    ],
)
def test_a_query_selects_lines(query: str, line_ends: list[str], tmp_path: Path, monkeypatch) -> None:
    root = tmp_path / "log"
    for name, text in FILES.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "link").symlink_to("../outside")
    monkeypatch.setattr(service_logs, "node_boot_time", lambda: NOON_S + 1)
    body = b"".join(service_logs.read_services(parse_query(parse_qs(f"query={query}")), str(root)))
    for line, end in zip(body.decode().strip().splitlines(), line_ends, strict=True):
        assert line.endswith(end)


@pytest.mark.parametrize(
    ("query", "code", "message"),
    [
        ("query=+", 400, "query cannot be empty"),
        ("query=a&sinceTime=today", 400, 'sinceTime: Invalid value: "today": invalid time format'),
        ("tailLines=1", 406, "cannot be empty with options"),
        ("query=a*", 406, "unsupported characters"),
        ("query=a&" * 5, 406, "at most 4"),
        ("query=a&query=/b", 406, "a file and service"),
        ("query=/a&query=/b", 406, "more than one file"),
        ("query=/a&boot=0", 406, "file with options"),
        ("query=a&boot=-1", 406, "earlier boots"),
        ("query=a&tailLines=-1", 406, "between 0 and 100000"),
        ("query=a&pattern=(", 406, "missing closing )"),
        ("query=a&sinceTime=2026-01-02T00:00:00Z&untilTime=2026-01-01T00:00:00Z", 406, "must be after"),
    ],
)
def test_an_invalid_query_is_rejected(query: str, code: int, message: str) -> None:
    with pytest.raises(LookupFailure) as caught:
        parse_query(parse_qs(query))
    assert caught.value.code == code
    assert message in caught.value.message
