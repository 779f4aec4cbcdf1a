"""The handle of an injected PodFault, through which a test inspects and heals it."""

from __future__ import annotations

from argosy.deploy.chaos.fault_objects import FaultObjects
from argosy.objects import meta
from argosy.objects.chaos import pod_faults
from argosy.objects.types import JsonObject


class InjectedPodFault:
    """A fault on pods. Use it as a context manager to heal it on exit, or call `heal`."""

    def __init__(self, objects: FaultObjects, fault: JsonObject) -> None:
        self._objects = objects
        self.fault = fault

    @property
    def name(self) -> str:
        """The name of the PodFault object."""
        return meta.name(self.fault)

    @property
    def pods(self) -> list[str]:
        """The names of the pods that were affected when the fault took effect."""
        pods = meta.status(self.fault).get("pods") or ()
        return [pod["name"] for pod in pods if pod["state"] == pod_faults.APPLIED]

    def heal(self) -> None:
        """Undo the fault and wait until that is done. This does nothing if it is already healed."""
        if deleted := self._objects.delete(self.fault):
            self._objects.wait_until_healed(deleted)

    def __enter__(self) -> InjectedPodFault:
        return self

    def __exit__(self, *_: object) -> None:
        self.heal()

    def __repr__(self) -> str:
        return f"<{pod_faults.describe(self.fault)}>"
