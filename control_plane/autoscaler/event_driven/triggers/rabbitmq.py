"""The `rabbitmq` trigger, which scales on queue length or message rates.

AMQP provides only the length of one queue. The management API also provides rates and can combine several queues. The
modes and their formulas are KEDA's (`pkg/scalers/rabbitmq_scaler.go`).
"""

from __future__ import annotations

import logging
import statistics
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import SplitResult, parse_qsl, quote, unquote, urlencode

import orjson

from argosy.control_plane.autoscaler.event_driven.triggers import web
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import OF_TLS, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    Goal,
    Reach,
    Reading,
    TriggerFailure,
    talking_to,
)

LENGTH: Final = "QueueLength"
MODES: Final = (LENGTH, "MessageRate", "DeliverGetRate", "PublishedToDeliveredRatio", "ExpectedQueueConsumptionTime")
OPERATIONS: Final[dict[str, Callable[[Sequence[float]], float]]] = {"sum": sum, "avg": statistics.fmean, "max": max}
DEFAULT_LENGTH: Final = 20
_NAMES: Final = (
    *("host", "protocol", "vhostName", "queueName", "mode", "value", "activationValue", "queueLength"),
    *("useRegex", "pageSize", "operation", "excludeUnacknowledged", "timeout"),
    *("username", "password", "tls", "unsafeSsl", "metricName"),
)
_REFUSED: Final = (
    "workloadIdentityResource",
    "oauthTokenURI",
    "clientID",
    "clientSecret",
    "scopes",
    "endpointParams",
)
_OF_CONNECTION: Final = ("heartbeat", "connection_timeout", "channel_max")
"""URL query parameters that are accepted and ignored, because each connection sends only one request."""


@dataclass(frozen=True)
class AmqpTrigger:
    host: str
    port: int
    vhost: str
    queue: str
    goal: Goal
    login: tuple[str, str] | None = field(repr=False)
    """The user and password, or None to authenticate with the client certificate."""
    tls: Tls | None

    async def read(self, reach: Reach) -> list[Reading]:
        import aiormq
        from yarl import URL

        # Silence the library: the errors it logs are also raised and end up in the object's status.
        logging.getLogger("aiormq").setLevel(logging.CRITICAL)
        host, port = reach.services.resolve(self.host, self.port)
        user, password = self.login or ("", "")
        url = URL.build(
            scheme="amqps" if self.tls else "amqp",
            host=host,
            port=port,
            query={"auth": "plain" if self.login else "external", "name": f"keda-{reach.namespace}-{reach.name}"},
        )
        async with talking_to(f"{self.host}:{self.port}"):
            context = context_of(self.tls, self.host) if self.tls else None
            connection = aiormq.Connection(
                url.with_user(user or None).with_password(password or None), context=context
            )
            connection.vhost = self.vhost
            try:
                await connection.connect()
                channel = await connection.channel(publisher_confirms=False)
                found = await channel.queue_declare(self.queue, passive=True)
            except aiormq.AMQPConnectionError as error:
                # Raise the cause: aiormq keeps only a TLS error's number, which then looks like a system errno.
                raise (error.__cause__ if isinstance(error.__cause__, OSError) else error) from None
            finally:
                await connection.close()
        return [self.goal.reading(found.message_count or 0)]


@dataclass(frozen=True)
class ManagementTrigger:
    server: web.WebServer
    target: str
    """The API path of one queue, or of a queue list together with its query string."""
    mode: str
    goal: Goal
    counted: str
    """The response field that holds a queue's length."""
    operation: str = ""
    """The key of OPERATIONS that combines a list of queues, or empty for a single queue."""

    async def read(self, reach: Reach) -> list[Reading]:
        body = await self.server.get(reach, self.target)
        try:
            found = orjson.loads(body)
            if self.operation and found["page_count"] > 1:
                raise TriggerFailure("regex matches more queues than can be recovered at once: raise pageSize")
            rows = [self._figures(queue) for queue in (found["items"] if self.operation else [found])]
        except (ValueError, TypeError, KeyError, AttributeError):
            raise TriggerFailure(f"{self.server.host}: the response is not from RabbitMQ's management API") from None
        combine = OPERATIONS[self.operation or "sum"]
        messages, published, delivered = map(combine, zip(*rows or [(0.0, 0.0, 0.0)], strict=True))
        return [self._reading(int(messages), published, delivered)]

    def _figures(self, queue: Any) -> tuple[float, float, float]:
        """Return a queue's length, publish rate and delivery rate. A new queue has no statistics yet."""
        stats = queue.get("message_stats") or {}
        published, delivered = (stats.get(f"{way}_details", {}).get("rate", 0) for way in ("publish", "deliver_get"))
        return float(queue.get(self.counted, 0)), float(published), float(delivered)

    def _reading(self, messages: int, published: float, delivered: float) -> Reading:
        """Compute the reading for the trigger's mode. The rates are per second.

        Work that is not being consumed makes the trigger active, even though no ratio can be computed.
        """
        goal = self.goal
        match self.mode:
            case "MessageRate":
                return goal.reading(published, active=max(published, messages) > goal.activation)
            case "DeliverGetRate":
                return goal.reading(delivered)
            case "PublishedToDeliveredRatio" if published:
                return (
                    goal.reading(published / delivered) if delivered else goal.reading(goal.activation, active=True)
                )
            case "ExpectedQueueConsumptionTime" if messages:
                if not delivered:
                    return goal.reading(goal.activation, active=True)
                return goal.reading((published - delivered + messages) / delivered)
        return goal.reading(messages if self.mode == LENGTH else 0)


