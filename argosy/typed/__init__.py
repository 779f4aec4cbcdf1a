"""Optional static types for the built-in kinds, such as `Deployment` and `PodSpec`.

Type checkers read them as TypedDicts from the generated stub beside this file. At run time each name is just `dict`,
so that importing them costs nothing.
"""

from argosy.typed.names import NAMES

__all__ = NAMES.split()  # noqa: PLE0605
globals().update(dict.fromkeys(__all__, dict))
