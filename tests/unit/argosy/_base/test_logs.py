"""Test that log files rotate, survive a full disk, and record errors that end a thread or the process."""

import subprocess
import sys
from pathlib import Path

from argosy._base import logs
from tests.unit.small_disk import small_disk


def run(path: Path, code: str) -> str:
    """Run code in a process that logs to `path`, and return its stderr."""
    start = "import os, sys, threading; from argosy._base import logs\n"
    start += "logs.setup(file=sys.argv[1]); log = logs.get('t')\n"
    return subprocess.run(
        [sys.executable, "-c", start + code, path], capture_output=True, text=True, check=False
    ).stderr


def test_a_log_rotates_and_keeps_three_older_files(tmp_path: Path) -> None:
    assert (
        run(tmp_path / "x.log", "logs.log_file.MAX_FILE_BYTES = 50\nfor n in range(6): log.info('line', n=n)") == ""
    )
    assert [path.read_text()[-4:] for path in sorted(tmp_path.iterdir())] == ["n=5\n", "n=4\n", "n=3\n", "n=2\n"]


def test_logging_starts_on_a_full_disk_and_resumes_once_there_is_space(tmp_path: Path) -> None:
    with small_disk(tmp_path, inodes=2) as disk:
        (disk / "ballast").touch()
        code = f"log.info('a'); log.info('b'); os.unlink('{disk}/ballast'); log.info('c')"
        assert run(disk / "x.log", code) == ""
        notice, line = (disk / "x.log").read_text().strip().splitlines()
        assert notice.endswith("could not be written count=2")
        assert line.endswith("t: c")


def test_the_failure_of_a_thread_or_of_the_process_is_in_the_log(tmp_path: Path) -> None:
    run(tmp_path / "x.log", "t = threading.Thread(target=[].pop, name='w'); t.start(); t.join(); raise EOFError")
    text = (tmp_path / "x.log").read_text()
    assert 'a thread failed thread=w error="pop from empty list"' in text
    assert "the process failed error=EOFError" in text


def test_an_exception_without_a_message_is_logged_by_its_kind(caplog) -> None:
    logs.get("t").warning("failed", first=TimeoutError(), second=ConnectionResetError(), text="")
    assert caplog.messages == ['failed first="timed out" second=ConnectionResetError text=""']
