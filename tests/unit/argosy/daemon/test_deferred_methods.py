"""Dataclasses whose methods are compiled late behave as all others."""

from __future__ import annotations

import dataclasses
import inspect
from collections.abc import Iterator
from dataclasses import FrozenInstanceError, dataclass, field, replace

import pytest

from argosy.daemon import deferred_methods
from argosy.daemon.deferred_methods import Deferred

pytestmark = pytest.mark.skipif(not hasattr(dataclasses, "_create_fn"), reason="this Python has nothing to defer")


@pytest.fixture(autouse=True)
def deferring() -> Iterator[None]:
    before = vars(dataclasses)["_create_fn"]
    deferred_methods.begin()
    deferred_methods.begin()
    yield
    vars(dataclasses)["_create_fn"] = before


def waiting(cls: type) -> set[str]:
    return {name for name, value in vars(cls).items() if isinstance(value, Deferred)}


@pytest.mark.parametrize("slots", [False, True])
def test_each_method_is_compiled_at_its_first_use(slots: bool) -> None:
    @dataclass(frozen=True, order=True, slots=slots)
    class Point:
        """Without a docstring, `dataclasses` makes one of the signature."""

        x: int
        y: tuple[int, ...] = field(default_factory=tuple)

    assert {"__init__", "__eq__", "__lt__", "__hash__", "__setattr__", "__delattr__"} <= waiting(Point)
    point = Point(1)
    assert "__init__" not in waiting(Point) and "__eq__" in waiting(Point)
    assert point == Point(1) != Point(2) and point < replace(point, y=(1,))
    assert hash(point) == hash((1, ()))
    assert repr(point).endswith("Point(x=1, y=())")
    with pytest.raises(FrozenInstanceError):
        point.x = 2  # type: ignore[misc]
    with pytest.raises(FrozenInstanceError):
        del point.x
    assert waiting(Point) == {"__le__", "__gt__", "__ge__"}


def test_a_subclass_leaves_the_method_with_the_class_that_has_it() -> None:
    @dataclass
    class Base:
        """Of both."""

        name: str = ""

    class Own(Base):
        def __init__(self) -> None:
            super().__init__("own")

    assert Own().name == "own" and Own().name == "own" and Base("base").name == "base"
    assert Base.__init__.__qualname__.endswith("Base.__init__")
    with pytest.raises(TypeError, match="unhashable"):
        hash(Base())


def test_the_signature_is_there_before_the_first_call() -> None:
    @dataclass
    class Flags:
        """Of a command."""

        name: str
        count: int = 1

    assert list(inspect.signature(Flags).parameters) == ["name", "count"]
