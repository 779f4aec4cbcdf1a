"""Well-known paths and names: cluster directories, kubeconfig contexts, and constants that all nodes share.

`argosy.deploy.spec.layout` creates the directories, and the SDK and CLI find sockets and certificates in them. A
node's PID 1 imports this module too, so pathlib is imported only where it is needed.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from pathlib import Path

PACKAGES: Final = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
"""The directory that contains the `argosy` package. It goes on `sys.path` when Python runs without site-packages."""
SAFE: Final = {"PYTHONSAFEPATH": "1"}
"""The environment for `python -m argosy.…`, which keeps modules in the working directory from shadowing ours."""
DEFAULT_NAME: Final = "argosy"
NAME_VARIABLE: Final = "ARGOSY_CLUSTER"
KUBECONFIG_VARIABLE: Final = "ARGOSY_KUBECONFIG"
"""The environment variable that names the kubeconfig file to write a cluster's context to. Unlike KUBECONFIG, under
sudo that file is written as the invoking user.
"""
RELEASE: Final = (1, 36)
"""The Kubernetes version that is served. It sets /version, the nodes' version and the schemas, even if newer schemas
are installed.
"""


def _own_root(kind: str) -> str:
    """Return a state directory for a non-root user, whose clusters are API-only."""
    state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return os.path.join(state, "argosy", kind)


_IS_ROOT: Final = os.geteuid() == 0
STATE_ROOT: Final = "/var/lib/argosy" if _IS_ROOT else _own_root("clusters")
RUN_ROOT: Final = "/run/argosy" if _IS_ROOT else _own_root("run")
LOGS_ROOT: Final = "/var/log/argosy" if _IS_ROOT else _own_root("logs")
POD_BRIDGE: Final = "cni0"
"""The bridge on a node that its pods are attached to."""
TUNNEL: Final = "argosy.vxlan"
"""The VXLAN device that reaches pods on other subnets. It carries a copy of the machine's addresses."""
NODE_STATUS_FILE: Final = "/run/argosy/init.json"
"""The file inside a node where its PID 1 reports the processes that it supervises."""
HOLLOW_LABEL: Final = "argosy.dev/hollow=true"
REAL_NODES: Final = HOLLOW_LABEL.replace("=", "!=")
"""The selector for nodes that need routes. Pods on hollow nodes are unreachable anyway."""

OLDER_AGENTS: Final = "argosy:older-agents"
"""The name of the ClusterRole and binding that let kubelets of an old release read every Node."""


def context_name(cluster: str) -> str:
    """Return a cluster's kubeconfig context: `argosy` for the default cluster, otherwise `argosy-NAME`."""
    return DEFAULT_NAME if cluster == DEFAULT_NAME else f"{DEFAULT_NAME}-{cluster}"


def which(cluster: str) -> str:
    """Return ` --name CLUSTER` for a suggested command, or an empty string if the command would default to it."""
    is_meant = cluster == DEFAULT_NAME == (os.environ.get(NAME_VARIABLE) or DEFAULT_NAME)
    return "" if is_meant else f" --name {cluster}"


def anew(cluster: str) -> str:
    """Return the advice to show when an existing cluster cannot be changed as requested."""
    return (
        f"use another --name to create a new cluster, or run `argosy down{which(cluster)}` to delete this one "
        "and all its data"
    )


def kubeconfigs(environment: Mapping[str, str]) -> list[str]:
    """Return the kubeconfig files that kubectl reads, in order."""
    named = [os.path.abspath(part) for part in environment.get("KUBECONFIG", "").split(os.pathsep) if part]
    return named or [os.path.join(environment.get("HOME") or os.path.expanduser("~"), ".kube", "config")]


def kubeconfig(environment: Mapping[str, str]) -> str:
    """Return the file that kubectl adds a new context to: the first that exists, or else the last."""
    files = kubeconfigs(environment)
    return next((file for file in files if os.path.exists(file)), files[-1])


def cluster_name(context: str) -> str:
    """Return the cluster name for a kubeconfig context, or an empty string if it is not one of Argosy's."""
    if context == DEFAULT_NAME:
        return DEFAULT_NAME
    return context.removeprefix(f"{DEFAULT_NAME}-") if context.startswith(f"{DEFAULT_NAME}-") else ""


def state(cluster: str) -> Path:
    """Return a cluster's state directory, which holds its certificates, etcd data and nodes."""
    from pathlib import Path

    return Path(STATE_ROOT, cluster)


def api_sockets(cluster: str) -> list[Path]:
    """Return the gRPC sockets of a cluster's API servers on this machine. Raises PermissionError without access."""
    from pathlib import Path

    folder = Path(RUN_ROOT, cluster)
    try:
        names = os.listdir(folder)
    except (FileNotFoundError, NotADirectoryError):
        return []
    return [folder / name for name in sorted(names) if name.startswith("api") and name.endswith(".sock")]