def parse(given: Parameters) -> AmqpTrigger | ManagementTrigger:
    given.check_with_secrets(_NAMES, OF_TLS, _REFUSED)
    protocol = given.choice("protocol", "auto", "amqp", "http")
    schemes = ("amqp", "amqps", "http", "https") if protocol == "auto" else (protocol, f"{protocol}s")
    url = web.url_of(given, "host", schemes)
    wants_tls = given.choice("tls", "disable", "enable") == "enable" or (
        given.tls().is_given and not given.text("tls")
    )
    if wants_tls and not url.scheme.endswith("s"):
        raise given.unused_tls(f"host must begin with {url.scheme}s://")
    for name, _ in parse_qsl(url.query):
        if name not in _OF_CONNECTION:
            raise given.wrong("host", f"has {name} in its query, which is not supported")
    user, password = given.text("username"), given.exact("password")
    if bool(user) != bool(password):
        raise given.wrong("username", "and password must be given together")
    login = (user, password) if user else None
    return _amqp(given, url, login) if url.scheme.startswith("amqp") else _management(given, url, login)


def _goal(given: Parameters) -> tuple[str, Goal]:
    if not given.text("mode") and not given.text("value"):
        return LENGTH, given.goal("queueLength", "activationValue", DEFAULT_LENGTH)
    if given.text("queueLength"):
        raise given.wrong("queueLength", "is deprecated and cannot be combined with mode and value")
    given.require("mode")
    return given.choice("mode", *MODES), given.goal("value", "activationValue")


def _amqp(given: Parameters, url: SplitResult, login: tuple[str, str] | None) -> AmqpTrigger:
    mode, goal = _goal(given)
    needs_http = {name: given.flag(name) for name in ("useRegex", "excludeUnacknowledged")}
    for name, is_asked in {**needs_http, "mode": mode != LENGTH, "timeout": bool(given.text("timeout"))}.items():
        if is_asked:
            raise given.wrong(name, "needs the management API: a host that begins with http:// or https://")
    tls = given.tls() if url.scheme == "amqps" else None
    if login is None and (url.password is not None or tls is None or not tls.certificate):
        login = (unquote(url.username or "guest"), unquote(url.password or "guest"))
    return AmqpTrigger(
        *web.address_of(given, "host", url, 5671 if tls else 5672),
        given.text("vhostName") or unquote(url.path[1:]) or "/",
        given.require("queueName"),
        goal,
        login,
        tls,
    )


def _management(given: Parameters, url: SplitResult, login: tuple[str, str] | None) -> ManagementTrigger:
    # The last path segment is the virtual host, and the rest is the prefix of the API.
    prefix, _, last = url.path.rpartition("/")
    vhost = given.text("vhostName") or unquote(last) or "/"
    queues, name = f"{prefix.rstrip('/')}/api/queues/{quote(vhost, safe='')}", given.require("queueName")
    target, operation = f"{queues}/{quote(name, safe='')}", ""
    if given.flag("useRegex"):
        query = {"page": 1, "use_regex": "true", "name": name, "page_size": given.number("pageSize", 100, 1)}
        target, operation = f"{queues}?{urlencode(query)}", given.choice("operation", *OPERATIONS)
    return ManagementTrigger(
        web.server_of(given, "host", url, web.basic(*login) if login else {}),
        target,
        *_goal(given),
        "messages_ready" if given.flag("excludeUnacknowledged") else "messages",
        operation,
    )
