"""Keeps forked processes from copying the shared pages of glibc's heap.

Imports leave small free blocks all over the heap, and malloc uses those first. A fork that gets one copies its whole
page, so a few hundred KiB of holes cost every process of a cluster about 2 MiB. Filling them saves 7 % of an idle
three-node cluster's memory: 430 MiB of PSS instead of 465 MiB (medians of three, with both clusters side by side).
"""

from __future__ import annotations

import ctypes
from typing import Final

BLOCK_SIZES_BYTES: Final = (16384, 4096, 2048, *range(1032, 8, -16))
"""Descending, so that a hole takes few blocks. glibc caches each of the small sizes separately."""
MAX_BLOCKS_PER_SIZE: Final = 4096


class _Mallinfo(ctypes.Structure):
    """glibc's `struct mallinfo`. Its last field is the size of the unused space at the end of the heap."""

    _fields_ = (("others", ctypes.c_int * 9), ("keepcost", ctypes.c_int))


def fill_heap_holes() -> None:
    """Allocate the heap's free blocks for good, so that later blocks lie together at its end.

    Call this in the main thread before forking. It does nothing with another C library.
    """
    libc = ctypes.CDLL(None)
    if not hasattr(libc, "malloc_trim"):
        return
    libc.mallinfo.restype = _Mallinfo
    for function in (libc.malloc, libc.malloc_trim, libc.sbrk):
        function.argtypes, function.restype = [ctypes.c_size_t], ctypes.c_size_t
    libc.malloc_trim(0)  # Otherwise the pages of a large hole would stay resident.
    used_end = libc.sbrk(0) - libc.mallinfo().keepcost
    for size in BLOCK_SIZES_BYTES:
        for _ in range(MAX_BLOCKS_PER_SIZE):
            if libc.malloc(size) >= used_end:
                break
