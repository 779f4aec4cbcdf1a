"""Build a plugin chain for each zone of a Corefile, and route queries to the right chain."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments, syntax
from argosy.control_plane.dns.corefile.syntax import CorefileError, Directive
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.plugins.base import Handler, Setup, Surroundings
from argosy.control_plane.dns.plugins.cache import Cache
from argosy.control_plane.dns.plugins.forward import forward
from argosy.control_plane.dns.plugins.hosts import Hosts
from argosy.control_plane.dns.plugins.kubernetes import Kubernetes
from argosy.control_plane.dns.plugins.loadbalance import loadbalance
from argosy.control_plane.dns.plugins.query_log import QueryLog
from argosy.control_plane.dns.plugins.rewrite import Rewrite
from argosy.control_plane.dns.plugins.template import template

PLUGINS: Final[Mapping[str, Callable[[Setup], Handler]]] = {
    "log": QueryLog,
    "loadbalance": loadbalance,
    "rewrite": Rewrite,
    "cache": Cache,
    "template": template,
    "hosts": Hosts,
    "kubernetes": Kubernetes,
    "forward": forward,
}
"""The supported plugins. They run in this order, that of CoreDNS's plugin.cfg, whatever their order in a Corefile."""
ALWAYS: Final = ("errors", "health", "ready", "prometheus", "reload", "loop")
"""Directives that are accepted and ignored, because the server always does what they enable or only a pod needs them.
"""


class Chains:
    """The plugin chains of one Corefile. The constructor raises CorefileError if it is invalid."""

    def __init__(self, files: Mapping[str, str], around: Surroundings) -> None:
        if syntax.MAIN not in files:
            raise CorefileError("the ConfigMap has no Corefile key")
        self._chains: dict[str, Handler] = {}
        self.recursion = False
        """True if the Corefile has a `forward` directive."""
        for server in syntax.parse(files):
            zones = _zones(server)
            chain = _chain(server, zones, files, around)
            for zone in zones:
                if zone in self._chains:
                    raise CorefileError(f"{server.where}: the zone {zone or '.'} already has a server block")
                self._chains[zone] = chain
            self.recursion |= any(item.name == "forward" for item in server.options)
        if not self._chains:
            raise CorefileError("Corefile: no server block found")

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        zone = names.closest(question.normal, self._chains)
        if zone is None:
            return wire.refuse(question, "REFUSED")
        exchange.zone, exchange.recursion = zone + ".", self.recursion
        return await self._chains[zone](exchange, question)


def _zones(server: Directive) -> arguments.Zones:
    words = [
        word.removeprefix("dns://").removesuffix(":53") for word in " ".join(server.words).replace(",", " ").split()
    ]
    for word in words:
        if "://" in word or (":" in word and not word.rpartition("/")[2].isdigit()):
            raise CorefileError(f"{server.where}: {word}: only plain DNS on port 53 is served")
    return arguments.zones(server, words)


def _chain(server: Directive, zones: arguments.Zones, files: Mapping[str, str], around: Surroundings) -> Handler:
    for item in server.options:
        if item.name not in PLUGINS and item.name not in ALWAYS:
            raise arguments.unsupported(item, " ".join(sorted((*PLUGINS, *ALWAYS))))
    handler: Handler = _nobody
    for name, make in reversed(list(PLUGINS.items())):
        if directives := [item for item in server.options if item.name == name]:
            handler = make(Setup(directives, zones, handler, files, around))
    return handler


async def _nobody(exchange: Exchange, question: wire.Question) -> bytes:
    return wire.refuse(question, "SERVFAIL")
