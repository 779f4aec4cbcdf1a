"""Finds mistakes in a Reconciler class when it is declared, so that they are reported before anything runs."""

import inspect
import math
from typing import Any

from argosy._base.callbacks import is_async
from argosy._base.signatures import read_signature
from argosy._kube.objects import names, selectors
from argosy._kube.objects.errors import ApiError
from argosy._sdk.operators.reconciler import Reconciler, all_watches
from argosy._sdk.operators.resource_types import resolve
from argosy._sdk.operators.watches import Watch


def check(reconciler: type[Reconciler[Any]]) -> None:
    """Raise ValueError for a mistake in a reconciler's class."""
    try:
        _check_attributes(reconciler)
        for watch in all_watches(reconciler):
            _check_watch(watch)
    except (ValueError, ApiError) as error:
        raise ValueError(f"{reconciler.__name__}: {error}") from None


def _check_attributes(reconciler: type[Reconciler[Any]]) -> None:
    if not hasattr(reconciler, "resource"):
        raise ValueError("set `resource` to the resource that it reconciles")
    for name in ("owns", "watches", "permissions", "former_finalizers"):
        if type(getattr(reconciler, name)) not in (tuple, list):
            raise ValueError(f"`{name}` must be a tuple; one with a single item needs a trailing comma")
    for name in ("reconcile", *(("finalize",) if reconciler.finalizer else ())):
        method = getattr(reconciler, name)
        if method is getattr(Reconciler, name) or not callable(method):
            raise ValueError(f"define `async def {name}(self, obj)`, or `def` for code that blocks")
    if reconciler.finalize is not Reconciler.finalize and not reconciler.finalizer:
        raise ValueError("`finalize` is only called if `finalizer` is set to a name such as example.com/cleanup")
    for name in filter(None, (reconciler.finalizer, *reconciler.former_finalizers)):
        if names.check_qualified_name(name):
            raise ValueError(f"{name!r} is not a finalizer name such as example.com/cleanup")
    if reconciler.finalizer in reconciler.former_finalizers:
        raise ValueError("`former_finalizers` must not contain `finalizer`")
    if reconciler.finalize_unselected and not reconciler.finalizer:
        raise ValueError("`finalize_unselected` needs `finalizer` and `finalize`")
    if reconciler.workers < 1:
        raise ValueError("`workers` must be at least 1")
    for name in ("resync_period_s", "reconcile_timeout_s"):
        seconds = getattr(reconciler, name)
        if seconds is not None and not (isinstance(seconds, int | float) and 0 < seconds < math.inf):
            raise ValueError(f"`{name}` must be a positive number of seconds or None, not {seconds!r}")


def _check_watch(watch: Watch) -> None:
    resolve(watch.resource)
    selectors.parse(watch.labels)
    for name, function in (("references", watch.references), ("keys", watch.keys)):
        if function is not None and (is_async(function) or inspect.isasyncgenfunction(function)):
            raise ValueError(f"the `{name}` function of a Watch cannot be async")
    if watch.keys is not None and len(read_signature(watch.keys).parameters) < 2:
        raise ValueError("the `keys` function of a Watch takes the reconciler and the changed object")
    if watch.event_filter is not None:
        try:
            read_signature(watch.event_filter).bind(None, None)
        except TypeError:
            raise ValueError("an `event_filter` takes the old and the new object, and no `self`") from None
        if is_async(watch.event_filter):
            raise ValueError("an `event_filter` cannot be async")
