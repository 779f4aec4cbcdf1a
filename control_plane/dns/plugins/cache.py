"""The `cache` plugin, an LRU cache that keeps responses for their TTL, within configured bounds."""

from collections import OrderedDict
from dataclasses import dataclass, field, replace
from typing import Final

from dns.rdatatype import OPT
from dns.rdtypes.ANY.SOA import SOA

from argosy.control_plane.dns import names, wire
from argosy.control_plane.dns.corefile import arguments
from argosy.control_plane.dns.corefile.syntax import Directive
from argosy.control_plane.dns.exchange import QueryContext
from argosy.control_plane.dns.message import FLAG_CD, FLAG_RD, Message
from argosy.control_plane.dns.plugins.base import PluginSetup

DEFAULT_CAPACITY: Final = 9984
MAX_CAPACITY: Final = 100_000
MAX_CACHED_RESPONSE_BYTES: Final = 4096
"""The largest response that is cached, so that the capacity also bounds memory use."""
FAILURE_RCODES: Final = ("SERVFAIL", "NOTIMP")

_Key = tuple[str, str, str, bool, bool]


@dataclass(slots=True)
class _Entry:
    data: bytes
    stored_s: float
    ttl_s: float
    used_s: float
    uses: int = 0
    """The number of consecutive hits without a long gap, which decides on prefetching."""
    is_refreshing: bool = False


@dataclass
class _Store:
    """The cached DNS responses of one class, either successful or negative, with their TTL and capacity limits."""

    name: str
    max_ttl_s: int
    min_ttl_s: int = 5
    capacity: int = DEFAULT_CAPACITY
    disabled: arguments.Zones = ()
    entries: OrderedDict[_Key, _Entry] = field(default_factory=OrderedDict)


