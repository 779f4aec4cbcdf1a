"""Test the log options on the file of one of Argosy's own processes."""

import contextlib
from datetime import datetime
from pathlib import Path
from types import SimpleNamespace

import pytest

from argosy._base.component_pods import MACHINE_ANNOTATION, PROCESS_ANNOTATION
from argosy._base.files.log_rotation import shift_rotated_logs
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import rfc3339
from argosy._sdk.pod_logs.cursor import GAP, LogCursor
from argosy.control_plane.apiserver.edges.streaming.component_logs import ComponentLogs, LogFile
from tests.support.scene import real_time, scene

OLD, NEW = b"2026-01-01 10:00:00,000 I old\n", b"2026-01-01 10:01:00,250 E new\n  traceback\n"
NEW_S = datetime.fromisoformat("2026-01-01 10:01:00").timestamp()
STAMP = rfc3339(NEW_S).replace("Z", ".250000000Z ").encode()


def open_log(directory: Path, query: str = "", process: str = "dns-1", machine: str = "") -> LogFile:
    (directory / "dns-1.log").write_bytes(OLD + NEW)
    pod = {"metadata": {"name": "p", "annotations": {PROCESS_ANNOTATION: process, MACHINE_ANNOTATION: machine}}}
    logs = ComponentLogs(str(directory), "192.0.2.1", SimpleNamespace(now=lambda: NEW_S + 10))
    return logs.open_log(pod, f"/containerLogs?{query}")


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("", OLD + NEW),
        ("tailLines=0", b""),
        ("tailLines=2", NEW),
        ("tailLines=9", OLD + NEW),
        ("limitBytes=4&follow=true", b"2026"),
        ("sinceSeconds=30", NEW),
        (f"sinceTime={rfc3339(NEW_S)}&timestamps=true", b"".join(STAMP + line for line in NEW.splitlines(True))),
    ],
)
@scene(real_time)
async def test_options_select_the_lines(*, tmp_path: Path, query: str, expected: bytes) -> None:
    with contextlib.closing(open_log(tmp_path, query)) as log:
        assert b"".join([chunk async for chunk in log.body()]) == expected


@scene(real_time)
async def test_follow_continues_in_the_next_file(*, tmp_path: Path) -> None:
    with contextlib.closing(open_log(tmp_path, "follow=true", machine="192.0.2.1")) as log:
        chunks = log.body()
        assert await anext(chunks) == OLD + NEW
        with (tmp_path / "dns-1.log").rename(tmp_path / "dns-1.log.1").open("ab") as rotated:
            rotated.write(b"last\n")
        (tmp_path / "dns-1.log").write_bytes(b"first\n")
        assert [await anext(chunks), await anext(chunks)] == [b"last\n", b"first\n"]


@pytest.mark.parametrize(
    ("process", "machine", "message"),
    [
        ("../dns-1", "", "has no log"),
        ("etcd-1", "", "cannot read the log of the process etcd-1: No such file"),
        ("dns-1", "192.0.2.2", "on the control plane 192.0.2.2; run `argosy logs dns-1` there"),
    ],
)
def test_log_that_is_not_here_is_an_error(tmp_path: Path, process: str, machine: str, message: str) -> None:
    with pytest.raises(ApiError, match=message):
        open_log(tmp_path, process=process, machine=machine)


@scene(real_time)
async def test_a_slow_reader_gets_a_notice_that_the_sdk_takes_for_a_gap(*, tmp_path: Path) -> None:
    path, cursor = tmp_path / "dns-1.log", LogCursor()
    with contextlib.closing(open_log(tmp_path, "follow=true&timestamps=true")) as log:
        chunks = log.body()
        cursor.feed(await anext(chunks))
        for number in range(5):
            shift_rotated_logs(str(path), 3)
            path.rename(f"{path}.1")
            path.write_text(f"{number}\n")
        entries = [entry for _ in range(5) for entry in cursor.feed(await anext(chunks))]
    assert entries[0] is GAP and [each.data.split()[1] for each in entries[1:]] == [b"1", b"2", b"3", b"4"]
