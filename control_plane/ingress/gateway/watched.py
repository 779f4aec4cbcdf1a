"""The Gateway API controller's informers, exposed as the view that a plan is built from.

It tracks which Services, Secrets, ConfigMaps and namespaces the last plan read, and ignores changes to all others.
"""

from __future__ import annotations

import asyncio
import contextlib
import functools
import hashlib
from collections.abc import Callable, Sequence
from typing import Final

from argosy import logs
from argosy.client import Client
from argosy.control_plane.ingress.backends import SERVICE_INDEX
from argosy.control_plane.ingress.gateway.names import GROUP, PLURALS, version
from argosy.control_plane.ingress.secret_files import SECRETS, SecretFile
from argosy.informer import InformerFactory
from argosy.objects import meta
from argosy.objects.endpoint_slice import by_service
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("ingress.gateway.watched")

SYNC_S: Final = 1.0


class Watched:
    """Implements `references.Objects` for a running cluster."""

    def __init__(self, client: Client, informers: InformerFactory, changed: Callable[[], None]) -> None:
        """Register the informers. `changed` is called whenever the plan may have become outdated."""
        self._client = client
        self._changed = changed
        self.own = {kind: informers.informer(GROUP, version(kind), plural) for kind, plural in PLURALS.items()}
        self._others = {
            "Service": informers.of(client.services),
            "Secret": informers.of(client.secrets, fields=SECRETS),
            "ConfigMap": informers.of(client.configmaps),
            "Namespace": informers.of(client.namespaces),
        }
        self._slices = informers.of(client.endpointslices)
        self._slices.add_index(SERVICE_INDEX, by_service)
        self._asked: set[tuple[str, str]] = set()
        self.contents: dict[SecretFile, bytes] = {}
        """The content of each file that the plan requested."""
        self.paths: dict[SecretFile, str] = {}
        """The path of each file that is valid and has been written."""
        for informer in self.own.values():
            informer.add_handler(added=lambda _new: changed(), updated=self._updated, deleted=lambda _old: changed())
        for kind, informer in (*self._others.items(), ("EndpointSlice", self._slices)):
            touch = functools.partial(self._touch, kind)
            informer.add_handler(added=touch, updated=touch, deleted=touch)

    async def wait_synced(self) -> None:
        """Wait for the informers to sync. Skip kinds that are not served, as with older CRDs, until they appear."""
        for informer in (*self._others.values(), self._slices):
            await informer.wait_synced()
        await asyncio.gather(*map(self._wait_for, self.own))

    async def _wait_for(self, kind: str) -> None:
        while True:
            with contextlib.suppress(TimeoutError):
                return await asyncio.wait_for(self.own[kind].wait_synced(), SYNC_S)
            try:
                await self._client.resource(GROUP, version(kind), PLURALS[kind]).list()
            except ApiError as error:
                if error.code == 404:
                    log.warning(
                        "the API server does not serve a required version of a Gateway API kind",
                        kind=kind,
                        version=version(kind),
                    )
                    return None

    def _updated(self, old: JsonObject, new: JsonObject) -> None:
        moved = meta.status(old).get("addresses") != meta.status(new).get("addresses")
        if moved or meta.generation(old) != meta.generation(new):
            self._changed()

    def _touch(self, kind: str, *states: JsonObject) -> None:
        if kind == "EndpointSlice":
            keys = {("Service", key) for obj in states for key in by_service(obj)}
        else:
            keys = {(kind, meta.key(obj)) for obj in states}
        if keys & self._asked:
            self._changed()

    def forget(self) -> None:
        """Clear the record of requested objects and files before building a new plan."""
        self._asked, self.contents = set(), {}

    def all(self, kind: str, namespace: str = "") -> Sequence[JsonObject]:
        return self.own[kind].list(namespace)

    def get(self, kind: str, key: str) -> JsonObject | None:
        self._asked.add((kind, key))
        return self._others[kind].get(key)

    def slices(self, service: str) -> Sequence[JsonObject]:
        return self._slices.by_index(SERVICE_INDEX, service)

    def file(self, kind: str, content: bytes) -> str:
        want = SecretFile(kind, "", hashlib.sha256(content).hexdigest())
        self.contents[want] = content
        return self.paths.get(want, "")
