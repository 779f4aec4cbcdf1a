"""The `kubernetes` plugin, which resolves the names of Services and pods."""

from __future__ import annotations

from typing import Final

from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.plugins.base import Setup
from argosy.control_plane.dns.zone import REVERSE_ZONES, Answer, Outcome

MAX_TTL_S: Final = 3600
_UNKNOWN: Final = Answer(Outcome.NXDOMAIN)


class Kubernetes:
    def __init__(self, setup: Setup) -> None:
        self._around, self._following = setup.around, setup.following
        item, domain = setup.only(), setup.around.zone.domain
        self._zones = arguments.zones(item, item.arguments, setup.zones)
        for zone in self._zones:
            if zone != domain and not names.within(zone, REVERSE_ZONES):
                raise item.error(
                    f"the cluster domain is {domain}, not {zone or '.'}; use `rewrite` to serve another domain"
                )
        self._pods = (f"pod.{domain}",)
        self._has_pods = False
        self._ttl_s = wire.TTL_S
        self._fallthrough: arguments.Zones = ()
        for option in item.options:
            match option.words:
                case ("pods", "insecure" | "disabled" as mode):
                    self._has_pods = mode == "insecure"
                case ("pods", *_):
                    raise option.error("only `insecure` and `disabled` are supported")
                case ("ttl", word):
                    self._ttl_s = arguments.number(option, word, 0, MAX_TTL_S)
                case ("fallthrough", *words):
                    self._fallthrough = arguments.zones(option, words)
                case ("upstream", *_):
                    pass  # Accepted for old Corefiles; CNAME targets are always resolved.
                case _:
                    raise arguments.unsupported(option, "pods ttl fallthrough")

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        name, around = question.normal, self._around
        if not names.within(name, self._zones):
            return await self._following(exchange, question)
        found = around.zone.ask(name, question.type)
        if found.outcome is Outcome.ELSEWHERE or (not self._has_pods and names.within(name, self._pods)):
            found = _UNKNOWN
        if found.outcome is Outcome.NXDOMAIN and names.within(name, self._fallthrough):
            return await self._following(exchange, question)
        reply = wire.render(question, found, around.zone, around.host.rng, self._ttl_s, recursion=exchange.recursion)
        if found.further:
            reply = wire.complete(question, reply, await around.look_up(exchange, question, found.further))
        exchange.plugin = "kubernetes" if wire.rcode(reply) != "SERVFAIL" else ""
        return reply
