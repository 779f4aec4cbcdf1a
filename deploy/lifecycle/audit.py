"""The audit log of a cluster on this machine: a policy given to `argosy up` becomes flags of its API servers.

The policy is copied to the cluster's state, so that the cluster starts again without the file that was given. Each
API server has a log of its own beside its other one.
"""

from __future__ import annotations

import subprocess
import sys
from dataclasses import replace
from pathlib import Path
from typing import Final

from argosy.base.places import anew
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.wire.pki import write_file

KEPT_FILES: Final = 3
FILE_MB: Final = 50


def install(file: str, layout: Layout, config: ClusterConfig) -> ClusterConfig:
    """The configuration of a new cluster with the policy in `file`; as it is without one.

    Raises ValueError for a policy that is bad or not there, OSError.
    """
    if not file:
        return config
    text = _read(file)
    # As a process, for the API server's modules are not ours to import.
    check = [sys.executable, "-m", "argosy.control_plane.apiserver.audit", file]
    done = subprocess.run(check, capture_output=True, text=True, check=False)
    if done.returncode:
        raise ValueError(f"--audit-policy: {done.stderr.strip()}")
    write_file(_policy(layout), text, 0o600)
    flags = dict(config.flags)
    for number in range(1, config.apiservers + 1):
        name = f"apiserver-{number}"
        own = [f"--audit-policy-file={_policy(layout)}", f"--audit-log-path={layout.log(f'{name}-audit')}"]
        own += [f"--audit-log-maxbackup={KEPT_FILES}", f"--audit-log-maxsize={FILE_MB}"]
        flags[name] = [*own, *flags.get(name, [])]
    return replace(config, flags=flags)


def _read(file: str) -> bytes:
    """Raises ValueError."""
    try:
        return Path(file).read_bytes()
    except OSError as error:
        raise ValueError(f"--audit-policy {file}: {error.strerror}") from None


def check_same(file: str, layout: Layout) -> None:
    """Raises ValueError when somebody gives a policy, and the cluster that is there has another, or none."""
    there = Path(_policy(layout))
    if file and (not there.exists() or there.read_bytes() != _read(file)):
        raise ValueError(f"cluster {layout.name!r} is there with another audit policy or none; {anew(layout.name)}")


def _policy(layout: Layout) -> str:
    return f"{layout.state}/audit-policy.yaml"
