"""What a fork has to copy of a heap with holes."""

from __future__ import annotations

import ctypes
import subprocess
import sys

import pytest

COPIES = """
import ctypes, os, sys
from argosy.daemon import shared_pages
def own_kib():
    with open("/proc/self/smaps_rollup") as file:
        return int(file.read().split("Private_Dirty:")[1].split()[0])
blocks = [bytes(size) for _ in range(2000) for size in (600, 4000)]
del blocks[::2]
if sys.argv[1] == "prepared":
    shared_pages.prepare()
if os.fork() == 0:
    made = [bytes(600) for _ in range(2000)]
    print(own_kib(), flush=True)
    os._exit(0)
os.wait()
"""


@pytest.mark.skipif(not hasattr(ctypes.CDLL(None), "mallinfo2"), reason="only glibc's heap is known")
def test_new_blocks_of_a_fork_lie_together() -> None:
    plain, prepared = (int(subprocess.check_output([sys.executable, "-c", COPIES, how])) for how in ("", "prepared"))
    assert prepared * 2 < plain
