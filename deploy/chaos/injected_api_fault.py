"""The object that `Chaos.api` returns. It reads how often the fault fired, and reports one that never did."""

from __future__ import annotations

from types import TracebackType
from typing import Self

from argosy.deploy.chaos.fault import FaultError
from argosy.deploy.chaos.fault_objects import FaultObjects
from argosy.kinds.chaos import api_fault
from argosy.objects import meta
from argosy.objects.types import JsonObject


class FaultNeverFired(AssertionError, FaultError):
    """A fault that had to fire or hit something never did, so the test did not test what it was meant to."""


class InjectedApiFault:
    """An injected API fault. As a context manager, it heals the fault on exit.

    It then raises `FaultNeverFired` if the fault never fired, unless `must_fire` was false.
    """

    def __init__(self, objects: FaultObjects, fault: JsonObject, *, must_fire: bool) -> None:
        self._objects, self._fault = objects, fault
        self.uid = meta.uid(fault)
        self._is_healed = False
        self._must_report = must_fire

    @property
    def id(self) -> str:
        """The name of the ApiFault object, which `argosy chaos status` shows."""
        return meta.name(self._fault)

    @property
    def status(self) -> JsonObject:
        """The status of the ApiFault object: the current one, or the last one once it is healed."""
        if not self._is_healed:
            self._fault = self._objects.get(self._fault) or self._fault
        return meta.status(self._fault)

    @property
    def fired(self) -> int:
        """How many times the fault has fired."""
        return int(self.status["fired"])

    def heal(self) -> None:
        """Delete the fault. This does nothing if it is already healed."""
        if not self._is_healed:
            self.note_healed(self._objects.delete(self._fault))

    def note_healed(self, final: JsonObject | None) -> None:
        """Mark this fault as healed, and keep `final`, the ApiFault's last state, for its firing count.

        If `final` is None, someone else deleted the object, so it is unknown whether the fault fired.
        """
        self._fault, self._is_healed = final or self._fault, True
        self._must_report = self._must_report and final is not None

    def finish(self) -> str:
        """Heal the fault, and check that it fired if it was required to.

        Return an error message if that check fails, or else an empty string. Only the first call returns the message.
        """
        self.heal()
        must_report, self._must_report = self._must_report, False
        if self.fired or not must_report:
            return ""
        return f"API fault {self.id} ({api_fault.describe(self._fault)}) {api_fault.describe_outcome(self._fault)}"

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        __tracebackhide__ = True
        problem = self.finish()
        if problem and error is None:
            raise FaultNeverFired(f"{problem}. Wait for it inside the block, or pass must_fire=False.")
        if problem and error is not None:
            error.add_note(problem)

    def __repr__(self) -> str:
        return f"<ApiFault {self.id}: {api_fault.describe(self._fault)}>"
