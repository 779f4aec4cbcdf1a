"""What a KubeSchedulerConfiguration comes to, once it is read and checked."""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from argosy.control_plane.scheduler.config import Config
from argosy.control_plane.scheduler.framework.plugins import ProfileSettings


@dataclass(frozen=True)
class ExtenderSettings:
    """A server that has a say in where pods go. It is not asked what it has no verb for."""

    url: str
    filter_verb: str = ""
    prioritize_verb: str = ""
    preempt_verb: str = ""
    bind_verb: str = ""
    weight: int = 0
    timeout_s: float = 5.0
    knows_nodes: bool = False
    """nodeCacheCapable: it is sent names instead of whole objects."""
    ignorable: bool = False
    resources: frozenset[str] = frozenset()
    """It is asked about pods that name one of them; without any, about all."""
    tls: ssl.SSLContext | None = None
    server_name: str = ""


@dataclass(frozen=True)
class Settings:
    profiles: tuple[ProfileSettings, ...] = (ProfileSettings(),)
    extenders: tuple[ExtenderSettings, ...] = ()
    flags: Mapping[str, Any] = field(default_factory=dict)
    """What flags can say too, by the fields of `Config`."""
    delay_cache: bool = False
    """The cluster is not followed until this replica leads."""
    notes: tuple[str, ...] = ()
    """Fields without an effect here, each with its place."""
    whole: str = ""
    """The file with the certificates that it names in it: it can be kept, and taken to other machines."""

    def beneath(self, config: Config) -> Config:
        """Flags win over the file, unless they say the default."""
        unsaid = {key: value for key, value in self.flags.items() if getattr(config, key) == getattr(Config, key)}
        return replace(config, **unsaid)
