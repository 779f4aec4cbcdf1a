"""The `kubernetes` plugin, which resolves the names of Services and pods."""

from functools import partial
from typing import Final

from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.exchange import QueryContext
from argosy.control_plane.dns.plugins.base import PluginSetup
from argosy.control_plane.dns.zone import NODATA, NXDOMAIN, REVERSE_ZONES, LookupOutcome

MAX_TTL_S: Final = 3600


class KubernetesPlugin:
    """The Corefile's `kubernetes` plugin, which answers queries for the names of Services and pods."""

    def __init__(self, setup: PluginSetup) -> None:
        self._env, self._next_handler = setup.env, setup.next_handler
        item, domain = setup.single_directive(), setup.env.zone.domain
        self._zones = arguments.parse_zones(item, item.arguments, setup.zones)
        for zone in self._zones:
            if zone != domain and not names.is_in_zones(zone, REVERSE_ZONES):
                raise item.error(
                    f"the cluster domain is {domain}, not {zone or '.'}; use `rewrite` to serve another domain"
                )
        self._pods = (f"pod.{domain}",)
        self._has_pods = False
        self._ttl_s = wire.DEFAULT_TTL_S
        self._fallthrough: arguments.Zones = ()
        for option in item.options:
            match option.tokens:
                case ("pods", "insecure" | "disabled" as mode):
                    self._has_pods = mode == "insecure"
                case ("pods", *_):
                    raise option.error("only `insecure` and `disabled` are supported")
                case ("ttl", word):
                    self._ttl_s = arguments.parse_number(option, word, 0, MAX_TTL_S)
                case ("fallthrough", *words):
                    self._fallthrough = arguments.parse_zones(option, words)
                case ("upstream", *_):
                    pass  # Accepted for old Corefiles; CNAME targets are always resolved.
                case _:
                    raise arguments.unsupported_error(option, "pods ttl fallthrough")

    async def __call__(self, exchange: QueryContext, question: wire.Question) -> bytes:
        name, env = question.normalized_name, self._env
        apex = names.longest_matching_zone(name, self._zones)
        if apex is None:
            return await self._next_handler(exchange, question)
        if question.type in ("AXFR", "IXFR") or question.class_ not in ("IN", "ANY"):
            return wire.error_response(question, "REFUSED")
        found = env.zone.lookup(name, question.type)
        if found.outcome is LookupOutcome.OUT_OF_ZONE or (not self._has_pods and names.is_in_zones(name, self._pods)):
            found = NXDOMAIN
        if question.type == "SOA" and env.zone.is_in_domain(name):
            found = NODATA  # CoreDNS does not check that the name exists.
        if found.outcome is LookupOutcome.NXDOMAIN and names.is_in_zones(name, self._fallthrough):
            return await self._next_handler(exchange, question)
        choose = partial(exchange.effects.choose, env.host.rng)
        reply = wire.render_response(
            question, found, env.zone, choose, self._ttl_s, apex=apex, recursion=exchange.recursion_available
        )
        if found.external_target:
            reply = wire.append_cname_target(reply, await env.resolve_name(exchange, question, found.external_target))
        exchange.plugin = "kubernetes"
        return reply
