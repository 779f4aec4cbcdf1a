"""The ingress controller, which watches Ingresses and their dependencies, configures nginx and writes status.

Every replica serves traffic, but only the leader writes status and events. `deploy` creates this controller's
IngressClass and makes it the default. As in ingress-nginx, a terminating Ingress is served until it is gone. With
`--gateway-api`, the same nginx also serves the configuration from `gateway.controller`.
"""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Mapping, Sequence
from typing import Final

from argosy import logs
from argosy.client import Client
from argosy.control_plane.ingress import backends, nginx_config, routes, secret_files
from argosy.control_plane.ingress.backends import SERVICE_INDEX, BackendError
from argosy.control_plane.ingress.config import Config
from argosy.control_plane.ingress.gateway.controller import Gateways
from argosy.control_plane.ingress.ingress_class import has_our_status, is_ours
from argosy.control_plane.ingress.nginx_config import NOTHING, Addition
from argosy.control_plane.ingress.nginx_process import Nginx, NginxError, own_log, resolvers
from argosy.control_plane.ingress.refusals import Refusals
from argosy.control_plane.ingress.secret_files import SECRETS, SecretFile
from argosy.election import LeaderElector, LeaseConfig
from argosy.events import EventRecorder
from argosy.host import Host
from argosy.informer import Informer, InformerFactory
from argosy.objects import meta
from argosy.objects.endpoint_slice import by_service
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject

log = logs.get("ingress.controller")

LEASE_NAME: Final = "argosy-ingress"
GATHER_S: Final = 0.05
RETRY_S: Final = 5.0
CHECK_S: Final = 5.0
CROWD: Final = 5
"""The number of generations of nginx workers that may coexist before reloads are slowed down."""


