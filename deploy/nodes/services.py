"""What a node's PID 1 keeps running, as seen from the host."""

from __future__ import annotations

import contextlib
import json
from typing import Any

from argosy.base.places import NODE_STATUS_FILE


def services(root: str) -> list[dict[str, Any]]:
    """What a node's PID 1 says of its services; `root` is the node's root as the host sees it."""
    try:
        with open(root + NODE_STATUS_FILE, encoding="utf-8") as file:
            found: list[dict[str, Any]] = json.load(file)["services"]
    except (OSError, ValueError, KeyError):
        return []
    return found


def host_pids(init_pid: int) -> dict[int, int]:
    """Pids inside a node to pids on the host, of PID 1's children."""
    result = {}
    with contextlib.suppress(OSError), open(f"/proc/{init_pid}/task/{init_pid}/children", encoding="ascii") as file:
        for child in file.read().split():
            with contextlib.suppress(OSError, ValueError), open(f"/proc/{child}/status", encoding="utf-8") as status:
                inner = next(line for line in status if line.startswith("NSpid:")).split()[-1]
                result[int(inner)] = int(child)
    return result
