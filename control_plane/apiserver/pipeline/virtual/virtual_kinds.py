"""Dispatch requests for virtual resources to their handlers."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

import orjson

from argosy.control_plane.apiserver.pipeline.verbs import body
from argosy.control_plane.apiserver.state.request import ListAnswer, ObjectAnswer, Request
from argosy.control_plane.apiserver.types.schema.schemas import Schemas
from argosy.objects import errors
from argosy.objects.types import JsonObject

Handler = Callable[[Request, JsonObject], Awaitable[JsonObject]]
"""A function from a request and its decoded body to the response object."""
Reader = Callable[[Request], Awaitable[ObjectAnswer | ListAnswer]]


class VirtualKinds:
    def __init__(
        self, schemas: Schemas, handlers: Mapping[str, Handler], readers: Mapping[str, Reader] | None = None
    ) -> None:
        """Register handlers by kind. `handlers` serve create, and `readers` serve get and list."""
        self._schemas = schemas
        self._handlers = dict(handlers)
        self._readers = dict(readers or {})

    async def call(self, request: Request) -> ObjectAnswer | ListAnswer:
        """Serve a get, list or create of a virtual resource. Raises ApiError if it fails."""
        if request.verb in ("get", "list"):
            return await self._readers[request.served.kind.kind](request)
        return await self._create(request)

    async def _create(self, request: Request) -> ObjectAnswer:
        """Decode the body and pass it to the kind's handler. Raises ApiError 501 if there is none."""
        kind = request.served.kind
        handler = self._handlers.get(kind.kind)
        if handler is None:
            raise errors.status_error(501, "NotImplemented", f"{kind.plural} cannot be created")
        sent = await body.read(request, self._schemas, body.expected_of(request.served))
        answer = await handler(request, sent)
        return ObjectAnswer(answer, orjson.dumps(answer), 201)
