"""The result of a raw HTTP request, and the conversion of a failed one into an ApiError."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

import orjson

from argosy.objects import errors

_REASONS: Final = {
    400: "BadRequest",
    401: "Unauthorized",
    403: "Forbidden",
    404: "NotFound",
    405: "MethodNotAllowed",
    406: "NotAcceptable",
    409: "Conflict",
    410: "Gone",
    413: "RequestEntityTooLarge",
    415: "UnsupportedMediaType",
    422: "Invalid",
    429: "TooManyRequests",
    503: "ServiceUnavailable",
    504: "Timeout",
}
"""The reasons for responses without a Status, as in k8s.io/apimachinery `NewGenericServerResponse`."""
NO_SUCH_RESOURCE: Final = "the server could not find the requested resource"
MAX_QUOTED_CHARACTERS: Final = 1024


@dataclass(frozen=True)
class RawResponse:
    """An HTTP response, as returned by `Client.request` and `Resource.proxy`. Header names are in lower case."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    @property
    def text(self) -> str:
        """The body decoded as UTF-8, with invalid bytes replaced."""
        return self.body.decode("utf-8", "replace")

    def json(self) -> Any:
        """Parse the body as JSON. Raises ValueError if it is not."""
        return orjson.loads(self.body)

    def raise_for_status(self) -> None:
        """Raise ApiError if the status is 400 or higher."""
        if self.status >= 400:
            raise status_error_of(self.status, self.body, self.headers.get("retry-after", ""))


def status_error_of(code: int, body: bytes, retry_after: str) -> errors.ApiError:
    """Return the error for a failed response. Proxies and some of the server's own filters send no Status."""
    try:
        status = orjson.loads(body)
    except orjson.JSONDecodeError:
        status = None
    if not isinstance(status, dict) or status.get("kind") != "Status":
        text = errors.shorten(body.decode("utf-8", "replace").strip(), MAX_QUOTED_CHARACTERS)
        message = NO_SUCH_RESOURCE if text == "404 page not found" else text
        reason = _REASONS.get(code, "InternalError" if code >= 500 else "")
        status = errors.status_error(code, reason, message or f"the server responded with status {code}").status
    status.setdefault("code", code)
    if retry_after.isdecimal():
        status["details"] = {"retryAfterSeconds": int(retry_after), **(status.get("details") or {})}
    return errors.ApiError(status)
