"""The settings that result from a parsed and validated KubeSchedulerConfiguration."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from argosy.control_plane.scheduler.config import Config
from argosy.control_plane.scheduler.framework.plugins import ProfileSettings


@dataclass(frozen=True)
class ExtenderSettings:
    """The settings of a scheduler extender. It is called only for the steps whose verb is set."""

    url: str
    filter_verb: str = ""
    prioritize_verb: str = ""
    preempt_verb: str = ""
    bind_verb: str = ""
    weight: int = 0
    timeout_s: float = 5.0
    knows_nodes: bool = False
    """`nodeCacheCapable`: whether the extender is sent node names instead of whole Node objects."""
    ignorable: bool = False
    resources: frozenset[str] = frozenset()
    """The managed resources. The extender is called for pods that use one of them, or for all pods if empty."""
    tls: ssl.SSLContext | None = None
    server_name: str = ""


@dataclass(frozen=True)
class Settings:
    profiles: tuple[ProfileSettings, ...] = (ProfileSettings(),)
    extenders: tuple[ExtenderSettings, ...] = ()
    flags: Mapping[str, Any] = field(default_factory=dict)
    """The settings that also exist as flags, by `Config` field name."""
    delay_cache: bool = False
    """`delayCacheUntilActive`: whether the informers start only once this replica is the leader."""
    notes: tuple[str, ...] = ()
    """Warnings, such as for fields that have no effect here, each with its location in the file."""
    whole: str = ""
    """The configuration with its PEM files inlined, so that it can be stored or copied to other machines."""

    def beneath(self, config: Config) -> Config:
        """Return `config` with the file's values filled in for the flags that still have their defaults."""
        unsaid = {key: value for key, value in self.flags.items() if getattr(config, key) == getattr(Config, key)}
        return replace(config, **unsaid)
