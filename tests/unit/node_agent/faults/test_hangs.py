"""A worker hangs only if it has not run while the injector was watching it."""

import os
import signal
import subprocess
from types import SimpleNamespace

from argosy.node_agent.faults.hangs import HangDetector


def test_only_watched_time_without_any_progress_counts():
    clock = SimpleNamespace(seconds=0, monotonic=lambda: clock.seconds, now=lambda: 1000 + clock.seconds)
    detector = HangDetector(clock)

    def check_after(*gaps_s):
        found = []
        for gap_s in gaps_s:
            clock.seconds += gap_s
            found.append(detector.check(worker.pid))
        return found

    def stop():
        worker.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, worker.pid, os.WSTOPPED)
        with open(f"/proc/{worker.pid}/syscall", "rb") as file:  # Reading it waits until the process is off the CPU.
            file.read()

    with subprocess.Popen(["cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as worker:
        try:
            stop()
            assert not any(check_after(0, 3600, 1, 1)), "the whole node was paused"
            worker.send_signal(signal.SIGCONT)
            worker.stdin.write(b"x")
            worker.stdout.read(1)
            stop()
            assert check_after(1, *[2] * 5) == [0, 0, 0, 0, 0, 4603]
        finally:
            worker.kill()
    assert not any(check_after(*[2] * 10)), "a dead worker does not hang"
