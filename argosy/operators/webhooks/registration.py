"""Points the API server at an operator's webhooks, and keeps the caBundle current. Only the leader does this.

Behind a Service, the manifests define the webhooks, and only each `clientConfig` is written, so an administrator's
changes stay. Without a Service, as on a developer's machine, the operator writes the whole configuration with its own
URL, and takes that back when it stops, because the URL would block every request from then on.
"""

from __future__ import annotations

import asyncio
import base64
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import orjson

from argosy import logs
from argosy.client import Client, Resource
from argosy.host import Host
from argosy.informer import Informer
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.operators.merge_patch import changes
from argosy.operators.webhooks import configurations
from argosy.operators.webhooks.certificates import authorities
from argosy.operators.webhooks.object_keeper import ObjectKeeper

if TYPE_CHECKING:
    from argosy.operators.webhooks.server import WebhookServer

log = logs.get("argosy.operator")

WITHDRAW_S: Final = 5.0
WAIT_S: Final = 0.1
REPLACED: Final = "operators.argosy.dev/replaced-webhooks"
"""The annotation that keeps the webhooks which a URL replaced, so that they can be restored even after a crash."""


class Registrar(ObjectKeeper):
    """Keeps an operator's webhook configurations and its CRDs' conversion settings up to date in the cluster.

    `is_done` becomes true once all of them have been written.
    """

    def __init__(
        self, client: Client, host: Host, name: str, namespace: str, watched: Sequence[str], server: WebhookServer
    ) -> None:
        super().__init__(client, host, "webhook-registration")
        self.is_done = False
        self._server, self._endpoint = server, server.endpoint
        self._secrets = self.follow(client.secrets, configurations.secret_name(name), namespace)
        self._admission = []
        for wanted in configurations.admission(name, server.webhooks, server.endpoint, watched):
            handle = client.resource(configurations.GROUP, "v1", configurations.plural_of(wanted))
            self._admission.append((handle, self.follow(handle, name), wanted))
        self._crd_handle = client.resource("apiextensions.k8s.io", "v1", "customresourcedefinitions")
        self._crds = [self.follow(self._crd_handle, each) for each in server.webhooks.converted()]
        self._undo: dict[tuple[Resource, str], JsonObject | None] = {}
        """For each object that was given a URL, the patch that restores its Service, or None to delete it."""

    async def keep(self) -> float | None:
        """Write the webhooks' address and CA bundle to their configurations and CRDs.

        Return the seconds after which to retry if the webhook server is not serving yet, and otherwise None.
        """
        trusted = authorities(next(iter(self._secrets.list()), None), self._host)
        if not trusted:
            return None
        if not self._server.is_serving:
            return WAIT_S
        bundle = base64.b64encode(b"".join(pair.certificate for pair in trusted)).decode()
        for handle, informer, wanted in self._admission:
            await self._register(handle, informer, wanted, bundle)
        for informer in self._crds:
            for crd in informer.list():
                await self._register_conversion(informer, crd, bundle)
        if not self.is_done and all(len(informer) for informer in self._crds):
            self.is_done = True
            log.info("registered the webhooks", at=self._endpoint.server_name)
        return None

    async def _register(self, handle: Resource, informer: Informer, wanted: JsonObject, bundle: str) -> None:
        found = informer.get(meta.name(wanted))
        existing = {hook["name"]: hook for hook in (found or {}).get("webhooks") or ()}
        hooks = dict(existing) if self._endpoint.service else {}
        for hook in wanted["webhooks"]:
            old = existing.get(hook["name"], {})
            merged = {**hook, **old} if self._endpoint.service else {**old, **hook}
            hooks[hook["name"]] = {**merged, "clientConfig": {**hook["clientConfig"], "caBundle": bundle}}
        patch: JsonObject = {"webhooks": list(hooks.values())}
        if not self._endpoint.service:
            replaced = meta.annotations(found or {}).get(REPLACED)
            if any("service" in hook["clientConfig"] for hook in existing.values()):
                replaced = orjson.dumps(list(existing.values())).decode()
                patch["metadata"] = {"annotations": {REPLACED: replaced}}
            self._undo[handle, meta.name(wanted)] = (
                {"webhooks": orjson.loads(replaced), "metadata": {"annotations": {REPLACED: None}}}
                if replaced
                else None
            )
        if found is None:
            await self.write(informer, lambda: handle.create({**wanted, "webhooks": patch["webhooks"]}))
        elif hooks != existing:
            await self.write(informer, lambda: _patch(handle, found, patch))

    async def _register_conversion(self, informer: Informer, crd: JsonObject, bundle: str) -> None:
        old, new = meta.spec(crd).get("conversion") or {}, configurations.conversion(self._endpoint)
        new["webhook"]["clientConfig"]["caBundle"] = bundle
        # Without a Service to go back to, the URL stays: reading objects unconverted would lose their fields.
        if not self._endpoint.service and "service" in (old.get("webhook") or {}).get("clientConfig", {}):
            self._undo[self._crd_handle, meta.name(crd)] = {"spec": {"conversion": changes(new, old)}}
        if patch := changes(old, new):
            await self.write(informer, lambda: _patch(self._crd_handle, crd, {"spec": {"conversion": patch}}))

    async def withdraw(self) -> None:
        """Remove this process's URL from the webhook configurations and CRDs. Call this after `run` was cancelled."""
        for (handle, name), patch in self._undo.items():
            try:
                async with asyncio.timeout(WITHDRAW_S):
                    await _restore(handle, name, patch)
            except (ApiError, TimeoutError) as error:
                log.warning("cannot remove the webhook's URL", resource=handle.plural, name=name, error=error)


async def _restore(handle: Resource, name: str, patch: JsonObject | None) -> None:
    """Undo a webhook registration by applying `patch` to the named object, or by deleting the object if `patch` is
    None.

    A missing object is ignored, and 5xx errors are retried until the task is cancelled.
    """
    while True:
        try:
            await (handle.delete(name) if patch is None else handle.patch(name, patch))
            return
        except ApiError as error:
            if error.code == 404:
                return
            if error.code < 500:
                raise
        await asyncio.sleep(WAIT_S)


async def _patch(handle: Resource, obj: JsonObject, patch: JsonObject) -> JsonObject:
    metadata = {**meta.metadata(patch), "resourceVersion": meta.resource_version(obj)}
    return await handle.patch(meta.name(obj), {**patch, "metadata": metadata})
