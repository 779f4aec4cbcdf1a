"""Tells trouble with the machine from a fault of the application or the command, so that it gets no wrong blame."""

import contextlib
import os
import shutil
import tempfile
from typing import Final

from argosy._base.errors import describe_error, is_disk_full
from argosy._base.well_known import STATE_ROOT
from argosy._faults.errors import MachineTrouble
from argosy._kube.objects.errors import ApiError
from argosy.deploy.faults.fault_objects import ApiUnavailable

OVERLOAD_PER_CPU: Final = 3.0
MIN_FREE_BYTES: Final = 16 << 20
"""A disk with less counts as full, because a write that has failed often gives its space back."""
_UNAVAILABLE_CODES: Final = (503, 504)


def is_overloaded() -> bool:
    """Return whether many more processes have wanted to run lately than this machine has CPUs."""
    return os.getloadavg()[0] > OVERLOAD_PER_CPU * len(os.sched_getaffinity(0))


def find_full_directory() -> str | None:
    """Return a directory that clusters or commands write to, and whose disk is full."""
    for directory in (STATE_ROOT, tempfile.gettempdir()):
        with contextlib.suppress(OSError):
            if shutil.disk_usage(directory).free < MIN_FREE_BYTES:
                return directory
    return None


def describe_load() -> str:
    """Return the machine's load, for a message."""
    cpus = len(os.sched_getaffinity(0))
    return f"its load is {os.getloadavg()[0]:.1f} on {cpus} CPU{'s' * (cpus != 1)}"


def blame_machine(problem: str) -> MachineTrouble:
    """Return the error for a problem that is known to be the machine's."""
    if directory := find_full_directory():
        return MachineTrouble(f"the disk of {directory} on this machine is full, and {describe_load()}: {problem}")
    state = "was too busy" if is_overloaded() else "had trouble"
    return MachineTrouble(f"this machine {state} ({describe_load()}): {problem}")


def find_trouble(error: Exception) -> MachineTrouble | None:
    """Return what to report in place of an error that a full disk, or a lost connection under load, explains."""
    if isinstance(error, MachineTrouble):
        return error
    problem = error.message if isinstance(error, ApiError) else describe_error(error)
    if is_disk_full(error):
        return MachineTrouble(f"a disk of this machine is full, and {describe_load()}: {problem}")
    is_lost = isinstance(error, ApiUnavailable | ConnectionError | TimeoutError) or (
        isinstance(error, ApiError) and error.code in _UNAVAILABLE_CODES
    )
    return blame_machine(problem) if find_full_directory() or (is_lost and is_overloaded()) else None
