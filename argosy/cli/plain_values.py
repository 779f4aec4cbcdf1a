"""Passes the values that need no conversion, such as a cluster's name, around Typer's validation.

Typer validates with pydantic, which it imports for the first value other than a flag. That takes about a fifth of a
short command's time. Every other value, and so every error, is still Typer's.
"""

import contextlib
from collections.abc import Iterator
from typing import Any

from typer.core import TyperArgument, TyperOption


@contextlib.contextmanager
def skipping_validation() -> Iterator[None]:
    """Make all parameters use pydantic only for the values that need it.

    This changes Typer's classes during the block, because Typer itself creates some options, such as `--help`.
    """
    classes: tuple[Any, ...] = (TyperArgument, TyperOption)
    for each in classes:
        each.get_runtime_param = _Shortcut
    try:
        yield
    finally:
        for each in classes:
            del each.get_runtime_param  # The inherited method shows again.


class _Shortcut:
    """Takes the place of a parameter's `RuntimeParam`, which is built only when it is needed."""

    def coerce(self, value: Any, param: Any, ctx: Any) -> Any:
        if value is None:
            return None
        described = param.type_descriptor
        if not _has_constraints(described.parameter_info):
            wanted = described.validation_annotation
            if wanted in (str, int, float) and type(value) is wanted:
                return value
            if wanted == list[str] and isinstance(value, list | tuple) and all(type(each) is str for each in value):
                return list(value)
        inherited: Any = super(TyperOption if isinstance(param, TyperOption) else TyperArgument, param)
        return inherited.get_runtime_param().coerce(value, param=param, ctx=ctx)


def _has_constraints(info: Any) -> bool:
    limits = (info.parser, info.min_length, info.max_length, info.pattern)
    return info.has_number_range or any(each is not None for each in limits)
