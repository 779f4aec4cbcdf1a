"""A client that has many writes under way, for tests of what gives way to them."""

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
