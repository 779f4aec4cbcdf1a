"""Helpers for the HTTP-based triggers: URL parsing, authentication modes and GET requests."""

from __future__ import annotations

import base64
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from urllib.parse import SplitResult, unquote, urlsplit

from argosy.control_plane.autoscaler.event_driven.triggers.parameters import OF_TLS, Parameters
from argosy.control_plane.autoscaler.event_driven.triggers.tls import Tls, context_of
from argosy.control_plane.autoscaler.event_driven.triggers.trigger import Reach, TriggerFailure
from argosy.wire.http import MAX_BODY_BYTES, HttpError, Request
from argosy.wire.prometheus import HttpCredentials

TIMEOUT_S: Final = 3.0
"""The default request timeout, the same as KEDA's (KEDA_HTTP_DEFAULT_TIMEOUT)."""
MODES: Final = ("basic", "bearer", "custom", "tls")
SECRETS: Final = (*OF_TLS, "username", "password", "bearerToken", "token", "customAuthHeader", "customAuthValue")


@dataclass(frozen=True)
class WebServer:
    scheme: str
    host: str
    port: int
    headers: Mapping[str, str] = field(repr=False)
    tls: Tls
    timeout_s: float

    def origin(self, endpoint: tuple[str, int]) -> str:
        host, port = endpoint
        return f"{self.scheme}://{f'[{host}]' if ':' in host else host}:{port}"

    def credentials(self) -> HttpCredentials:
        """Return the request headers and TLS context. Raises TriggerFailure if the PEM data is invalid."""
        return HttpCredentials(self.headers, context_of(self.tls, self.host) if self.scheme == "https" else None)

    async def get(self, reach: Reach, target: str, endpoint: tuple[str, int] | None = None) -> bytes:
        """GET `target` (path and query) and return the body. Raises TriggerFailure or NoEndpoint on failure."""
        url = self.origin(endpoint or reach.services.resolve(self.host, self.port)) + target
        # Leave the query out of error messages, because it may contain an API key.
        shown = self.origin((self.host, self.port)) + target.partition("?")[0]
        try:
            answer = await reach.http.send(
                Request("GET", url, self.headers), timeout_s=self.timeout_s, tls=self.credentials().tls
            )
        except HttpError as error:
            raise TriggerFailure(str(error).replace(url, shown)) from None
        if answer.status != 200:
            raise TriggerFailure(f"{shown}: api returned {answer.status}")
        if len(answer.body) >= MAX_BODY_BYTES:
            raise TriggerFailure(f"{shown}: the response is larger than {MAX_BODY_BYTES >> 20} MiB")
        return answer.body


def url_of(given: Parameters, name: str, schemes: Sequence[str] = ("http", "https")) -> SplitResult:
    """Parse a URL parameter. Raises TriggerError if it is invalid, without quoting it: it may hold a password."""
    text = given.require(name)
    if not text.lower().startswith(tuple(f"{scheme}://" for scheme in schemes)):
        raise given.wrong(name, f"must begin with {' or '.join(f'{scheme}://' for scheme in schemes)}")
    try:
        return urlsplit(text)
    except ValueError:
        raise given.wrong(name, "is not a valid URL") from None


def address_of(given: Parameters, name: str, url: SplitResult, default_port: int) -> tuple[str, int]:
    return given.address(name, url.netloc.rpartition("@")[2], default_port)


def server_of(given: Parameters, name: str, url: SplitResult, headers: Mapping[str, str]) -> WebServer:
    """Build a WebServer from the URL in parameter `name`. `headers` override any credentials in the URL."""
    host, port = address_of(given, name, url, 443 if url.scheme == "https" else 80)
    login = basic(unquote(url.username), unquote(url.password or "")) if url.username else {}
    head = {"Host": url.netloc.rpartition("@")[2], **login, **headers}
    return WebServer(url.scheme, host, port, head, given.tls(), given.timeout_s(TIMEOUT_S))


def basic(user: str, password: str) -> dict[str, str]:
    return {"Authorization": f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"}


def authorization(given: Parameters, url: SplitResult, served: Sequence[str] = MODES) -> dict[str, str]:
    """Return the headers for the trigger's `authModes`. Raises TriggerError if the settings are invalid."""
    modes = given.items("authModes", "authMode")
    for mode in modes:
        if mode not in served:
            raise given.wrong("authModes", f"{mode!r} is not supported, only {', '.join(served)}")
    if "basic" in modes and "bearer" in modes:
        raise given.wrong("authModes", "must contain only one of basic and bearer")
    if "tls" in modes and not given.tls().certificate:
        raise given.wrong("authModes", "tls needs cert and key of an authenticationRef")
    if given.tls().is_given and url.scheme != "https":
        raise given.unused_tls("the address must begin with https://")
    if not modes and given.found.auth.keys() & {"username", "bearerToken", "token", "apiKey", "customAuthValue"}:
        given.notes.append(f"{given.where}.authenticationRef has credentials that are not sent without authModes")
    headers = {}
    if "bearer" in modes:
        headers["Authorization"] = f"Bearer {given.secret('bearerToken', 'token')}"
    if "basic" in modes:
        headers |= basic(given.secret("username"), given.found.auth.get("password", ""))
    if "custom" in modes:
        headers[given.secret("customAuthHeader")] = given.secret("customAuthValue")
    return headers
