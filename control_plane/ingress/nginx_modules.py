"""Finds the version and modules of the machine's nginx. Distributions package some modules separately."""

from __future__ import annotations

import os
import re
import subprocess
from typing import Final

COMMAND_TIMEOUT_S: Final = 30.0


def _build() -> str:
    """Return what `nginx -V` prints; empty if there is no nginx."""
    try:
        return subprocess.run(
            ["nginx", "-V"], capture_output=True, text=True, timeout=COMMAND_TIMEOUT_S, check=False
        ).stderr
    except (OSError, subprocess.TimeoutExpired):
        return ""


def detect_nginx_version() -> tuple[int, ...]:
    """Return nginx's version, such as (1, 18, 0); empty if it is unknown."""
    found = re.search(r"version: \w+/(\d+)\.(\d+)\.(\d+)", _build())
    return tuple(map(int, found.groups())) if found else ()


def find_stream_module() -> str | None:
    """Return the stream module's file (for TLS, TCP and UDP), "" if it is built in, or None if it is unavailable."""
    built = _build()
    if "--with-stream" in built.split():
        return ""
    folder = re.search(r"--modules-path=(\S+)", built)
    path = f"{folder[1]}/ngx_stream_module.so" if folder else ""
    return path if os.path.exists(path) else None
