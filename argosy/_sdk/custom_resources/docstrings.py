"""Reads the descriptions of a class and its fields. Python discards fields' docstrings, so the source is parsed."""

from __future__ import annotations

import ast
import inspect
from functools import cache
from itertools import pairwise


def class_description(cls: type) -> str:
    """Return the class's own docstring, or an empty string if it has none."""
    text = vars(cls).get("__doc__") or ""
    # Dataclasses without a docstring get their signature as one.
    return "" if text.startswith(f"{cls.__name__}(") else inspect.cleandoc(text)


def field_descriptions(cls: type) -> dict[str, str]:
    """Return the docstring below each field of a class and its bases. A class without source has none."""
    return {name: text for base in reversed(cls.__mro__) for name, text in _own_field_descriptions(base).items()}


@cache
def _own_field_descriptions(cls: type) -> dict[str, str]:
    try:
        source = inspect.getsource(cls)
        # Unlike dedenting, this also works if a string in an indented class has lines at the left margin.
        tree = ast.parse(f"if True:\n{source}" if source[:1].isspace() else source)
    except (OSError, TypeError, SyntaxError):
        return {}
    body = next((node.body for node in ast.walk(tree) if isinstance(node, ast.ClassDef)), [])
    found = {}
    for pair in pairwise(body):
        match pair:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                found[name] = inspect.cleandoc(text)
    return found
