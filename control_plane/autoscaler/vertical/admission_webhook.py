"""The VPA's mutating admission webhook, which patches new pods with the recommended requests."""

from __future__ import annotations

import asyncio
import base64
import socket
from collections.abc import Awaitable, Callable, Iterable
from typing import TYPE_CHECKING, Final

import orjson

from argosy import logs
from argosy.control_plane.autoscaler.target_ref import TargetLookupError
from argosy.control_plane.autoscaler.vertical.owners import ControllerKey, get_target_key
from argosy.control_plane.autoscaler.vertical.pod_patch import (
    WEBHOOK_UPDATE_MODES,
    build_admission_patch,
    get_update_mode,
)
from argosy.control_plane.autoscaler.vertical.target_selectors import sort_oldest_first
from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.wire.server_tls import ServerContext

if TYPE_CHECKING:
    from aiohttp import web

    from argosy.objects.selectors import Selector

log = logs.get("autoscaler.vertical.admission_webhook")

WEBHOOK_PATH: Final = "/mutate"
MAX_REVIEW_BYTES: Final = 4 << 20


class AdmissionWebhook:
    """The webhook's request handler and server.

    `autoscalers` and `limit_ranges` list a namespace's VPAs and LimitRanges. `selector_of` returns a VPA's pod
    selector or raises TargetLookupError.
    `top_controller_of` returns the topmost controller of a pod in a namespace.
    """

    def __init__(
        self,
        autoscalers: Callable[[str], Iterable[JsonObject]],
        selector_of: Callable[[JsonObject], Awaitable[Selector]],
        top_controller_of: Callable[[str, JsonObject], Awaitable[ControllerKey | None]],
        limit_ranges: Callable[[str], Iterable[JsonObject]] = lambda _namespace: (),
    ) -> None:
        self._autoscalers = autoscalers
        self._selector_of = selector_of
        self._top_controller_of = top_controller_of
        self._ranges = limit_ranges

    async def review(self, review: JsonObject) -> JsonObject:
        """Return the response to an AdmissionReview, always allowing the pod.

        Raises ValueError if it is malformed.
        """
        request = review.get("request")
        if not isinstance(request, dict) or not isinstance(request.get("object"), dict):
            raise ValueError("expected an AdmissionReview with an object")
        response: JsonObject = {"uid": request.get("uid", ""), "allowed": True}
        operations = await self._operations(request["object"], str(request.get("namespace") or ""))
        if operations:
            response["patchType"] = "JSONPatch"
            response["patch"] = base64.b64encode(orjson.dumps(operations)).decode()
        return {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}

    async def _operations(self, pod: JsonObject, namespace: str) -> list[JsonObject]:
        labels = meta.labels(pod)
        for autoscaler in sort_oldest_first(self._autoscalers(namespace)):
            if get_update_mode(autoscaler) not in WEBHOOK_UPDATE_MODES:
                continue
            try:
                selector = await self._selector_of(autoscaler)
            except TargetLookupError:
                continue
            if selector.matches(labels) and await self._top_controller_of(namespace, pod) == get_target_key(
                autoscaler
            ):
                return build_admission_patch(pod, autoscaler, self._ranges(namespace))
        return []

    async def handle(self, request: web.BaseRequest) -> web.Response:
        """Answer an HTTP request that carries an AdmissionReview. A malformed or oversized request gets a 4xx
        response.
        """
        from aiohttp import web

        if request.method != "POST" or request.path != WEBHOOK_PATH:
            return web.Response(status=404, text="404 page not found\n")
        body = bytearray()
        async for chunk in request.content.iter_any():
            body += chunk
            if len(body) > MAX_REVIEW_BYTES:
                return web.Response(status=413, text="the review is too large\n")
        try:
            review = orjson.loads(bytes(body))
            if not isinstance(review, dict):
                raise ValueError("expected a JSON object")
            reply = await self.review(review)
        except ValueError as error:
            return web.Response(status=400, text=f"{error}\n")
        return web.Response(body=orjson.dumps(reply), content_type="application/json")

    async def serve(self, listen: str, certificate: str, key: str) -> None:
        """Serve HTTPS on `listen` (IP:PORT) with the given PEM files until cancelled. Raises OSError on failure."""
        from aiohttp import web

        context = ServerContext(certificate, key)
        host, _, port = listen.rpartition(":")
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        listener = socket.create_server((host.strip("[]"), int(port)), family=family, backlog=128)
        runner = web.ServerRunner(web.Server(self.handle, access_log=None))
        try:
            await runner.setup()
            await web.SockSite(runner, listener, ssl_context=context).start()
            await asyncio.get_running_loop().create_future()
        finally:
            await runner.cleanup()
            listener.close()
