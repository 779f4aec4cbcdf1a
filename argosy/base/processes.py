"""Identifies a process by its PID and start time, so that a reused PID is not mistaken for it."""

from __future__ import annotations

from typing import Final

from argosy.base import portable_processes, syscalls

STATE_FIELD: Final = 0
START_FIELD: Final = 19
"""Field indexes in /proc/PID/stat, counted after the command's closing parenthesis."""


def read_start_ticks(pid: int) -> int:
    """Return a process's start time in clock ticks since boot, or 0 if it is not running. This detects PID reuse."""
    if not syscalls.IS_LINUX:
        return portable_processes.read_start_ticks(pid)
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
    except OSError:
        return 0
    return 0 if fields[STATE_FIELD] in (b"Z", b"X") else int(fields[START_FIELD])


def is_still_running(pid: int, start_ticks: int) -> bool:
    """Return whether the process that was recorded with this PID and start time is running.

    The recorded time is 0 if the process had exited before it was read.
    """
    return 0 < start_ticks == read_start_ticks(pid)
