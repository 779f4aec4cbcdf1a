"""Test that a command's descendants end, and that its output is bounded."""

import asyncio
import functools
import os
import subprocess
import sys
from pathlib import Path

import pytest

from argosy._base.processes import read_start_ticks
from argosy._faults.engine.changes.running import Descendants, Ended, run_command, start_command
from argosy.deploy.linux.polling import wait_until

DETACH = 'setsid sh -c \'echo $$ >"$0.new"; mv "$0.new" "$0"; exec sleep 600\' "$0" &'
"""Starts a process in another session, which writes its PID to the file `$0`."""
AWAIT = 'until [ -e "$0" ]; do sleep 0.01; done'


def in_loop(test):
    return functools.wraps(test)(lambda *arguments, **named: asyncio.run(test(*arguments, **named)))


def is_running(file: Path) -> bool:
    return bool(read_start_ticks(int(file.read_text())))


@pytest.mark.parametrize("script", [f"{DETACH} {AWAIT}", f"trap '' TERM; ({DETACH}); {AWAIT}"])
@in_loop
async def test_descendants_end_with_their_command(tmp_path: Path, script: str) -> None:
    assert await run_command(["sh", "-c", script, str(tmp_path / "pid")], os.environ) is None
    assert not is_running(tmp_path / "pid")


@in_loop
async def test_descendants_may_serve_for_a_block(tmp_path: Path) -> None:
    words = ["sh", "-c", f"{DETACH} {AWAIT}", str(tmp_path / "pid")]
    async with start_command(words, os.environ, descendants=Descendants.SERVE) as ended:
        assert ended == Ended(None, is_serving=True) and is_running(tmp_path / "pid")
    assert not is_running(tmp_path / "pid")
    async with start_command(["true"], os.environ, descendants=Descendants.SERVE) as ended:
        assert not ended.is_serving


@pytest.mark.parametrize(("last", "descendants"), [("sleep 600", "end"), (AWAIT, "serve")])
def test_descendants_end_if_the_caller_is_killed(tmp_path: Path, last: str, descendants: str) -> None:
    program = """if True:
        import asyncio, os, sys
        from argosy._faults.engine.changes.running import Descendants, start_command
        async def main():
            async with start_command(sys.argv[2:], os.environ, 1, Descendants(sys.argv[1])):
                await asyncio.Event().wait()
        asyncio.run(main())
    """
    file = tmp_path / "pid"
    with subprocess.Popen(
        [sys.executable, "-c", program, descendants, "sh", "-c", f"{DETACH} {last}", file]
    ) as caller:
        has_started = wait_until(file.exists, 60)
        caller.kill()
    assert has_started and wait_until(lambda: not is_running(file), 60)


@in_loop
async def test_a_cluster_that_a_command_starts_is_not_its_descendant(tmp_path: Path) -> None:
    file = tmp_path / "pid"
    # Only the command line tells a cluster's process.
    start = f'setsid {sys.executable} -c "import signal; signal.pause()" -m argosy.deploy.supervisor & echo $! >"$0"'
    ready = "until grep -qa argosy.deploy /proc/$!/cmdline && ! grep -qa setsid /proc/$!/cmdline; do sleep 0.01; done"
    assert await run_command(["sh", "-c", f"{start}; {ready}", str(file)], os.environ) is None
    assert is_running(file)
    os.kill(int(file.read_text()), 9)


@in_loop
async def test_only_the_end_of_the_output_is_kept() -> None:
    script = "test -p /dev/stdout && head -c 20000000 /dev/zero; printf '\\n\\377 one\\ntwo\\n'; exit 3"
    assert await run_command(["sh", "-c", script], os.environ, 2) == "it exited with code 3: \ufffd one\ntwo"
    assert await run_command(["sh", "-c", "test -p /dev/stdout"], os.environ) is None


@in_loop
async def test_a_command_is_stopped_after_its_timeout() -> None:
    async with start_command(["sleep", "600"], os.environ, timeout_s=0.01) as ended:
        assert ended.failure and ended.failure.has_timed_out


@in_loop
async def test_a_command_gets_exactly_its_environment_and_the_default_signals(tmp_path: Path) -> None:
    script = "yes | head -n 1 >/dev/null; echo $LC_CTYPE$WORD; exit 1"
    environment = {"PATH": os.environ["PATH"], "WORD": "größe"}
    assert await run_command(["sh", "-c", script], environment, 9) == "it exited with code 1: größe"
    assert "could not start" in str(await run_command([str(tmp_path / "missing")], environment))
