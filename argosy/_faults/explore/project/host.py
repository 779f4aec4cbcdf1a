"""Finds out whether this machine lets a user create the namespaces in which an operator runs."""

import subprocess
import sys
import tempfile

from argosy._faults.errors import SetupError
from argosy._faults.explore import pod_root


def can_create_namespaces() -> bool:
    """Return whether a process may have its own mounts and network. Containers and AppArmor can forbid it."""
    with tempfile.TemporaryDirectory() as files, tempfile.TemporaryDirectory() as root:
        command = [sys.executable, "-I", "-S", pod_root.__file__, files, root, "/bin/sh", "-c", ":"]
        return subprocess.run(command, capture_output=True, check=False).returncode == 0


def require_namespaces() -> None:
    """Raise SetupError unless a process may have its own mounts and network."""
    if not can_create_namespaces():
        raise SetupError(
            "the network `none` and `inCluster` need user namespaces, which this machine forbids; allow them, "
            "or leave these settings out"
        )
