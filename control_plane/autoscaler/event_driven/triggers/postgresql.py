"""The `postgresql` trigger, which scales on the result of a query.

Both libpq connection string formats are supported. They are parsed here, not by the driver, so that their author
cannot reach this machine's files and sockets. Certificates come from the authentication's `ca`, `cert` and `key`.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final
from urllib.parse import parse_qsl, unquote

from argosy.control_plane.autoscaler.event_driven.triggers.database import DatabaseTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import OF_TLS, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Reach, Reading, need_library, talking_to

SSL_MODES: Final = ("disable", "allow", "prefer", "require", "verify-ca", "verify-full")
_NAMES: Final = (
    *("query", "targetQueryValue", "activationTargetQueryValue", "metricName"),
    *("connection", "host", "port", "userName", "password", "dbName", "sslmode"),
)
_SETTINGS: Final = ("application_name", "options", "search_path", "statement_timeout", "timezone", "TimeZone")
"""The connection string keywords that are passed to the server unchanged."""
_KEYWORDS: Final = ("host", "port", "user", "password", "dbname", "sslmode", "connect_timeout", *_SETTINGS)
_URL: Final = re.compile(
    r"postgres(?:ql)?://(?:([^:@/]*)(?::([^/]*))?@)?(\[[^\]]*\]|[^:/?]*)(?::([^/?]*))?(?:/([^?]*))?(?:\?(.*))?"
)
_PAIR: Final = re.compile(r"\s*(\w+)\s*=\s*(?:'((?:[^'\\]|\\.)*)'|((?:[^\s\\]|\\.)*))")


@dataclass(frozen=True)
class PostgresTrigger(DatabaseTrigger):
    settings: Mapping[str, str]

    async def read(self, reach: Reach) -> list[Reading]:
        endpoint = reach.services.resolve(self.host, self.port)
        async with talking_to(f"{self.host}:{self.port}"):
            connection = await self._connect(*endpoint)
            try:
                row = await connection.fetchrow(self.query)
                await connection.close()
            finally:
                connection.terminate()
        return self.readings(row)

    async def _connect(self, host: str, port: int) -> Any:
        import asyncpg

        arguments = {
            "host": host, "port": port, "user": self.user, "password": self.password, "database": self.database,
            "server_settings": dict(self.settings),
            # Named prepared statements do not work through PgBouncer.
            "statement_cache_size": 0,
        }  # fmt: skip
        if self.tls is not None:
            try:
                return await asyncpg.connect(**arguments, ssl=context_of(self.tls, self.host))
            except (ConnectionError, asyncpg.InvalidAuthorizationSpecificationError) as error:
                if self.needs_tls or isinstance(error, asyncpg.InvalidPasswordError):
                    raise
        return await asyncpg.connect(**arguments, ssl=False)


def parse(given: Parameters) -> PostgresTrigger:
    given.check_with_secrets(_NAMES, OF_TLS)
    name = "connection" if given.text("connection") else "host"
    words = _of_connection(given) if name == "connection" else _of_parameters(given)
    mode, host = words.get("sslmode") or "prefer", words.get("host", "")
    if mode not in SSL_MODES:
        raise given.wrong("sslmode", f"must be one of {', '.join(SSL_MODES)}")
    if not words.get("user"):
        raise given.wrong(name, "must name a user")
    bracketed = f"[{host}]" if ":" in host and not host.startswith("[") else host
    trigger = PostgresTrigger(
        *given.address(name, f"{bracketed}:{words.get('port') or 5432}"),
        words["user"],
        words.get("password") or given.exact("password"),
        words.get("dbname") or words["user"],
        _tls(given, mode),
        mode not in ("allow", "prefer") or given.tls().is_given,
        given.require("query"),
        given.goal("targetQueryValue", "activationTargetQueryValue"),
        {key: value for key, value in words.items() if key in _SETTINGS},
    )
    need_library("asyncpg", given.where)
    return trigger


def _tls(given: Parameters, mode: str) -> Tls | None:
    """Return the TLS settings for an sslmode. As in libpq, a supplied CA is verified in the weaker modes too."""
    tls = given.tls()
    if mode == "disable":
        if tls.is_given:
            raise given.unused_tls("sslmode is disable")
        return None
    return replace(tls, unsafe=not tls.ca and not mode.startswith("verify"), checks_name=mode == "verify-full")


def _of_parameters(given: Parameters) -> dict[str, str]:
    names = {"host": "host", "port": "port", "user": "userName", "dbname": "dbName", "sslmode": "sslmode"}
    return {keyword: given.require(name) for keyword, name in names.items()}


def _of_connection(given: Parameters) -> dict[str, str]:
    """Parse the connection string into libpq keywords.

    Raises TriggerError if it is invalid. The message may quote a keyword but never a value.
    """
    text = given.text("connection")
    if url := _URL.fullmatch(text):
        *parts, query = url.groups("")
        words = dict(zip(("user", "password", "host", "port", "dbname"), map(unquote, parts), strict=True))
        words |= parse_qsl(query)
    elif _PAIR.sub("", text):
        raise given.wrong("connection", "must be postgresql://USER:PASSWORD@HOST:PORT/NAME or KEYWORD=VALUE …")
    else:
        words = {key: re.sub(r"\\(.)", r"\1", quoted or plain) for key, quoted, plain in _PAIR.findall(text)}
    for keyword in words:
        if keyword in ("sslrootcert", "sslcert", "sslkey"):
            raise given.wrong(
                "connection",
                f"has {keyword}, but files are not supported: provide ca, cert and key through an authenticationRef",
            )
        if keyword not in _KEYWORDS:
            raise given.wrong("connection", f"has {keyword}, which is not supported")
    mode = given.text("sslmode")
    if mode and words.setdefault("sslmode", mode) != mode:
        raise given.wrong("sslmode", "conflicts with the value in the connection string: set it in only one place")
    return words
