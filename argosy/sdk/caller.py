"""The interface through which resource handles send requests, so that they need not import `Client`."""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager
from typing import TYPE_CHECKING, Final, Protocol, TypeAlias

from argosy.objects.types import JsonObject
from argosy.pb import api_pb2 as pb
from argosy.sdk.traffic import WriteTracker
from argosy.wire.rpc import RpcError

if TYPE_CHECKING:
    from argosy.streaming.pipe import Pipe

SERVICE: Final = "/argosy.v1.Api/"
STATUS_KEY: Final = "argosy-status-bin"
CALL_TIMEOUT_S: Final = 30.0

Response: TypeAlias = bytes | JsonObject
"""A serialized message of argosy.v1.Api, or JSON that the REST transport has already decoded."""


class RequestSender(Protocol):
    """The request-sending part of `argosy.client.Client`, which documents these members."""

    patience_s: float
    traffic: WriteTracker
    parse_event: Callable[[bytes], JsonObject]
    namespace: str
    implied_namespace: str

    async def call(self, method: str, request: bytes, *, read: bool) -> Response: ...

    def try_blocking_call(self, method: str, request: bytes) -> bytes | None: ...

    async def resume_call(self, method: str, request: bytes, error: RpcError, *, read: bool) -> Response: ...

    def stream(
        self, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
    ) -> AsyncGenerator[Response, None]: ...

    def write_options(
        self, dry_run: bool = False, field_manager: str = "", field_validation: str = ""
    ) -> pb.WriteOptions: ...

    async def pause(self, seconds: float) -> None: ...

    def is_closed(self) -> bool: ...

    async def default_namespace(self, group: str, version: str, plural: str) -> str: ...

    def warn(self, messages: Sequence[str]) -> None: ...

    def websocket(self, path: str, protocols: Sequence[str]) -> AbstractAsyncContextManager[Pipe]: ...
