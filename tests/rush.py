"""Simulates a client with many writes in flight, to test work that yields to them."""

import contextlib
from collections.abc import Iterator

from argosy.sdk.traffic import RUSH_WRITES, Traffic


@contextlib.contextmanager
def rush(traffic: Traffic) -> Iterator[None]:
    for _ in range(RUSH_WRITES):
        traffic.began()
    try:
        yield
    finally:
        for _ in range(RUSH_WRITES):
            traffic.ended()
