"""Time counts against an operator only to the extent that the machine lets it run."""

import asyncio
import sys
from collections import Counter
from types import SimpleNamespace

import pytest

from argosy._faults.explore.run import activity
from argosy._faults.explore.run.activity import Activity
from argosy._faults.explore.run.programs import Program
from argosy._faults.simulation.core import virtual


def count_ten_seconds(monkeypatch, *, is_busy, cpu_share):
    async def measure():
        now = asyncio.get_running_loop().time
        monkeypatch.setattr(activity, "RealClock", SimpleNamespace(monotonic=now))
        tracer = SimpleNamespace(in_flight=Counter(), requests=0, writes=0, is_connected=True)
        operator = SimpleNamespace(is_busy=lambda: is_busy, read_cpu_s=lambda: cpu_share * now())
        timers = Activity(tracer, SimpleNamespace(version=0, refresh=set), [operator])
        while now() < 10:
            await timers.tick()
        return timers.unchanged_s

    return virtual.run(measure())


@pytest.mark.parametrize(
    ("is_busy", "cpu_share", "expected_s"),
    [(False, 0.0, 10.0), (True, 1.0, 2.0), (True, 0.05, 0.5), (True, 0.0, 0.2)],
    ids=["idle", "computing", "starved", "stuck"],
)
def test_an_operator_that_waits_for_a_cpu_gets_more_time(monkeypatch, is_busy, cpu_share, expected_s):
    counted_s = count_ten_seconds(monkeypatch, is_busy=is_busy, cpu_share=cpu_share)
    assert counted_s == pytest.approx(expected_s, rel=0.03)


def test_a_programs_cpu_time_includes_its_children():
    burn = "import time\nwhile time.process_time() < 0.1: pass\nprint('done', flush=True)\ntime.sleep(600)"
    program = Program("operator", ["/bin/sh", "-c", '"$@" & wait', "sh", sys.executable, "-c", burn], {})

    async def measure():
        program.start()
        try:
            while not program.lines:
                await asyncio.sleep(0.01)
            program.is_busy()
            return program.read_cpu_s()
        finally:
            program.kill()

    assert 0.07 < asyncio.run(measure()) < 1
