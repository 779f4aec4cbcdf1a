"""Methods of dataclasses that are compiled when they are first needed, instead of when their module is loaded.

`dataclasses` writes up to six methods for each class as text and compiles each by itself, and bytecode files cannot
keep them. With Argosy's 640 classes that is 40 % of the time that imports take, and most of these methods are never
called. The text and the compiler stay those of `dataclasses`; only the moment is another. From Python 3.13 on it
compiles a class's methods together and has no such function to wrap: there nothing is deferred.
"""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from functools import partial
from typing import Any, Final

_COMPILER: Final = "_create_fn"


class Deferred:
    """Stands in a class for one method, and puts the method in its place when anybody looks it up."""

    __slots__ = ("__name__", "_make", "_method")

    def __init__(self, make: Callable[..., Any], name: str, *arguments: object, **options: object) -> None:
        self.__name__ = name
        self._make = partial(make, name, *arguments, **options)
        self._method: Any = None

    def __get__(self, instance: object, owner: type) -> Any:
        method = self._compiled()
        for cls in owner.__mro__:
            if vars(cls).get(self.__name__) is self:
                method.__qualname__ = f"{cls.__qualname__}.{self.__name__}"
                setattr(cls, self.__name__, method)
        return method.__get__(instance, owner)

    def __call__(self, *arguments: object) -> Any:
        """For `__repr__`, which `dataclasses` wraps in a function of its own."""
        return self._compiled()(*arguments)

    def _compiled(self) -> Any:
        if self._method is None:
            self._method = self._make()
        return self._method


def begin() -> None:
    """For every dataclass that this process defines from now on. Only for processes that are Argosy's own."""
    make = getattr(dataclasses, _COMPILER, None)
    if make is not None and not isinstance(make, partial):
        setattr(dataclasses, _COMPILER, partial(Deferred, make))