class Ingress:
    """The ingress controller. `run` serves until it is cancelled."""

    def __init__(self, config: Config, host: Host, client: Client, nginx: Nginx) -> None:
        self._config = config
        self._host = host
        self._client = client
        self._nginx = nginx
        self._informers = InformerFactory(client, host)
        self._ingresses = self._informers.of(client.ingresses)
        self._classes = self._informers.of(client.ingressclasses)
        self._services = self._informers.of(client.services)
        self._slices = self._informers.of(client.endpointslices)
        self._secrets = self._informers.of(client.secrets, fields=SECRETS)
        self._slices.add_index(SERVICE_INDEX, by_service)
        self._events = EventRecorder(client, host, "argosy-ingress")
        text = functools.partial(_text, config, nginx.folder, own_log(), resolvers())
        self._addition = NOTHING
        """The Gateway API part of nginx's configuration."""
        self._refusals = Refusals(nginx, lambda found: text(found, self._addition), text)
        self._own_certificate = b""
        self._found = routes.Routes({}, {}, {})
        """The routes that are currently served."""
        self._refused: Mapping[str, tuple[str, ...]] = {}
        """The warnings for Ingresses whose configuration nginx rejected, by `namespace/name`."""
        self._wake = asyncio.Event()
        self._status = asyncio.Event()
        self.reloads = 0
        self._gateways: Gateways | None = None
        if config.gateway_api:
            alone = functools.partial(text, self._found)
            self._gateways = Gateways(config, host, client, self._informers, nginx, wake=self._wake.set, alone=alone)
        for informer in self._all:
            informer.add_handler(added=self._touch, updated=lambda _old, new: self._touch(new), deleted=self._touch)

    @property
    def _all(self) -> tuple[Informer, ...]:
        return self._ingresses, self._classes, self._services, self._slices, self._secrets

    async def run(self) -> None:
        self._nginx.clear()
        self._informers.start()
        lease = LeaseConfig(LEASE_NAME, self._config.identity or f"ingress_{self._host.rng.uuid()}")
        try:
            for informer in self._all:
                await informer.wait_synced()
            if self._gateways:
                await self._gateways.wait_synced()
            async with asyncio.TaskGroup() as group:
                group.create_task(self._events.run())
                group.create_task(self._serve())
                group.create_task(LeaderElector(self._client, self._host, lease).run(self._lead))
        finally:
            await self._nginx.stop()
            await self._informers.stop()

    def _touch(self, _obj: JsonObject) -> None:
        self._wake.set()
        self._status.set()

    # ---- serving

    async def _serve(self) -> None:
        self._wake.set()
        while True:
            try:
                async with asyncio.timeout(CHECK_S):
                    await self._wake.wait()
            except TimeoutError:
                if self._nginx.alive:
                    continue
                log.warning("nginx exited, restarting it")
            await asyncio.sleep(GATHER_S)
            self._wake.clear()
            try:
                await self._apply()
            except (NginxError, OSError) as error:
                log.error("cannot apply the nginx configuration, keeping the previous one", error=error)
                await asyncio.sleep(RETRY_S)
                self._wake.set()

    async def _apply(self) -> None:
        if self._gateways:
            self._addition = await self._gateways.prepare()
        classes = self._classes.list()
        ours = [item for item in self._ingresses.list() if self._config.ingresses and is_ours(item, classes)]
        files = await self._nginx.keep_files(self._wanted_files([*ours, *self._refusals.served_ingresses]))

        def build(ingresses: Sequence[JsonObject]) -> routes.Routes:
            return routes.build(ingresses, self._endpoints, lambda want: files.get(want, ""))

        self._found, changed = await self._refusals.apply(ours, build)
        self._refused = self._refusals.complaints()
        self._status.set()
        if self._gateways:
            self._gateways.served()
        if changed:
            self.reloads += 1
            log.info("serving", ingresses=len(ours), hosts=len(self._found.servers))
            await asyncio.sleep(_pause_s(self._config, self._nginx.workers))

    def _wanted_files(self, ingresses: list[JsonObject]) -> dict[SecretFile, bytes]:
        wants = {want for ingress in ingresses for want in routes.wanted_files(ingress)}
        found = {
            want: secret_files.content(want, self._secrets.get(f"{want.namespace}/{want.secret}"))
            for want in wants - {routes.DEFAULT_CERTIFICATE}
        }
        if routes.DEFAULT_CERTIFICATE in wants:
            found[routes.DEFAULT_CERTIFICATE] = self._own_certificate = self._own_certificate or self._certificate()
        return found

    def _certificate(self) -> bytes:
        from argosy.control_plane.ingress import fake_certificate

        return fake_certificate.make(self._host)

    def _endpoints(self, namespace: str, name: str, port: JsonObject) -> tuple[str, ...]:
        service = self._services.get(f"{namespace}/{name}")
        if service is None:
            raise BackendError(f"there is no service {namespace}/{name}")
        return backends.addresses(service, self._slices.by_index(SERVICE_INDEX, f"{namespace}/{name}"), port)

    # ---- the leader

    async def _lead(self) -> None:
        async with asyncio.TaskGroup() as group:
            if self._config.ingresses:
                group.create_task(self._tell_of_ingresses())
            if self._gateways:
                group.create_task(self._gateways.lead())

    async def _tell_of_ingresses(self) -> None:
        last: dict[str, tuple[str, ...]] = {}
        """The problems already reported for each Ingress, by UID, so that each causes only one event."""
        self._status.set()
        while True:
            await self._status.wait()
            self._status.clear()
            complaints, before = self._found.complaints, last
            last = {}
            for ingress in self._ingresses.list():
                await self._publish(ingress, served=meta.key(ingress) in complaints)
                texts = complaints.get(meta.key(ingress), ()) + self._refused.get(meta.key(ingress), ())
                last[meta.uid(ingress)] = texts
                for text in texts:
                    if text not in before.get(meta.uid(ingress), ()):
                        self._events.event(ingress, "Warning", "Rejected", text)

    async def _publish(self, ingress: JsonObject, *, served: bool) -> None:
        """Publish our addresses in the status of an Ingress that we serve, or remove them if it is no longer ours."""
        shown = (meta.status(ingress).get("loadBalancer") or {}).get("ingress") or []
        wanted: list[JsonObject] | None = None
        if is_ours(ingress, self._classes.list()):
            wanted = [{"ip": address} for address in self._config.publish_address]
            if not served or shown == wanted:
                return
        elif not shown or not has_our_status(ingress):
            return
        change = {
            # Do not overwrite a concurrent write. After a conflict, the informer triggers a retry.
            "metadata": {"resourceVersion": meta.resource_version(ingress)},
            "status": {"loadBalancer": {"ingress": wanted}},
        }
        try:
            await self._client.ingresses.patch(
                meta.name(ingress), change, namespace=meta.namespace(ingress), subresource="status"
            )
        except ApiError as error:
            if error.code not in (404, 409):
                log.warning("status could not be written", ingress=meta.key(ingress), error=error.message)
                asyncio.get_running_loop().call_later(RETRY_S, self._status.set)


def _text(
    config: Config,
    folder: str,
    log_file: str,
    resolvers: Sequence[str],
    found: routes.Routes,
    addition: Addition = NOTHING,
) -> str:
    return nginx_config.text(
        found,
        folder=folder,
        ip=config.listen,
        http_port=config.http_port,
        https_port=config.https_port,
        workers=config.workers,
        local_domain=config.local_domain,
        access_log=log_file,
        resolvers=resolvers,
        client_address=config.client_address,
        addition=addition,
    )


def _pause_s(config: Config, workers: int) -> float:
    """Return the delay before the next reload, which grows with the number of old workers still running.

    A WebSocket keeps its worker alive for minutes, so a flapping endpoint could otherwise fill the memory with old
    workers.
    """
    return config.reload_period_s * max(1.0, workers / (config.workers * CROWD))
