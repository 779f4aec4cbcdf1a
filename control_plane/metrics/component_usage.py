"""Measures the processes behind the component pods in kube-system, which no kubelet reports on."""

from __future__ import annotations

import contextlib
import os
from typing import Final

import orjson

from argosy.base import component_pods
from argosy.control_plane.metrics.scrape_window import MetricsPoint, NodeScrape

_USER_TICKS_FIELD: Final = 11
_SYSTEM_TICKS_FIELD: Final = 12
_RESIDENT_PAGES_FIELD: Final = 21
"""Field indexes in /proc/PID/stat, counted after the command's closing parenthesis."""


def measure_components(pids_file: str, now_s: float) -> NodeScrape:
    """Return the CPU time and resident memory of the running processes that the supervisor lists in `pids_file`."""
    listed = []
    with contextlib.suppress(OSError, ValueError), open(pids_file, "rb") as file:
        listed = orjson.loads(file.read())
    points = {}
    for item in listed:
        with contextlib.suppress(OSError), open(f"/proc/{item['pid']}/stat", "rb") as file:
            fields = file.read().rpartition(b")")[2].split()
            cpu_s = (int(fields[_USER_TICKS_FIELD]) + int(fields[_SYSTEM_TICKS_FIELD])) / os.sysconf("SC_CLK_TCK")
            memory_bytes = int(fields[_RESIDENT_PAGES_FIELD]) * os.sysconf("SC_PAGE_SIZE")
            points[component_pods.NAMESPACE, item["pod"], item["container"]] = MetricsPoint(
                now_s, cpu_s, memory_bytes
            )
    return NodeScrape(None, points)
