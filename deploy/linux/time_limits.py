"""Stretches the time limits of a start when `--wait` asks for more time.

Each limit on the way of a start has a default that suits an ordinary machine, and passes it through `step_s` or
`attempt_s` when it is used. The setting holds for the whole process, because the limits are spread over every layer
and over several threads. A command hands it on to the supervisor, by a flag and with each request.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Final

DEFAULT_WAIT_S: Final = 120.0
"""How long nodes may take to be Ready without `--wait`. A shorter `--wait` changes nothing."""

_wait_s = 0.0


def wait_s() -> float:
    """Return the `--wait` that is in force, or 0 if the defaults are."""
    return _wait_s


def extend(asked_s: float) -> None:
    """Put this `--wait` in force, unless it is shorter than the default or than the one in force."""
    global _wait_s  # noqa: PLW0603
    if asked_s >= DEFAULT_WAIT_S:
        _wait_s = max(_wait_s, asked_s)


@contextlib.contextmanager
def extended(asked_s: float) -> Iterator[None]:
    """Put this `--wait` in force until the block ends."""
    global _wait_s  # noqa: PLW0603
    before_s = _wait_s
    extend(asked_s)
    try:
        yield
    finally:
        _wait_s = before_s


def step_s(default_s: float) -> float:
    """Return the limit of a step whose timeout fails the start: it may take all of `--wait`."""
    return max(default_s, _wait_s)


def attempt_s(default_s: float) -> float:
    """Return the limit of an attempt that is retried or may fail: it grows in proportion, so that retries remain."""
    return default_s * max(1.0, _wait_s / DEFAULT_WAIT_S)
