"""A test that exceeds its timeout stops and fails, whatever code is running at that moment."""

from tests.root import ROOT

pytest_plugins = ["pytester"]

SAMPLE = """
import asyncio, contextlib, signal
import pytest, uvloop
from argosy._faults.simulation.core import virtual

def expire():
    signal.raise_signal(signal.SIGALRM)

async def expire_in_task():
    expire()

STARTERS = {
    "callback": lambda: asyncio.get_running_loop().call_soon(expire),
    "task": lambda: asyncio.create_task(expire_in_task()),
    "gather": lambda: asyncio.gather(expire_in_task(), return_exceptions=True),
}
finished = []

@pytest.mark.parametrize("start", STARTERS)
@pytest.mark.parametrize("run", [virtual.run, asyncio.run, uvloop.run])
def test_event_loop(run, start):
    async def main():
        STARTERS[start]()
        await asyncio.sleep(1)
        finished.append(start)
    run(main())

def test_caught():
    with contextlib.suppress(BaseException):
        expire()

@pytest.mark.timeout(0.5, func_only=True)
def test_caught_and_still_hanging():
    with contextlib.suppress(BaseException):
        signal.pause()
    assert signal.getitimer(signal.ITIMER_REAL)[0], "nothing would end the next call"
    signal.pause()

def test_session_continues_and_no_loop_did():
    assert not finished
"""


def test_timeouts_cannot_be_lost(pytester):
    pytester.makepyfile(SAMPLE)
    plugins = ["--disable-plugin-autoload", "-p", "pytest_timeout", "-p", "tests.runner.timeouts"]
    result = pytester.runpytest_subprocess(*plugins, "-o", f"pythonpath='{ROOT}'", "--timeout=100", "-vv", "--tb=no")
    result.assert_outcomes(failed=11, passed=1)
    assert all("Timeout" in line for line in result.outlines if line.startswith("FAILED"))
