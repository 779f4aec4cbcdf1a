"""The `forward` plugin, which sends queries to upstream resolvers. In its own server block it forms a stub domain."""

from __future__ import annotations

import itertools
from typing import Final

from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import Exchange
from argosy.control_plane.dns.plugins.base import Handler, Setup, Surroundings
from argosy.control_plane.dns.upstream import MAX_PENDING, Busy, Server, parse_server

RESOLV_CONF: Final = "/etc/resolv.conf"
MAX_SERVERS: Final = 15
TLS_PORT: Final = 853
_OPTIONS: Final = (
    "except force_tcp prefer_udp policy max_concurrent next failover tls tls_servername max_fails health_check expire"
)


def forward(setup: Setup) -> Handler:
    """Chain the `forward` directives, so that the first one whose zone matches handles a query."""
    handler = setup.following
    for position, item in enumerate(reversed(setup.directives)):
        handler = _Forward(item, setup.around, handler, is_last=position == 0)
    return handler


class _Forward:
    def __init__(self, item: Directive, around: Surroundings, following: Handler, *, is_last: bool) -> None:
        self._around, self._following, self._is_last = around, following, is_last
        zone, *targets = arguments.counted(item, 2, MAX_SERVERS + 1)
        self._zones = arguments.zones(item, [zone])
        self._excepted: arguments.Zones = ()
        self._ways: set[str] = set()
        self._policy = "random"
        self._room = MAX_PENDING
        self._next: list[str] = []
        self._failover: list[str] = []
        self._tls_name = ""
        for option in item.options:
            self._take(option)
        self._servers = [server for target in targets for server in self._target(item, target)]
        self._turns = itertools.count()

    def _take(self, option: Directive) -> None:
        match option.words:
            case ("except", _, *_):
                self._excepted += arguments.zones(option, option.arguments)
            case ("force_tcp" | "prefer_udp" as way,):
                self._ways.add(way)
            case ("policy", "random" | "round_robin" | "sequential" as policy):
                self._policy = policy
            case ("max_concurrent", word):
                self._room = arguments.number(option, word) or MAX_PENDING
            case ("next" | "failover" as name, _, *_):
                codes = [wire.RCODES[arguments.rcode(option, word)] for word in option.arguments]
                (self._next if name == "next" else self._failover).extend(codes)
            case ("tls_servername", name):
                self._tls_name = name
            case ("tls", _, *_):
                raise option.error("certificate files are not supported: the system's CAs are used instead")
            case ("tls",) | ("max_fails" | "health_check" | "expire", _, *_):
                pass  # Ignored: no connections are kept, and `Upstream` detects unhealthy servers from real queries.
            case _:
                raise arguments.unsupported(option, _OPTIONS)

    def _target(self, item: Directive, word: str) -> list[Server]:
        if word == RESOLV_CONF:
            return list(self._around.resolvers)
        try:
            if not word.startswith("tls://"):
                return [parse_server(word.removeprefix("dns://"))]
            address, _, own = word.removeprefix("tls://").partition("%")
            name, _, port = own.partition(":")
            server = parse_server(address, arguments.number(item, port, 1, 65_535) if port else TLS_PORT)
        except ValueError:
            raise item.error(f"invalid upstream {word}: expected IP, IP:PORT, tls://IP or {RESOLV_CONF}") from None
        return [server._replace(tls_name=name or self._tls_name or server.host)]

    async def __call__(self, exchange: Exchange, question: wire.Question) -> bytes:
        if not names.within(question.normal, self._zones) or names.within(question.normal, self._excepted):
            return await self._following(exchange, question)
        if not self._servers:
            return wire.refuse(question, "REFUSED")
        try:
            reply = await self._ask(exchange, question)
        except Busy:
            self._around.metrics.rejected += 1
            return wire.refuse(question, "REFUSED")
        if reply is None:
            return wire.refuse(question, "SERVFAIL")
        if wire.rcode(reply) in self._next and not self._is_last:
            return await self._following(exchange, question)
        exchange.plugin = "forward"
        return reply

    async def _ask(self, exchange: Exchange, question: wire.Question) -> bytes | None:
        """Query the upstreams in policy order; None if none responds. Raises Busy if too many are in flight."""
        if not self._room:
            raise Busy
        count, upstream = len(self._servers), self._around.upstream
        start = 0
        if self._policy != "sequential":
            start = self._around.host.rng.randrange(count) if self._policy == "random" else next(self._turns) % count
        servers = self._servers[start:] + self._servers[:start]
        udp = "force_tcp" not in self._ways and (exchange.udp or "prefer_udp" in self._ways)
        self._room -= 1
        try:
            reply = await upstream.ask(question.data, servers, udp=udp, failover=self._failover)
            if udp and reply is not None and "prefer_udp" in self._ways and wire.is_truncated(reply):
                reply = await upstream.ask(question.data, servers, udp=False, failover=self._failover)
            return reply
        finally:
            self._room += 1