class CachePlugin:
    """The Corefile's `cache` plugin, which caches successful and negative DNS responses."""

    def __init__(self, setup: PluginSetup) -> None:
        self._env, self._next_handler = setup.env, setup.next_handler
        item = setup.single_directive()
        words = list(item.arguments)
        most_s = arguments.parse_number(item, words.pop(0), 1) if words and words[0].lstrip("-").isdigit() else 0
        self._zones = arguments.parse_zones(item, words, setup.zones)
        self._stores = {"success": _Store("success", most_s or 3600), "denial": _Store("denial", most_s or 1800)}
        self._failure_s, self._stale_s, self._verifies, self._keeps_ttl = 5.0, 0.0, False, False
        self._prefetch_hits, self._gap_s, self._share = 0, 60.0, 0.1
        for option in item.options:
            self._apply_option(option)
        success, denial = (store.disabled for store in self._stores.values())
        self._never_cached = tuple(zone for zone in success if names.is_in_zones(zone, denial))
        self._env.metrics.cache_size_getters.append(self._sizes)

    def _apply_option(self, option: Directive) -> None:
        match option.tokens:
            case ("success" | "denial" as name, *_):
                capacity, *ttls = arguments.require_arguments(option, 1, 3)
                store = self._stores[name]
                store.capacity = arguments.parse_number(option, capacity, 0, MAX_CAPACITY)
                store.max_ttl_s = arguments.parse_number(option, ttls[0], 1) if ttls else store.max_ttl_s
                store.min_ttl_s = arguments.parse_number(option, ttls[1]) if ttls[1:] else store.min_ttl_s
            case ("disable", "success" | "denial" as name, *words):
                self._stores[name].disabled += arguments.parse_zones(option, words)
            case ("servfail", word):
                self._failure_s = arguments.parse_duration_s(option, word)
            case ("keepttl",):
                self._keeps_ttl = True
            case ("prefetch", *_):
                amount, *rest = arguments.require_arguments(option, 1, 3)
                self._prefetch_hits = arguments.parse_number(option, amount)
                for word in rest:
                    if word.endswith("%"):
                        self._share = arguments.parse_number(option, word[:-1], 10, 90) / 100
                    else:
                        self._gap_s = arguments.parse_duration_s(option, word)
            case ("serve_stale",) | ("serve_stale", _) | ("serve_stale", _, "immediate" | "verify"):
                self._stale_s = arguments.parse_duration_s(option, (*option.arguments, "1h")[0])
                self._verifies = option.tokens[-1] == "verify"
            case _:
                raise arguments.unsupported_error(
                    option, "success denial disable servfail keepttl prefetch serve_stale"
                )

    def _sizes(self) -> dict[str, int]:
        return {name: len(store.entries) for name, store in self._stores.items()}

    async def __call__(self, exchange: QueryContext, question: wire.Question) -> bytes:
        if not names.is_in_zones(question.normalized_name, self._zones):
            return await self._next_handler(exchange, question)
        effects = exchange.effects
        effects.cache_requests += 1
        if names.is_in_zones(question.normalized_name, self._never_cached):
            return await self._next_handler(exchange, question)
        key, now_s = _key(question), self._env.host.clock.monotonic()
        store = next((store for store in self._stores.values() if key in store.entries), None)
        if store is None or now_s >= (entry := store.entries[key]).stored_s + entry.ttl_s + self._stale_s:
            return await self._fetch(exchange, question)
        store.entries.move_to_end(key)
        entry.uses, entry.used_s = entry.uses + 1 if now_s - entry.used_s < self._gap_s else 1, now_s
        left_s = entry.stored_s + entry.ttl_s - now_s
        if left_s <= 0 or self._prefetch_hits:
            effects.forbid_repeating()  # Each such hit counts towards a refresh.
        # The response changes when its TTL is rounded to the next lower second. Repeats skip the LRU order.
        effects.same_until_s = min(effects.same_until_s, now_s + left_s - max(0.0, round(left_s) - 0.5))
        if left_s <= 0 and self._verifies:
            reply = await self._fetch(exchange, question)
            if wire.response_code(reply) in ("NOERROR", "NXDOMAIN"):
                return reply
        elif not entry.is_refreshing and (left_s <= 0 or self._should_prefetch(entry, left_s)):
            entry.is_refreshing = True
            self._env.spawn(self._refresh(entry, replace(exchange), question))
        effects.cache_hits += (store.name,)
        exchange.plugin = "cache"
        return _adapt_response(
            question, entry.data, entry.ttl_s if self._keeps_ttl and left_s > 0 else max(left_s, 0)
        )

    def _should_prefetch(self, entry: _Entry, left_s: float) -> bool:
        return 0 < self._prefetch_hits <= entry.uses and left_s <= max(1.0, entry.ttl_s * self._share)

    async def _refresh(self, entry: _Entry, exchange: QueryContext, question: wire.Question) -> None:
        try:
            await self._fetch(exchange, question)
        finally:
            entry.is_refreshing = False

    async def _fetch(self, exchange: QueryContext, question: wire.Question) -> bytes:
        data = await self._next_handler(exchange, question)
        kind, key, now_s = wire.classify_response(data), _key(question), self._env.host.clock.monotonic()
        store = self._stores["success" if kind == "success" else "denial"]
        is_failure = wire.response_code(data) in FAILURE_RCODES
        if len(data) > MAX_CACHED_RESPONSE_BYTES or wire.is_truncated(data) or (kind == "error" and not is_failure):
            return data
        for other in self._stores.values():
            known = other.entries.get(key)
            if is_failure and known is not None and now_s < known.stored_s + known.ttl_s + self._stale_s:
                exchange.effects.forbid_repeating()
                return data  # Keep the cached response, which is more useful than a failure.
            other.entries.pop(key, None)
        reply = None if names.is_in_zones(question.normalized_name, store.disabled) else wire.try_parse_message(data)
        if reply is None or _fold_case(reply) != _fold_case(question.message):
            return data
        ttl_s = self._failure_s if is_failure else _ttl_s(reply, store)
        if not ttl_s:
            return data
        exchange.effects.forbid_repeating()  # The next query is a hit.
        store.entries[key] = _Entry(data, now_s, ttl_s, now_s)
        if len(store.entries) > store.capacity:
            store.entries.popitem(last=False)
        return _adapt_response(question, data, ttl_s)


def _key(question: wire.Question) -> _Key:
    return (
        question.normalized_name,
        question.type,
        question.class_,
        question.wants_dnssec,
        bool(question.message.flags & FLAG_CD),
    )


def _fold_case(message: Message) -> list[tuple[list[bytes], int, int]]:
    """Return a message's questions in a form that ignores the case of their names."""
    return [([label.lower() for label in name], kind, class_) for name, kind, class_ in message.questions]


def _ttl_s(reply: Message, store: _Store) -> int:
    """Return how many seconds to cache a response: its lowest TTL, clamped to the bounds of `store`.

    A negative response (NXDOMAIN or NODATA) without an SOA record gets 0 (RFC 2308, section 5).
    """
    negative = [record.data.minimum for record in reply.authority if isinstance(record.data, SOA)]
    if store.name == "denial" and not negative:
        return 0
    ttls = [*negative, *(record.ttl for record in (*reply.answer, *reply.authority))]
    return min(max(int(min(ttls)), store.min_ttl_s), store.max_ttl_s)


def _adapt_response(question: wire.Question, data: bytes, ttl_s: float) -> bytes:
    """Adapt a cached response to this client's query ID and name case, dropping another client's EDNS options."""
    reply = Message.parse(data)
    reply.id, reply.questions = question.message.id, question.message.questions
    reply.copy_flags(FLAG_RD, question.message.flags)
    reply.additional = [record for record in reply.additional if record.type != OPT]
    for record in reply.records():
        record.ttl = round(ttl_s)
    wire.add_opt_record(reply, question)
    return reply.to_wire()
