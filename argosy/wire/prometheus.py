"""Asks Prometheus' HTTP API. An answer that holds no numbers is an error, never a number.

The metrics server makes custom metrics of it, the event-driven scaler asks it what a trigger's query gives.
"""

from __future__ import annotations

import math
import re
import ssl
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import urlencode

import orjson

from argosy.base.errors import message_of
from argosy.wire.http import HttpClient, HttpError, Request, Response, Sink

MAX_ANSWER_BYTES: Final = 16 << 20
MAX_SERIES_BYTES: Final = 1 << 20
"""Of one series."""
SERIES_TIMEOUT_S: Final = 60.0
_LIST: Final = re.compile(rb'^\s*\{\s*"status"\s*:\s*"success"\s*,\s*"data"\s*:\s*\[')
_SERIES: Final = re.compile(rb'[\s,]*(\{(?:[^{}"]|"(?:[^"\\]|\\.)*")*\})')

Shape = tuple[str, frozenset[str]]
"""A series' name, and the names of its labels."""


class PrometheusError(Exception):
    """No sensible answer; the message says what was wrong."""


@dataclass(frozen=True)
class HttpCredentials:
    """How a server is spoken to that asks for more than a URL. `tls` is for https only."""

    headers: Mapping[str, str] = field(default_factory=dict)
    tls: ssl.SSLContext | None = None
    token_file: str = ""
    """Read for each request, as tokens are exchanged while servers run."""

    def head(self) -> dict[str, str]:
        """The headers of a request. Raises OSError."""
        if not self.token_file:
            return dict(self.headers)
        with open(self.token_file, encoding="ascii") as file:
            return {**self.headers, "Authorization": f"Bearer {file.read().strip()}"}


@dataclass(frozen=True)
class Value:
    labels: dict[str, str]
    value: float
    at_s: float

    @property
    def is_number(self) -> bool:
        return math.isfinite(self.value)


class Prometheus:
    """`url` is where the server is, such as http://10.77.0.9:9090/prefix."""

    def __init__(
        self,
        http: HttpClient,
        url: str,
        access: HttpCredentials | None = None,
        server_name: str = "",
        timeout_s: float = 10.0,
    ) -> None:
        """`server_name` is whose certificate is expected, where it is not the host of the URL."""
        self._http = http
        self._access = access or HttpCredentials()
        self._server_name = server_name
        self._url = url.rstrip("/")
        self._timeout_s = timeout_s

    async def series(self, selectors: Sequence[str], since_s: float, until_s: float) -> list[Shape]:
        """What kinds of series any selector takes, each once. Raises PrometheusError.

        The answer is read as it comes: a large server has a hundred megabytes of series, but few kinds of them.
        """
        query = urlencode([*(("match[]", item) for item in selectors), ("start", since_s), ("end", until_s)])
        shapes = Shapes()
        answer = await self._send(f"/api/v1/series?{query}", SERIES_TIMEOUT_S, shapes.feed)
        if not shapes.begun:
            _data(answer.status, shapes.rest)
            raise PrometheusError("the answer to a series request is no list")
        return list(shapes.found)

    async def query(self, promql: str, at_s: float, more: Mapping[str, str] | None = None) -> list[Value]:
        """An instant query, whose answer is a vector or one number. Values may be NaN or infinite.

        `more` are further parameters, for servers that want them.

        Raises PrometheusError.
        """
        found = await self._ask(
            f"/api/v1/query?{urlencode({'query': promql, 'time': f'{at_s:.3f}', **(more or {})})}"
        )
        if not isinstance(found, dict) or found.get("resultType") not in ("vector", "scalar"):
            raise PrometheusError(f"the query {promql} gives neither a vector nor a number")
        try:
            if found["resultType"] == "scalar":
                at, text = found["result"]
                return [Value({}, float(text), float(at))]
            return [
                Value({str(key): str(label) for key, label in item["metric"].items()}, float(text), float(at))
                for item in found["result"]
                for at, text in (item["value"],)
            ]
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            raise PrometheusError(f"the answer to {promql} cannot be read: {error!r}") from None

    async def _ask(self, path: str) -> object:
        answer = await self._send(path, self._timeout_s)
        if len(answer.body) >= MAX_ANSWER_BYTES:
            raise PrometheusError(f"the answer is larger than {MAX_ANSWER_BYTES >> 20} MiB: ask for fewer series")
        return _data(answer.status, answer.body)

    async def _send(self, path: str, timeout_s: float, into: Sink | None = None) -> Response:
        try:
            return await self._http.send(
                Request("GET", self._url + path, self._access.head()),
                timeout_s=timeout_s,
                tls=self._access.tls,
                max_body_bytes=MAX_ANSWER_BYTES,
                server_name=self._server_name,
                into=into,
            )
        except (HttpError, OSError) as error:
            # The same words each time: the query has the time in it, and events and statuses count by what they say.
            raise PrometheusError(message_of(error).replace(path, path.partition("?")[0])) from None


def _data(status: int, body: bytes) -> object:
    """What a whole answer holds. Raises PrometheusError."""
    try:
        answer = orjson.loads(body)
        said, data = answer.get("status"), answer.get("data")
    except (ValueError, AttributeError):
        raise PrometheusError(f"status {status}, and the answer is no JSON object") from None
    if said != "success":
        raise PrometheusError(f"status {status}: {answer.get('error') or 'no reason given'}")
    return data


class Shapes:
    """Takes the answer to a series request in parts, and keeps each name with its labels' names once."""

    def __init__(self) -> None:
        self.found: dict[Shape, None] = {}
        self.begun = False
        """The list has begun; before that `rest` is all that has come."""
        self.rest = b""

    def feed(self, part: bytes) -> None:
        """Raises ValueError for what is no list of series."""
        self.rest += part
        at = 0
        if not self.begun and (start := _LIST.search(self.rest)):
            self.begun, at = True, start.end()
        while self.begun and (match := _SERIES.match(self.rest, at)):
            labels = orjson.loads(match[1])
            self.found[str(labels.pop("__name__", "")), frozenset(labels)] = None
            at = match.end()
        self.rest = self.rest[at:]
        if len(self.rest) > MAX_SERIES_BYTES:
            raise ValueError(f"a series of more than {MAX_SERIES_BYTES >> 20} MiB, or no list of series")
