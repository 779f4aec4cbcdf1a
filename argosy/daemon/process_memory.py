"""What a process with many objects does about its memory.

It gives back what the C library keeps of large blocks that came and went. Between smaller blocks they leave holes, of
which the system sees nothing: an API server that needed 130 MiB held 330 after some hundred writes of an object of a
megabyte. Blocks that are mapped one by one (`MALLOC_MMAP_THRESHOLD_`) leave none, but each large answer then takes
three times the processor's time.
"""

from __future__ import annotations

import asyncio
import gc
import os
from typing import Final

from argosy.base.syscalls import libc

PERIOD_S: Final = 30.0
GROWTH_BYTES: Final = 32 << 20
"""A process that has not grown by so much is left alone."""


def resident_bytes() -> int:
    """Of this process."""
    with open("/proc/self/statm", encoding="ascii") as file:
        return int(file.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")


async def tend() -> None:
    """Until cancelled; ends at once where the C library has no such call."""
    trim = getattr(libc, "malloc_trim", None)
    if trim is None:
        return
    least = resident_bytes()
    while True:
        await asyncio.sleep(PERIOD_S)
        if resident_bytes() - least >= GROWTH_BYTES:
            await asyncio.to_thread(trim, 0)
            least = resident_bytes()
        least = min(least, resident_bytes())


NEW_OBJECTS: Final = 10_000
"""So many are made between two searches for garbage in cycles, of which there is little. With Python's own 700 the
searches take up to a tenth of a write."""

SELDOM: Final = 100
"""How many times as rare searches of the whole memory for cycles are while the cache is filled."""


def search_seldom(new_objects: int = NEW_OBJECTS) -> None:
    """For a process that makes many objects which live."""
    gc.set_threshold(new_objects)


async def spare_cache(ready: asyncio.Event) -> None:
    """Keep what is read at the start, which has no cycles, from being searched for some again and again: with 20,000
    pods each search stops everything for a third of a second, and they take 40 % of the start."""
    young, middle, old = gc.get_threshold()
    gc.set_threshold(young, middle, SELDOM * old)
    await ready.wait()
    gc.freeze()
    gc.set_threshold(young, middle, old)
