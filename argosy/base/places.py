"""Where a cluster of this machine keeps its files, and what it is called in a kubeconfig; what its nodes have alike.

`argosy.deploy.spec.layout` makes everything there; the SDK and the command line look there for sockets and
certificates. A node's PID 1 loads this too, so pathlib waits for who needs it.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pathlib import Path

PACKAGES: Final = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
"""The folder that this package is in: with it on its path, a Python without site-packages finds Argosy."""
SAFE: Final = {"PYTHONSAFEPATH": "1"}
"""Variables for `python -m argosy.…`: modules in the folder that it is started in are a user's, not ours."""
DEFAULT_NAME: Final = "argosy"
NAME_VARIABLE: Final = "ARGOSY_CLUSTER"
KUBECONFIG_VARIABLE: Final = "ARGOSY_KUBECONFIG"
"""The one file that gets a cluster's context. Unlike that of KUBECONFIG, under sudo it is written as who typed it."""
RELEASE: Final = (1, 36)
"""The Kubernetes whose API this is: /version and nodes say so, and the schemas are its, whatever newer ones are
installed."""


def _own_root(kind: str) -> str:
    """Of who is not root, whose clusters are APIs only."""
    state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return os.path.join(state, "argosy", kind)


_IS_ROOT: Final = os.geteuid() == 0
STATE_ROOT: Final = "/var/lib/argosy" if _IS_ROOT else _own_root("clusters")
RUN_ROOT: Final = "/run/argosy" if _IS_ROOT else _own_root("run")
LOGS_ROOT: Final = "/var/log/argosy" if _IS_ROOT else _own_root("logs")
POD_BRIDGE: Final = "cni0"
"""The link of a node that its pods are plugged into."""
TUNNEL: Final = "argosy.vxlan"
"""The link that leads to pods of other segments. It has the machine's addresses a second time."""
NODE_STATUS_FILE: Final = "/run/argosy/init.json"
"""Inside a node: what its PID 1 keeps running."""
HOLLOW_LABEL: Final = "argosy.dev/hollow=true"
REAL_NODES: Final = HOLLOW_LABEL.replace("=", "!=")
"""Selects those that need routes: nobody answers at the addresses of the others' pods."""

OLDER_AGENTS: Final = "argosy:older-agents"
"""ClusterRole of node agents that read every Node, and its binding in a cluster that still has such agents."""


def context_name(cluster: str) -> str:
    """`argosy`, and `argosy-NAME` for a cluster of another name."""
    return DEFAULT_NAME if cluster == DEFAULT_NAME else f"{DEFAULT_NAME}-{cluster}"


def which(cluster: str) -> str:
    """What is added to commands for a cluster that has not the default name, or where the variable names another."""
    is_meant = cluster == DEFAULT_NAME == (os.environ.get(NAME_VARIABLE) or DEFAULT_NAME)
    return "" if is_meant else f" --name {cluster}"


def anew(cluster: str) -> str:
    """What to do where a cluster that is there cannot become what was asked for."""
    return f"another --name makes a new one, and `argosy down{which(cluster)}` deletes this one with all its data"


def kubeconfigs(environment: Mapping[str, str]) -> list[str]:
    """The files that kubectl reads, in its order."""
    named = [os.path.abspath(part) for part in environment.get("KUBECONFIG", "").split(os.pathsep) if part]
    return named or [os.path.join(environment.get("HOME") or os.path.expanduser("~"), ".kube", "config")]


def kubeconfig(environment: Mapping[str, str]) -> str:
    """The one that kubectl puts a new context into: the first that is there, else the last."""
    files = kubeconfigs(environment)
    return next((file for file in files if os.path.exists(file)), files[-1])


def cluster_name(context: str) -> str:
    """The cluster whose context has that name; empty for one that `context_name` never gives."""
    if context == DEFAULT_NAME:
        return DEFAULT_NAME
    return context.removeprefix(f"{DEFAULT_NAME}-") if context.startswith(f"{DEFAULT_NAME}-") else ""


def state(cluster: str) -> Path:
    """Certificates, store members, nodes."""
    from pathlib import Path

    return Path(STATE_ROOT, cluster)


def api_sockets(cluster: str) -> list[Path]:
    """gRPC of each API server that was started on this machine. Raises PermissionError for who may not look."""
    from pathlib import Path

    folder = Path(RUN_ROOT, cluster)
    try:
        names = os.listdir(folder)
    except (FileNotFoundError, NotADirectoryError):
        return []
    return [folder / name for name in sorted(names) if name.startswith("api") and name.endswith(".sock")]
