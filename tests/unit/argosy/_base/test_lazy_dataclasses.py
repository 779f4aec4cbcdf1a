"""Dataclasses with lazily compiled methods behave like any others."""

import dataclasses
import inspect
import sys
from types import FunctionType

import pytest

from argosy._base import lazy_dataclasses

pytestmark = pytest.mark.skipif(sys.version_info >= (3, 13), reason="newer versions compile each class only once")


def define_point(module: str, *, slots: bool = False) -> type:
    lazy_dataclasses.install()

    @dataclasses.dataclass(frozen=True, order=True, slots=slots)
    class Point:
        """A point."""

        __module__ = module
        x: int
        tags: tuple = dataclasses.field(default_factory=tuple)

    return Point


@pytest.mark.parametrize("slots", [False, True])
def test_lazy_methods_work(slots: bool) -> None:
    point = define_point("argosy._base", slots=slots)
    assert list(inspect.signature(point).parameters) == ["x", "tags"]
    assert point(1) == point(1, ()) != point(2)
    assert point(1) < point(2)
    assert len({point(1), point(1)}) == 1
    assert repr(point(1)).endswith("Point(x=1, tags=())")
    with pytest.raises(dataclasses.FrozenInstanceError):
        point(1).x = 2
    with pytest.raises(TypeError, match=r"Point.__init__\(\) missing"):
        point()


def test_first_use_replaces_the_method_in_the_class_that_defines_it() -> None:
    point = define_point("argosy._base")

    class Doubled(point):
        def __init__(self, x: int) -> None:
            super().__init__(2 * x)

    assert not isinstance(vars(point)["__init__"], FunctionType)
    assert [Doubled(1).x, Doubled(2).x] == [2, 4]
    assert isinstance(vars(point)["__init__"], FunctionType)


def test_classes_of_other_packages_are_left_alone() -> None:
    assert isinstance(vars(define_point("inspect"))["__init__"], FunctionType)
