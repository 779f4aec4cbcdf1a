"""The `redis` trigger, which scales on the length of a list, set, sorted set or hash."""

from __future__ import annotations

from dataclasses import dataclass, field
from types import SimpleNamespace
from typing import TYPE_CHECKING, Any, cast

from argosy.base import extra
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    Goal,
    Reach,
    Reading,
    TriggerFailure,
    talking_to,
)

if TYPE_CHECKING:
    from redis.asyncio import Redis


@dataclass(frozen=True)
class RedisTrigger:
    host: str
    port: int
    list_name: str
    goal: Goal
    """The target number of queued items per replica."""
    database: int = 0
    username: str = ""
    password: str = field(default="", repr=False)
    tls: Tls | None = None

    async def read(self, reach: Reach) -> list[Reading]:
        host, port = reach.services.resolve(self.host, self.port)
        async with talking_to(f"{self.host}:{self.port}"):
            return [self.goal.reading(await length(self, host, port))]


def parse(given: Parameters) -> RedisTrigger:
    given.check(
        ("address", "listName", "listLength", "activationListLength", "databaseIndex", "username"),
        more=("addresses", "host", "hosts", "port", "ports", "password", "enableTLS", "unsafeSsl"),
        refused=("sentinelMaster", "sentinelUsername", "sentinelPassword"),
    )
    host, port = given.text("host", "hosts"), given.text("port", "ports")
    address = f"{host}:{port}" if host and port else given.require("address", "addresses")
    encrypted = given.flag("enableTLS") or given.choice("tls", "disable", "enable") == "enable"
    if not given.text("enableTLS", "tls") and given.tls().is_given:
        raise given.unused_tls("set enableTLS to true")
    return RedisTrigger(
        *given.address("address", address),
        given.require("listName"),
        Goal(given.number("listLength", 5, 1), given.number("activationListLength", 0, 0), given.is_total),
        given.number("databaseIndex", 0, 0),
        given.text("username"),
        given.exact("password"),
        given.tls() if encrypted else None,
    )


async def length(trigger: RedisTrigger, host: str, port: int) -> int:
    """Return the key's length over a new connection; polls are too rare to keep one open.

    Raises RedisError if the request fails, and TriggerFailure or ValueError if the key has no valid length.
    """
    client = _client(trigger, host, port)
    try:
        found = await _count(client, trigger.list_name)
    finally:
        await client.aclose()
    if not isinstance(found, int) or found < 0:
        raise ValueError(f"invalid length {found!r}")
    return found


async def _count(client: Redis, name: str) -> object:
    found: Any = await client.type(name)
    kind = found.decode() if isinstance(found, bytes) else str(found)
    counts = {
        "list": client.llen,
        "none": client.llen,
        "set": client.scard,
        "zset": client.zcard,
        "hash": client.hlen,
    }
    if kind not in counts:
        raise TriggerFailure(f"{name} is a {kind}, which has no length")
    count: object = await counts[kind](name)
    return count


def _client(trigger: RedisTrigger, host: str, port: int) -> Redis:
    from redis.asyncio import Connection, ConnectionPool, Redis, SSLConnection

    class Encrypted(SSLConnection):
        """Uses the trigger's TLS context, which redis has no option for: it reads client certificates from files.

        The base class always uses TLS, so no change in redis can turn this into a plain connection.
        """

        def __init__(self, **options: Any) -> None:
            super().__init__(**options)
            if not callable(getattr(getattr(self, "ssl_context", None), "get", None)):
                raise TriggerFailure(
                    "this version of redis cannot be given the trigger's TLS settings; "
                    f"run: {extra.install_command('cluster')}"
                )
            self.ssl_context = cast("Any", SimpleNamespace(get=lambda: context))

    context = context_of(trigger.tls, trigger.host) if trigger.tls is not None else None
    pool = ConnectionPool(
        connection_class=Connection if context is None else Encrypted,
        host=host,
        port=port,
        protocol=2,  # RESP3 starts with HELLO, which Redis before 6 and many proxies reject.
        db=trigger.database,
        username=trigger.username or None,
        password=trigger.password or None,
    )
    return Redis.from_pool(pool)
