"""Finds the real `docker` program, and reads objects from it."""

from __future__ import annotations

import json
import os
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from argosy.cli import shim_file

QUERY_TIMEOUT_S: Final = 30


def find_docker() -> Path | None:
    """Return the first `docker` on PATH that is not Argosy's."""
    programs = (Path(directory, "docker").absolute() for directory in os.get_exec_path())
    runnable = (path for path in programs if path.is_file() and os.access(path, os.X_OK))
    return next((path for path in runnable if not shim_file.is_shim(path)), None)


def query(docker: Path | None, *arguments: str) -> list[dict[str, Any]]:
    """Return the objects that an `inspect` command prints, or none if Docker is unavailable or lacks them."""
    with suppress(ValueError, subprocess.TimeoutExpired):
        if docker is not None:
            line = [str(docker), *arguments]
            done = subprocess.run(
                line, stdin=subprocess.DEVNULL, capture_output=True, timeout=QUERY_TIMEOUT_S, check=False
            )
            return list(json.loads(done.stdout))
    return []


def inspect_network(docker: Path | None, name: str) -> dict[str, Any]:
    """Return what Docker reports about a network, which is nothing if it lacks it or does not run."""
    return next(iter(query(docker, "network", "inspect", name)), {})
