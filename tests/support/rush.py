"""Simulates a client with many writes in flight, to test work that yields to them."""

import contextlib
from collections.abc import Iterator

from argosy._sdk.traffic import BURST_THRESHOLD_WRITES, WriteTracker


@contextlib.contextmanager
def simulate_write_burst(traffic: WriteTracker) -> Iterator[None]:
    for _ in range(BURST_THRESHOLD_WRITES):
        traffic.record_write_start()
    try:
        yield
    finally:
        for _ in range(BURST_THRESHOLD_WRITES):
            traffic.record_write_end()
