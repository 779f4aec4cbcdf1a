"""Test the measuring of what processes use."""

import resource
import subprocess
import sys

from argosy.node_agent.observation.usage import measure_processes

PROGRAM = """
import mmap, os, sys, threading
print(flush=True), input()
files = [os.open(os.devnull, os.O_RDONLY) for _ in range(7)]
memory = mmap.mmap(-1, 1 << 30, mmap.MAP_PRIVATE)
threading.Thread(target=threading.Event().wait, daemon=True).start()
print(flush=True), sys.stdin.read()
"""


def test_files_threads_and_untouched_memory_are_counted() -> None:
    with subprocess.Popen([sys.executable, "-c", PROGRAM], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as child:
        child.stdout.readline()
        before = measure_processes("run", 0, [child.pid])
        child.stdin.write(b"\n")
        child.stdin.flush()
        child.stdout.readline()
        after = measure_processes("run", 0, [child.pid, 1 << 23])  # No process has so high a PID.
    assert (after.descriptors - before.descriptors, after.threads - before.threads) == (7, 1)
    assert after.mapped_bytes - before.mapped_bytes >= 1 << 30
    assert after.descriptor_limit == resource.getrlimit(resource.RLIMIT_NOFILE)[0]
