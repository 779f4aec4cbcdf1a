"""Reports a healed fault that hit nothing, because a test that passed under it has shown nothing about it."""

from __future__ import annotations

import sys
import warnings
from collections.abc import Iterable
from typing import NamedTuple

from argosy.deploy.chaos.fault import NoHitsWarning
from argosy.deploy.chaos.injected_api_fault import FaultNeverFired
from argosy.objects import meta
from argosy.objects.chaos import hits, pod_faults
from argosy.objects.types import JsonObject


class Miss(NamedTuple):
    """A healed fault that is not known to have hit anything."""

    text: str
    is_certain: bool
    """False if hits may have gone uncounted, which matters only if the fault must hit."""
    must_hit: bool | None

    @staticmethod
    def of_uncounted(subject: str, must_hit: bool | None) -> Miss:
        """Return the miss of a fault whose hits are unknown."""
        return Miss(f"{subject} is not known to have hit anything: its hits could not be counted", False, must_hit)


def find_misses(objects: Iterable[JsonObject]) -> list[Miss]:
    """Return the misses among the last versions of healed fault objects."""
    found = []
    for fault in objects:
        if fault["kind"] == "PodFault" and hits.unit_of(fault) and not hits.count_hits(fault).total:
            subject = f"fault {meta.name(fault)} ({pod_faults.describe(fault)})"
            text, must_hit = hits.describe_miss(fault), hits.must_hit(fault)
            found.append(Miss(f"{subject} {text}", True, must_hit) if text else Miss.of_uncounted(subject, must_hit))
    return found


def report_misses(misses: Iterable[Miss], error: BaseException | None = None) -> None:
    """Warn of the misses, or raise FaultNeverFired for those that must hit.

    If `error` is already being raised, they become its notes, so that they cannot replace it.
    """
    __tracebackhide__ = True
    reported = [each for each in misses if each.must_hit or (each.must_hit is None and each.is_certain)]
    if error is not None:
        for miss in reported:
            error.add_note(miss.text)
        return
    for miss in reported:
        if not miss.must_hit:
            warnings.warn(f"{miss.text}. To accept that, pass must_hit=False.", NoHitsWarning, _caller_level())
    if failures := [each.text for each in reported if each.must_hit]:
        raise FaultNeverFired("\n".join(failures))


def _caller_level() -> int:
    """Return the `stacklevel` at which a warning names the code that called into this package."""
    frame, level = sys._getframe(1), 1
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(__package__):
        frame, level = frame.f_back, level + 1
    return level
