"""The `forward` plugin, which sends queries to upstream resolvers. In its own server block it forms a stub domain."""

import itertools
from typing import Final

from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import QueryContext
from argosy.control_plane.dns.plugins.base import Handler, PluginEnvironment, PluginSetup
from argosy.control_plane.dns.upstream import MAX_PENDING_QUERIES, TooManyQueriesError, UpstreamServer, parse_server

RESOLV_CONF: Final = "/etc/resolv.conf"
MAX_SERVERS: Final = 15
MAX_OWN_FORWARDS: Final = 4
"""How often a query may be forwarded to this server itself before that counts as a loop."""
TLS_PORT: Final = 853
_OPTIONS: Final = (
    "except force_tcp prefer_udp policy max_concurrent next failover tls tls_servername max_fails health_check expire"
)


def build_forward_handler(setup: PluginSetup) -> Handler:
    """Build the query handler for all `forward` directives of a Corefile server block.

    The first directive whose zone matches a query handles it.
    """
    handler = setup.next_handler
    for position, item in enumerate(reversed(setup.directives)):
        handler = _Forward(item, setup.env, handler, is_last=position == 0)
    return handler


class _Forward:
    def __init__(self, item: Directive, env: PluginEnvironment, next_handler: Handler, *, is_last: bool) -> None:
        self._env, self._next_handler, self._is_last = env, next_handler, is_last
        zone, *targets = arguments.require_arguments(item, 2, MAX_SERVERS + 1)
        self._zones = arguments.parse_zones(item, [zone])
        self._excepted: arguments.Zones = ()
        self._transport_options: set[str] = set()
        self._policy = "random"
        self._free_slots = MAX_PENDING_QUERIES
        self._next: list[str] = []
        self._failover: list[str] = []
        self._tls_name = ""
        for option in item.options:
            self._apply_option(option)
        self._servers = [server for target in targets for server in self._target(item, target)]
        self._turns = itertools.count()

    def _apply_option(self, option: Directive) -> None:
        match option.tokens:
            case ("except", _, *_):
                self._excepted += arguments.parse_zones(option, option.arguments)
            case ("force_tcp" | "prefer_udp" as way,):
                self._transport_options.add(way)
            case ("policy", "random" | "round_robin" | "sequential" as policy):
                self._policy = policy
            case ("max_concurrent", word):
                self._free_slots = arguments.parse_number(option, word) or MAX_PENDING_QUERIES
            case ("next" | "failover" as name, _, *_):
                codes = [wire.RCODES[arguments.parse_rcode(option, word)] for word in option.arguments]
                (self._next if name == "next" else self._failover).extend(codes)
            case ("tls_servername", name):
                self._tls_name = name
            case ("tls", _, *_):
                raise option.error("certificate files are not supported: the system's CAs are used instead")
            case ("tls",) | ("max_fails" | "health_check" | "expire", _, *_):
                pass  # Ignored: no connections are kept, and `Upstream` detects unhealthy servers from real queries.
            case _:
                raise arguments.unsupported_error(option, _OPTIONS)

    def _target(self, item: Directive, word: str) -> list[UpstreamServer]:
        if word == RESOLV_CONF:
            return list(self._env.resolvers)
        try:
            if not word.startswith("tls://"):
                return [parse_server(word.removeprefix("dns://"))]
            address, _, own = word.removeprefix("tls://").partition("%")
            name, _, port = own.partition(":")
            server = parse_server(address, arguments.parse_number(item, port, 1, 65_535) if port else TLS_PORT)
        except ValueError:
            raise item.error(f"invalid upstream {word}: expected IP, IP:PORT, tls://IP or {RESOLV_CONF}") from None
        return [server._replace(tls_name=name or self._tls_name or server.host)]

    async def __call__(self, exchange: QueryContext, question: wire.Question) -> bytes:
        if not names.is_in_zones(question.normalized_name, self._zones) or names.is_in_zones(
            question.normalized_name, self._excepted
        ):
            return await self._next_handler(exchange, question)
        if not self._servers:
            return wire.error_response(question, "REFUSED")
        await exchange.effects.prepare_to_wait()
        try:
            reply = await self._query_upstreams(exchange, question)
        except TooManyQueriesError:
            self._env.metrics.rejected_forwards += 1
            return wire.error_response(question, "REFUSED")
        if reply is None:
            return wire.error_response(question, "SERVFAIL")
        if wire.response_code(reply) in self._next and not self._is_last:
            return await self._next_handler(exchange, question)
        exchange.plugin = "forward"
        return reply

    async def _query_upstreams(self, exchange: QueryContext, question: wire.Question) -> bytes | None:
        """Send the query to this `forward` directive's upstream resolvers, and return the response, or None if none
        responds.

        The directive's `policy` (sequential, random or round robin) decides which resolver is tried first. Raises
        TooManyQueriesError if too many queries are in flight.
        """
        if not self._free_slots:
            raise TooManyQueriesError
        count, upstream = len(self._servers), self._env.upstream
        start = 0
        if self._policy != "sequential":
            start = self._env.host.rng.randrange(count) if self._policy == "random" else next(self._turns) % count
        servers = self._servers[start:] + self._servers[:start]
        udp = "force_tcp" not in self._transport_options and (
            exchange.is_udp or "prefer_udp" in self._transport_options
        )
        own = [server for server in servers if self._env.is_own_server(server)]
        # Queries to this server stay in the process, where their depth reveals a loop.
        if own and exchange.lookup_depth < MAX_OWN_FORWARDS:
            servers = servers[: servers.index(own[0])]
        else:
            own = []
        self._free_slots -= 1
        try:
            reply = await upstream.send_query(question.data, servers, udp=udp, failover=self._failover)
            if udp and reply is not None and "prefer_udp" in self._transport_options and wire.is_truncated(reply):
                reply = await upstream.send_query(question.data, servers, udp=False, failover=self._failover)
            if own and (reply is None or wire.response_code(reply) in self._failover):
                return await self._env.resolve_name(exchange, question, wire.name_to_text(question.name))
            return reply
        finally:
            self._free_slots += 1
