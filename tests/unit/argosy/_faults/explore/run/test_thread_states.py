"""A program is busy while any of its threads can run, including one that it has only just started."""

import os
import subprocess
import sys
import time

import pytest

from argosy._faults.explore.run import thread_states
from argosy._faults.explore.run.thread_states import ThreadStates

SPINS_ON_REQUEST = """
import sys, threading

def spin():
    while spinning:
        pass

for _ in range(3):
    threading.Thread(target=threading.Event().wait, daemon=True).start()
for line in sys.stdin:
    spinning = line == "start\\n"
    if spinning:
        (thread := threading.Thread(target=spin, daemon=True)).start()
    else:
        thread.join()
    print(flush=True)
"""


def becomes(states, pid, *, is_runnable):
    deadline_s = time.monotonic() + 60
    while states.has_runnable([pid]) != is_runnable and time.monotonic() < deadline_s:
        os.sched_yield()
    return time.monotonic() < deadline_s


def count_open_files():
    return len(os.listdir("/proc/self/fd"))


@pytest.mark.parametrize("max_open_files", [2, 128])
def test_threads_are_followed_as_they_start_and_exit(monkeypatch, max_open_files):
    monkeypatch.setattr(thread_states, "MAX_OPEN_FILES", max_open_files)
    states = ThreadStates()
    command = [sys.executable, "-c", SPINS_ON_REQUEST]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as process:
        for request in (b"start\n", b"stop\n") * 2:
            process.stdin.write(request)
            process.stdout.readline()
            assert becomes(states, process.pid, is_runnable=request == b"start\n")
        before = count_open_files()
        states.close()
        assert 0 < before - count_open_files() <= max_open_files
    assert not states.has_runnable([process.pid])
