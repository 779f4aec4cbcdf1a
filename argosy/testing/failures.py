"""The errors that cluster operations raise. pytest reports them at the test's own line."""

from typing import Final

import pytest

from argosy._kube.objects.errors import ApiError

_PROGRAMMING_ERRORS: Final = (
    AttributeError,
    ImportError,
    NameError,
    NotImplementedError,
    RecursionError,
    SyntaxError,
    TypeError,
    ZeroDivisionError,
    pytest.FixtureLookupError,
)
"""KeyError, IndexError and ValueError are not among them: a test gets those from a status or a response that lacks
what it expects.
"""


class CommandFailed(AssertionError):
    """A command failed or timed out. The message includes its output."""


class NoContainers(AssertionError):
    """A test needs real containers or processes, but the cluster is API-only."""


class WaitTimeout(AssertionError):
    """A wait timed out. The message includes the last state seen and a diagnosis."""


class SimulationFailed(Exception):
    """An operator in a simulated cluster raised an exception, which is the cause, or tried to do real I/O.

    It is not an AssertionError, so that `eventually` does not take it for a failed attempt.
    """


def is_programming_error(error: BaseException) -> bool:
    """Return whether an exception shows a mistake in the test's own code, which nothing in a cluster explains."""
    if isinstance(error, BaseExceptionGroup):
        return all(map(is_programming_error, error.exceptions))
    return isinstance(error, _PROGRAMMING_ERRORS)


def should_hide_traceback(failure: pytest.ExceptionInfo[BaseException] | None) -> bool:
    """Return whether pytest should hide the plugin's stack frames for this failure (`__tracebackhide__`). They are
    hidden for ordinary test failures and shown for unexpected exceptions.
    """
    return failure is None or failure.errisinstance((AssertionError, ApiError, ValueError, SimulationFailed))
