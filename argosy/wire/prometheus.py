"""A client for Prometheus' HTTP API. A response without numbers is an error and is never read as a number.

The metrics server uses it for custom metrics, and the event-driven autoscaler for its triggers' queries.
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
"""The size limit for one series in a response."""
SERIES_TIMEOUT_S: Final = 60.0
_LIST: Final = re.compile(rb'^\s*\{\s*"status"\s*:\s*"success"\s*,\s*"data"\s*:\s*\[')
_SERIES: Final = re.compile(rb'[\s,]*(\{(?:[^{}"]|"(?:[^"\\]|\\.)*")*\})')

Shape = tuple[str, frozenset[str]]
"""A series' name, and the names of its labels."""


class PrometheusError(Exception):
    """Prometheus returned no usable response; the message says why."""


@dataclass(frozen=True)
class HttpCredentials:
    """The headers, token and TLS settings that a server requires. `tls` applies only to https."""

    headers: Mapping[str, str] = field(default_factory=dict)
    tls: ssl.SSLContext | None = None
    token_file: str = ""
    """The path of a bearer token. It is read for each request, because tokens are rotated."""

    def head(self) -> dict[str, str]:
        """Return the headers for a request. Raises OSError if the token file is unreadable."""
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
    """A client for the Prometheus server at `url`, such as http://10.77.0.9:9090/prefix."""

    def __init__(
        self,
        http: HttpClient,
        url: str,
        access: HttpCredentials | None = None,
        server_name: str = "",
        timeout_s: float = 10.0,
    ) -> None:
        """`server_name` is the name expected in the certificate, if that is not the URL's host."""
        self._http = http
        self._access = access or HttpCredentials()
        self._server_name = server_name
        self._url = url.rstrip("/")
        self._timeout_s = timeout_s

    async def series(self, selectors: Sequence[str], since_s: float, until_s: float) -> list[Shape]:
        """Return each distinct metric name and set of label names among the series that match any selector.
        The response is streamed, because a large server has a hundred megabytes of series but few such combinations.
        Raises PrometheusError on failure.
        """
        query = urlencode([*(("match[]", item) for item in selectors), ("start", since_s), ("end", until_s)])
        shapes = Shapes()
        answer = await self._send(f"/api/v1/series?{query}", SERIES_TIMEOUT_S, shapes.feed)
        if not shapes.begun:
            _data(answer.status, shapes.rest)
            raise PrometheusError("the response to a series request is not a list")
        return list(shapes.found)

    async def query(self, promql: str, at_s: float, more: Mapping[str, str] | None = None) -> list[Value]:
        """Run an instant query whose result is a vector or a scalar. Values may be NaN or infinite.

        `more` holds extra query parameters, for servers that need them. Raises PrometheusError on failure.
        """
        found = await self._ask(
            f"/api/v1/query?{urlencode({'query': promql, 'time': f'{at_s:.3f}', **(more or {})})}"
        )
        if not isinstance(found, dict) or found.get("resultType") not in ("vector", "scalar"):
            raise PrometheusError(f"the query {promql} returned neither a vector nor a scalar")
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
            raise PrometheusError(f"cannot parse the response to {promql}: {error!r}") from None

    async def _ask(self, path: str) -> object:
        answer = await self._send(path, self._timeout_s)
        if len(answer.body) >= MAX_ANSWER_BYTES:
            raise PrometheusError(f"the response is larger than {MAX_ANSWER_BYTES >> 20} MiB: select fewer series")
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
            # Keep the message stable: the query contains the time, and events and statuses are deduplicated by text.
            raise PrometheusError(message_of(error).replace(path, path.partition("?")[0])) from None


def _data(status: int, body: bytes) -> object:
    """Return the `data` of a complete response. Raises PrometheusError if it is malformed or an error."""
    try:
        answer = orjson.loads(body)
        said, data = answer.get("status"), answer.get("data")
    except (ValueError, AttributeError):
        raise PrometheusError(f"status {status}, and the response is not a JSON object") from None
    if said != "success":
        raise PrometheusError(f"status {status}: {answer.get('error') or 'no reason given'}")
    return data


class Shapes:
    """Parses a series response incrementally, and collects each distinct metric name and set of label names."""

    def __init__(self) -> None:
        self.found: dict[Shape, None] = {}
        self.begun = False
        """Whether the list of series has started. Until then, `rest` holds everything received."""
        self.rest = b""

    def feed(self, part: bytes) -> None:
        """Parse the next chunk of the response. Raises ValueError if it is not a list of series."""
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
            raise ValueError(
                f"a series is larger than {MAX_SERIES_BYTES >> 20} MiB, or the response is not a list of series"
            )
