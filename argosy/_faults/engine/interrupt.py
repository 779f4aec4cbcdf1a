"""Turns Ctrl-C into a request to stop, so that no fault is left half injected."""

import asyncio
import contextlib
import signal
import threading
from collections.abc import Callable, Iterator
from typing import Final

POLL_S: Final = 0.25


class Interrupted(Exception):
    """The run was asked to stop."""


class Interrupt:
    """Records Ctrl-C. Unlike `threading.Event`, it has no lock that a signal handler could find taken."""

    def __init__(self, *others: Callable[[], bool]) -> None:
        """It also counts as set while one of the `others` returns true."""
        self._is_set, self._others = False, others

    def set(self) -> None:
        """Ask the test to stop."""
        self._is_set = True

    def is_set(self) -> bool:
        """Return whether the test is to stop."""
        return self._is_set or any(each() for each in self._others)

    def wait(self, seconds: float) -> bool:
        """Sleep for a short time unless the test is to stop, and return whether it is."""
        if not self.is_set():
            threading.Event().wait(seconds)
        return self.is_set()


async def poll(
    is_done: Callable[[], object],
    timeout_s: float,
    is_stopped: Callable[[], bool],
    on_wait: Callable[[], object] = bool,
) -> bool:
    """Wait for a condition, and return False after the timeout. Raises Interrupted."""
    now_s = asyncio.get_running_loop().time
    deadline_s = now_s() + timeout_s
    while not is_stopped():
        if is_done():
            return True
        if now_s() >= deadline_s:
            return False
        on_wait()
        await asyncio.sleep(min(POLL_S, max(0.001, deadline_s - now_s())))
    raise Interrupted


@contextlib.contextmanager
def stop_on_signals(stop: Interrupt, times: int = 1) -> Iterator[None]:
    """Make Ctrl-C or SIGTERM set `stop`, so that no fault is left half injected. After `times`, they act as usual."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    usual = {number: signal.getsignal(number) for number in (signal.SIGINT, signal.SIGTERM)}
    if signal.getsignal(signal.SIGHUP) is signal.SIG_DFL:  # The terminal was closed, and `nohup` is not in use.
        usual[signal.SIGHUP] = signal.SIG_DFL

    def restore() -> None:
        for number, handler in usual.items():
            signal.signal(number, handler)

    def interrupt(*_: object) -> None:
        nonlocal times
        if not (times := times - 1):
            restore()
        stop.set()

    for number in usual:
        signal.signal(number, interrupt)
    try:
        yield
    finally:
        restore()
