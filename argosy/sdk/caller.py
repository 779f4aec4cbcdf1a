"""The interface through which resource handles send requests, so that they need not import `Client`."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Protocol

from argosy.pb import api_pb2 as pb
from argosy.sdk.traffic import WriteTracker


class RequestSender(Protocol):
    """The request-sending part of `argosy.client.Client`, which documents these members."""

    patience_s: float
    traffic: WriteTracker

    async def call(self, method: str, request: bytes, *, read: bool) -> bytes: ...

    def stream(
        self, method: str, request: bytes | AsyncIterator[bytes], *, retry: bool = False
    ) -> AsyncIterator[bytes]: ...

    def write_options(
        self, dry_run: bool = False, field_manager: str = "", field_validation: str = ""
    ) -> pb.WriteOptions: ...

    async def pause(self, seconds: float) -> None: ...

    def is_closed(self) -> bool: ...
