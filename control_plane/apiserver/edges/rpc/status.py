"""Converts a Kubernetes Status to a gRPC status, whose trailing metadata carries the Status and any warnings."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

import orjson
from google.protobuf.message import DecodeError

from argosy.objects import errors
from argosy.objects.errors import ApiError
from argosy.wire.rpc import Code, RpcError, count_within

STATUS_METADATA_KEY: Final = "argosy-status-bin"
"""The key of the trailing metadata entry that carries an error's Status."""
WARNINGS_METADATA_KEY: Final = "argosy-warnings-bin"
MAX_WARNING_CHARS: Final = 1024
"""The limit on an error's warnings. gRPC libraries reject more than 8 KiB of metadata by default."""
_CODES: Final = {
    400: Code.INVALID_ARGUMENT,
    401: Code.UNAUTHENTICATED,
    403: Code.PERMISSION_DENIED,
    404: Code.NOT_FOUND,
    405: Code.UNIMPLEMENTED,
    406: Code.INVALID_ARGUMENT,
    408: Code.DEADLINE_EXCEEDED,
    409: Code.ABORTED,
    410: Code.OUT_OF_RANGE,
    412: Code.FAILED_PRECONDITION,
    413: Code.RESOURCE_EXHAUSTED,
    415: Code.INVALID_ARGUMENT,
    422: Code.INVALID_ARGUMENT,
    429: Code.RESOURCE_EXHAUSTED,
    501: Code.UNIMPLEMENTED,
    502: Code.UNAVAILABLE,
    503: Code.UNAVAILABLE,
    504: Code.DEADLINE_EXCEEDED,
}


class ErrorWithWarnings(ApiError):
    """The failure of a request that also produced warnings."""

    def __init__(self, error: ApiError, warnings: Sequence[str]) -> None:
        super().__init__(error.status)
        self.warnings = warnings


def to_rpc_error(error: ApiError) -> RpcError:
    """Convert an ApiError to a gRPC error whose trailing metadata carries the Kubernetes Status and any warnings."""
    metadata = {STATUS_METADATA_KEY: orjson.dumps(error.status)}
    if isinstance(error, ErrorWithWarnings) and error.warnings:
        kept = error.warnings[: count_within(map(len, error.warnings), MAX_WARNING_CHARS)]
        metadata[WARNINGS_METADATA_KEY] = orjson.dumps([text[:MAX_WARNING_CHARS] for text in kept])
    code = Code.ALREADY_EXISTS if error.reason == "AlreadyExists" else _CODES.get(error.code, Code.INTERNAL)
    return RpcError(code, error.message[:1024], metadata)


def parse_request(kind: Any, body: bytes) -> Any:
    """Decode a request message. Raises ApiError 400 if it is malformed."""
    try:
        return kind.FromString(body)
    except DecodeError:
        raise errors.bad_request("the request is not a valid protobuf message") from None
