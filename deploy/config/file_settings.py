"""What a configuration file says, whichever format it is in: the one thing that `argosy up` reads of it. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from argosy.deploy.spec.cluster import Mount


@dataclass(frozen=True)
class NodeSettings:
    """One node; what is empty was not said."""

    name: str = ""
    cpus: float = 0.0
    memory: str = ""
    disk: str = ""
    labels: tuple[str, ...] = ()
    taints: tuple[str, ...] = ()
    mounts: tuple[Mount, ...] = ()
    flags: tuple[str, ...] = ()
    """Of its agent."""


@dataclass(frozen=True)
class FileSettings:
    """Everything that a file says."""

    file: str = ""
    name: str = ""
    flags: Mapping[str, Any] = field(default_factory=dict)
    """What `argosy up` has as flags, by the names of their fields, as one types them."""
    nodes: tuple[NodeSettings, ...] | None = None
    cluster: Mapping[str, Any] = field(default_factory=dict)
    """Fields of ClusterConfig that no flag is for."""
    registries: Mapping[str, Any] | None = None
    """As k3s' registries.yaml has them; of a file that was loaded, what nodes are given."""
    faults: tuple[Mapping[str, Any], ...] = ()
    """Steps of a schedule, to begin once the cluster is up."""
    notes: Sequence[str] = ()
    """What the user is told of it once."""
    storage_class: str = ""
    """The default one, where it is not `local-path`."""
