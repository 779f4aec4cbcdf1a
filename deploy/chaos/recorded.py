"""Adds faults to the cluster's recording by reporting them to the supervisor, which writes it."""

from __future__ import annotations

import contextlib
from typing import Final

from argosy.deploy.chaos.fault import Fault
from argosy.deploy.chaos.kinds import kind_of
from argosy.deploy.spec.layout import Layout
from argosy.host import RealClock
from argosy.recording import folder, switch
from argosy.recording.file import Line, RecordingError, encode

TELL_S: Final = 1.0


def line(fault: Fault, state: str) -> Line:
    return {
        "type": "fault",
        "t": RealClock().now() if state == "healed" else fault.begun_s,
        "id": fault.id,
        "state": state,
        "kind": fault.kind,
        "targets": list(fault.targets),
        "text": kind_of(fault.kind).describe(fault),
    }


def tell(layout: Layout, fault: Fault, state: str) -> None:
    """Add a fault's new state (`begun`, `healed` or `struck`) to the cluster's recording. Errors are ignored so that
    they cannot block healing.
    """
    with contextlib.suppress(RecordingError, OSError):
        if folder.in_force(layout.recording) is not None:
            switch.call(layout.recording, folder.MACHINE, encode(line(fault, state)), TELL_S)
