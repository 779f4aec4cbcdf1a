"""Test the stall monitor on uvloop. The callbacks use a fixed CPU time, however busy the machine is."""

from __future__ import annotations

import asyncio
import gc
import inspect
import re
import signal
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass

import pytest
import uvloop

from argosy.daemon import event_loop, stalls
from argosy.daemon.exposition import render_body, resource_usage_metrics
from argosy.tasks import background

THRESHOLD_S = 0.05


def use_cpu(seconds: float) -> None:
    end_s = time.thread_time() + seconds
    while time.thread_time() < end_s:
        sum(range(1000))


@dataclass
class Watched:
    caplog: pytest.LogCaptureFixture
    counts: stalls.StallCounts

    def run(self, work: Callable[[], Awaitable[object]]) -> None:
        base = inspect.currentframe()

        async def main() -> None:
            with stalls.StallMonitor(asyncio.get_running_loop(), base, THRESHOLD_S, self.counts).watching():
                await background.spawn(background.run_with_restarts(work, "job"), "the job")

        gc.disable()
        try:
            with self.caplog.at_level("INFO", "stalls"):
                uvloop.run(main())
        finally:
            gc.enable()

    def lines(self, start: str = "a callback held") -> list[str]:
        return [line for line in self.caplog.messages if line.startswith(start)]


@pytest.fixture
def watched(caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch) -> Watched:
    """Keep the monitor away from SIGALRM, which enforces the tests' time limits."""
    handle, set_timer = signal.signal, signal.setitimer
    monkeypatch.setattr(signal, "signal", lambda number, call: number == signal.SIGALRM or handle(number, call))
    monkeypatch.setattr(signal, "setitimer", lambda kind, *at: kind == signal.ITIMER_REAL or set_timer(kind, *at))
    return Watched(caplog, stalls.StallCounts())


def value_of(key: str, line: str) -> int:
    return int(re.search(rf" {key}=(\d+)", line)[1])


async def list_pods() -> None:
    stalls.activity.set(("list", "pods", ""))
    use_cpu(3 * THRESHOLD_S)


def test_a_long_step_of_a_task_is_logged_and_counted_with_its_names(watched: Watched) -> None:
    watched.run(list_pods)
    (line,) = watched.lines()
    assert "callback=list_pods " in line
    assert line.endswith('task="the job" request="list pods" mostly_in=list_pods>use_cpu')
    assert 100 <= value_of("cpu_ms", line) <= 200
    assert +watched.counts.stalls == {"list_pods": 1}


def test_a_protocol_callback_is_named_although_no_task_runs_it(watched: Watched) -> None:
    class Slow(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, address: object) -> None:
            use_cpu(2 * THRESHOLD_S)
            received.set()

    async def work() -> None:
        transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Slow, ("127.0.0.1", 0))
        transport.sendto(b"x", transport.get_extra_info("sockname"))
        await received.wait()
        transport.close()

    received = asyncio.Event()
    watched.run(work)
    assert list(+watched.counts.stalls) == [Slow.datagram_received.__qualname__]


def test_short_callbacks_do_not_add_up_to_a_stall(watched: Watched) -> None:
    async def work() -> None:
        for _ in range(20):
            asyncio.get_running_loop().call_soon(use_cpu, THRESHOLD_S / 5)
        for _ in range(20):
            use_cpu(THRESHOLD_S / 5)
            await asyncio.sleep(0)
        await asyncio.to_thread(use_cpu, 2 * THRESHOLD_S)

    watched.run(work)
    assert watched.lines() == []


def test_callbacks_that_the_timer_missed_are_not_charged_to_the_next_one(watched: Watched) -> None:
    async def work() -> None:
        signal.setitimer(signal.ITIMER_PROF, 0)
        for _ in range(10):
            use_cpu(THRESHOLD_S / 5)
            await asyncio.sleep(0)
        signal.setitimer(signal.ITIMER_PROF, 0.001, stalls.TIMER_RELOAD_S)
        use_cpu(THRESHOLD_S / 3)

    watched.run(work)
    assert watched.lines() == []


def test_one_long_call_into_c_is_a_stall(watched: Watched) -> None:
    async def work() -> None:
        count, used_s = 100_000, 0.0
        while used_s < 2 * THRESHOLD_S:
            await asyncio.sleep(0)
            count, begun_s = 4 * count, time.thread_time()
            sum(range(count))
            used_s = time.thread_time() - begun_s

    watched.run(work)
    assert watched.counts.stalls[work.__qualname__] >= 1


def test_garbage_collection_is_not_blamed_on_the_callback_that_it_interrupts(watched: Watched) -> None:
    class SlowToFree:
        def __del__(self) -> None:
            use_cpu(2 * THRESHOLD_S)

    async def work() -> None:
        cycle = SlowToFree()
        cycle.itself = cycle
        del cycle
        gc.collect(0)

    watched.run(work)
    assert +watched.counts.stalls == {stalls.GC_NAME: 1}
    assert value_of("gc_ms", watched.lines()[0]) >= 1000 * THRESHOLD_S


def test_a_loop_that_stands_still_is_a_wait_and_no_stall(watched: Watched, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(stalls, "HEARTBEAT_S", 0.01)
    monkeypatch.setattr(stalls, "MIN_WAIT_S", 0.1)

    async def work() -> None:
        time.sleep(0.2)
        while not watched.counts.waits:
            await asyncio.sleep(0.01)

    watched.run(work)
    assert watched.lines() == []
    assert value_of("wait_ms", watched.lines("the event loop waited")[0]) >= 100


def test_names_and_lines_are_bounded_and_the_longest_stall_is_still_logged(
    watched: Watched, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, value in (("MAX_NAMES", 1), ("MAX_LOG_BURST", 1), ("HEARTBEAT_S", 0.01)):
        monkeypatch.setattr(stalls, name, value)

    async def work() -> None:
        for factor in (2, 2, 5, 2):
            asyncio.get_running_loop().call_soon(use_cpu, factor * THRESHOLD_S)
        while len(watched.lines()) < 2:
            await asyncio.sleep(0.01)

    watched.run(work)
    assert watched.counts.stalls == {"other": 4}
    _, longest = watched.lines()
    assert value_of("cpu_ms", longest) > 200
    assert value_of("shorter_omitted", longest) == 2


def test_a_server_exports_its_stalls_and_leaves_no_timer_behind(watched: Watched) -> None:
    callbacks = list(gc.callbacks)
    event_loop.run(list_pods())
    assert b'argosy_event_loop_stalls_total{callback="list_pods"} ' in render_body(resource_usage_metrics())
    assert (signal.getitimer(signal.ITIMER_PROF), gc.callbacks) == ((0, 0), callbacks)


@pytest.mark.parametrize(("text", "seconds"), [("", 0.1), (" 30\n", 0.03), ("0", 0.1), ("fast", 0.1)])
def test_the_threshold_comes_from_the_environment(text: str, seconds: float) -> None:
    assert event_loop.stall_threshold_s({"ARGOSY_STALL_MS": text}) == seconds
