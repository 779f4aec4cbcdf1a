"""Sets a context variable for one block, as `with variable.set(value)` does from Python 3.14 on.

Operators do this several times for each reconcile, where `contextlib.contextmanager` is measurably slow.
"""

from __future__ import annotations

from contextvars import ContextVar
from typing import Generic, TypeVar

T = TypeVar("T")


class Bound(Generic[T]):
    """A context manager that gives `variable` a value in its block."""

    __slots__ = ("_token", "_value", "_variable")

    def __init__(self, variable: ContextVar[T], value: T) -> None:
        self._variable = variable
        self._value = value

    def __enter__(self) -> None:
        self._token = self._variable.set(self._value)

    def __exit__(self, *_exception: object) -> None:
        self._variable.reset(self._token)
