"""How a test fails by what a cluster does; pytest shows these at the test's own line."""

from __future__ import annotations

import pytest

from argosy.objects.errors import ApiError


class CommandFailed(AssertionError):
    """A command of a test ended with an error; the message holds what it printed."""


class NoContainers(AssertionError):
    """A test asks for what only a cluster with real nodes has."""


class NotSo(AssertionError):
    """What a test waited for did not come about; the message says why."""


def is_verdict(failure: pytest.ExceptionInfo[BaseException] | None) -> bool:
    """A module's `__tracebackhide__`: its frames are shown only for what may be a bug of its own."""
    return failure is None or failure.errisinstance((AssertionError, ApiError, ValueError))
