import platform
import subprocess
import sys

import pytest

HOLES = 2000
PROGRAM = f"""
import os, resource
from argosy.deploy.supervisor.heap_holes import fill_heap_holes

def print_page_faults_of_a_fork():
    if os.fork() == 0:
        before = resource.getrusage(resource.RUSAGE_SELF).ru_minflt
        blocks = [bytes(600) for _ in range({HOLES})]
        print(resource.getrusage(resource.RUSAGE_SELF).ru_minflt - before, flush=True)
        os._exit(0)
    os.wait()

kept = [bytes(size) for size in [600, 4096] * {HOLES}]
del kept[::2]
print_page_faults_of_a_fork()
fill_heap_holes()
print_page_faults_of_a_fork()
"""


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="other C libraries have another heap")
def test_a_fork_no_longer_copies_a_page_for_each_small_block():
    before, after = map(int, subprocess.check_output([sys.executable, "-c", PROGRAM], timeout=60).split())
    assert after < HOLES / 2 < before
