"""The `mysql` trigger, which scales on the result of a MySQL or MariaDB query.

Connection strings use the format of the Go driver that KEDA uses. As an extension, the authentication may supply
`ca`, `cert` and `key`.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from typing import Final
from urllib.parse import parse_qsl, unquote

from argosy.control_plane.autoscaler.event_driven.triggers.database import DatabaseTrigger
from argosy.control_plane.autoscaler.event_driven.triggers.parameters import FALSE, OF_TLS, TRUE, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import (
    TIMEOUT_S,
    Reach,
    Reading,
    TriggerFailure,
    talking_to,
)

_NAMES: Final = (
    *("query", "queryValue", "activationQueryValue", "metricName"),
    *("connectionString", "host", "port", "username", "password", "dbName"),
)
_DSN: Final = re.compile(r"(?:([^:]*)(?::(.*))?@)?tcp\(([^)]*)\)/([^?]*)(?:\?(.*))?")
_OF_DRIVER: Final = ("charset", "parseTime", "loc", "interpolateParams", "timeout", "readTimeout", "writeTimeout")
"""Driver options that are accepted and ignored: they do not affect reading one number under Argosy's own timeout."""
_THREADS: Final = ThreadPoolExecutor(32, "mysql")
"""A dedicated pool, because PyMySQL blocks and hung servers must not exhaust the process's shared threads."""


@dataclass(frozen=True)
class MysqlTrigger(DatabaseTrigger):
    async def read(self, reach: Reach) -> list[Reading]:
        endpoint = reach.services.resolve(self.host, self.port)
        async with talking_to(f"{self.host}:{self.port}"):
            row = await asyncio.get_running_loop().run_in_executor(_THREADS, self._first_row, *endpoint)
        return self.readings(row)

    def _first_row(self, host: str, port: int) -> Sequence[object] | None:
        import pymysql

        try:
            connection = pymysql.connect(
                host=host,
                port=port,
                user=self.user,
                password=self.password.encode(),
                database=self.database or None,
                # With neither option set, PyMySQL uses TLS if the server supports it.
                ssl=context_of(self.tls, self.host) if self.tls and self.needs_tls else None,
                ssl_disabled=self.tls is None,
                autocommit=True,
                init_command="SET SESSION sql_select_limit = 1",
                connect_timeout=TIMEOUT_S,
                read_timeout=TIMEOUT_S,
                write_timeout=TIMEOUT_S,
            )
            with connection, connection.cursor() as cursor:
                cursor.execute(self.query)
                row: Sequence[object] | None = cursor.fetchone()
                return row
        except pymysql.MySQLError as error:
            raise TriggerFailure(f"{self.host}:{self.port}: {error.args[-1] if error.args else error!r}") from None


def parse(given: Parameters) -> MysqlTrigger:
    given.check_with_secrets(_NAMES, OF_TLS)
    if text := given.text("connectionString"):
        found = _DSN.fullmatch(text)
        if found is None or not found[1]:
            raise given.wrong("connectionString", "must be USER:PASSWORD@tcp(HOST:PORT)/NAME")
        user, password, place, database, query = found.groups("")
        address, database = given.address("connectionString", place, 3306), unquote(database)
    else:
        user, password, database, query = given.require("username"), given.exact("password"), given.text("dbName"), ""
        address = given.address("host", f"{given.require('host')}:{given.text('port') or 3306}")
    return MysqlTrigger(
        *address,
        user,
        password,
        database,
        *_tls(given, dict(parse_qsl(query))),
        given.require("query"),
        given.goal("queryValue", "activationQueryValue"),
    )


def _tls(given: Parameters, options: dict[str, str]) -> tuple[Tls | None, bool]:
    """Return the TLS settings from a connection string's options, and whether TLS is required."""
    tls = given.tls()
    mode = options.pop("tls", "true" if tls.is_given else "false")
    for name in options:
        if name not in _OF_DRIVER:
            raise given.wrong("connectionString", f"has {name}, which is not supported")
    if mode in TRUE:
        return tls, True
    if mode in ("skip-verify", "preferred"):
        return replace(tls, unsafe=not tls.ca, checks_name=False), mode == "skip-verify" or tls.is_given
    if mode not in FALSE:
        raise given.wrong("connectionString", f"has tls={mode}, not one of true, false, skip-verify and preferred")
    if tls.is_given:
        raise given.unused_tls("the connectionString has tls=false")
    return None, False
