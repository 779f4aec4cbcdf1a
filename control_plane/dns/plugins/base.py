"""What a plug-in is: made of its directives and of the one behind it, it answers questions."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Coroutine, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from argosy.control_plane.dns.coredns_metrics import DnsMetrics
from argosy.control_plane.dns.corefile.arguments import Zones
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.upstream import Server, Upstream
from argosy.control_plane.dns.wire import Question
from argosy.control_plane.dns.zone import Zone
from argosy.host import Host

Handler = Callable[[Exchange, Question], Awaitable[bytes]]
"""Gives the answer. The question is the exchange's, or what was made of it on the way."""


@dataclass(frozen=True)
class Surroundings:
    """What outlives a Corefile."""

    host: Host
    zone: Zone
    metrics: DnsMetrics
    upstream: Upstream
    resolvers: Sequence[Server]
    """What `/etc/resolv.conf` stands for."""
    look_up: Callable[[Exchange, Question, str], Awaitable[bytes]]
    """Asks the whole server for the question's type of another name."""
    spawn: Callable[[Coroutine[Any, Any, None]], None]
    """For work that no client waits for."""


@dataclass(frozen=True)
class Setup:
    """For one plug-in in one server block."""

    directives: Sequence[Directive]
    zones: Zones
    """The block's."""
    following: Handler
    files: Mapping[str, str]
    around: Surroundings

    def only(self) -> Directive:
        if len(self.directives) > 1:
            raise self.directives[1].error(f"may stand once in a server block, and is at {self.directives[0].where}")
        return self.directives[0]
