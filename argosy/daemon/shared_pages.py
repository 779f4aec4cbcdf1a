"""Before a fork: fewer pages that each child has to copy for itself.

A child shares a page with its parent until it writes one word of it. Two things have it write all over what it
inherits, each a megabyte or more of every process: Python's cache of attributes, which lets go of another name
whenever it takes one in, and the small holes in the C library's heap, which are filled first.
"""

from __future__ import annotations

import ctypes
import sys
from typing import Final

_SIZES: Final = (1 << 14, 1 << 12, *range(1032, 23, -16))
"""Large holes in few steps; then each size for which glibc keeps freed blocks apart."""
_MOST_HOLES: Final = 1024
"""Of one size: an allocator that was preloaded in glibc's place may never come to the heap's end."""


class _Heap(ctypes.Structure):
    """glibc's `struct mallinfo2`."""

    _fields_ = (("others", ctypes.c_size_t * 9), ("keepcost", ctypes.c_size_t))


def prepare() -> None:
    """In a process without threads, after it has loaded modules."""
    clear = getattr(sys, "_clear_internal_caches", None) or sys._clear_type_cache  # the first from Python 3.13 on
    clear()
    _fill_holes()


def _fill_holes() -> None:
    """For good: they are some hundred kilobytes. Other C libraries than glibc are left as they are."""
    libc = ctypes.CDLL(None)
    if not hasattr(libc, "mallinfo2"):
        return
    libc.mallinfo2.restype = _Heap
    libc.malloc.restype = libc.sbrk.restype = ctypes.c_size_t
    unused_from = libc.sbrk(0) - libc.mallinfo2().keepcost
    for size in _SIZES:
        for _ in range(_MOST_HOLES):
            if not 0 < libc.malloc(size) < unused_from:
                break
