"""Mistakes in a declaration are reported before anything runs."""

import pytest

from argosy import (
    Operator,
    OperatorOptions,
    Reconciler,
    Watch,
)
from tests.e2e.operators.widgets import Widget


async def async_filter(_old: Widget, _new: Widget) -> bool:
    return True


@pytest.mark.parametrize(
    ("attributes", "message"),
    [
        ({"reconcile": Reconciler.reconcile}, "async def reconcile"),
        ({"finalizer": "a/b"}, "async def finalize"),
        ({"finalize": print}, "only called if"),
        ({"former_finalizers": "a/b"}, "must be a tuple"),
        ({"former_finalizers": ("a b",)}, "not a finalizer name"),
        ({"finalizer": "a/b", "finalize": print, "former_finalizers": ("a/b",)}, "must not contain"),
        ({"workers": 0}, "at least 1"),
        ({"labels": "a b"}, ""),
        ({"resync_period_s": 0}, "positive number"),
        ({"reconcile_timeout_s": "5s"}, "positive number"),
        ({"event_filter": lambda _self, _old, _new: True}, "no `self`"),
        ({"event_filter": async_filter}, "cannot be async"),
        ({"watches": (Watch("pods", keys=lambda _obj: ()),)}, "takes the reconciler"),
    ],
)
def test_a_mistake_names_the_class_and_the_remedy(attributes: dict, message: str) -> None:
    with pytest.raises(ValueError, match=f"Wrong: .*{message}"):
        Operator("op", [type("Wrong", (Reconciler,), {"resource": Widget, "reconcile": print, **attributes})])


def test_hooks_and_the_shutdown_timeout_are_checked() -> None:
    with pytest.raises(ValueError, match="takes the client or no argument"):
        Operator("op").on_startup(lambda _one, _two: None)
    with pytest.raises(ValueError, match="shutdown timeout"):
        OperatorOptions(shutdown_timeout_s=-1)
