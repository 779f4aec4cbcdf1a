"""The ingress controller, which watches Ingresses and their dependencies, configures nginx and writes status.

Every replica serves traffic, but only the leader writes status and events. `deploy` creates this controller's
IngressClass and makes it the default. As in ingress-nginx, a terminating Ingress is served until it is gone. With
`--gateway-api`, the same nginx also serves the configuration from `gateway.controller`.
"""

import asyncio
import functools
from collections.abc import Mapping, Sequence
from typing import Final

from argosy._base import logs
from argosy._base.host import Host
from argosy._kube.kinds.networking.ingress_ownership import has_our_status, should_serve_ingress
from argosy._kube.objects import meta
from argosy._kube.objects.endpoint_slice import index_by_service
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.election import LeaderElector, LeaseConfig
from argosy._sdk.controllers.events import EventRecorder
from argosy._sdk.controllers.informer import Informer, InformerFactory
from argosy.control_plane.ingress import (
    attempts,
    backends,
    nginx_config,
    nginx_modules,
    routes,
    secret_files,
    stand_in,
)
from argosy.control_plane.ingress.annotations import config_map
from argosy.control_plane.ingress.backends import SERVICE_INDEX, BackendError
from argosy.control_plane.ingress.config import Config
from argosy.control_plane.ingress.gateway.controller import GatewayController
from argosy.control_plane.ingress.nginx_config import NO_EXTRA_CONFIG, ExtraConfig
from argosy.control_plane.ingress.nginx_process import NginxError, NginxProcess, get_log_path, read_dns_servers
from argosy.control_plane.ingress.rejections import RejectionTracker
from argosy.control_plane.ingress.secret_files import CERTIFICATE_FILE, SECRET_FIELD_SELECTOR, SecretFile

log = logs.get("ingress.controller")

LEASE_NAME: Final = "argosy-ingress"
DEBOUNCE_S: Final = 0.05
RETRY_S: Final = 5.0
HEALTH_CHECK_INTERVAL_S: Final = 5.0
MAX_WORKER_GENERATIONS: Final = 5
"""The number of generations of nginx workers that may coexist before reloads are slowed down."""


class IngressController:
    """The controller that serves Ingresses and Gateways by running nginx and keeping its configuration up to date."""

    def __init__(self, config: Config, host: Host, client: Client, nginx: NginxProcess) -> None:
        self._config = config
        self._host = host
        self._client = client
        self._nginx = nginx
        self._informers = InformerFactory(client, host)
        self._ingresses = self._informers.of(client.ingresses)
        self._classes = self._informers.of(client.ingressclasses)
        self._services = self._informers.of(client.services)
        self._slices = self._informers.of(client.endpointslices)
        self._secrets = self._informers.of(client.secrets, fields=SECRET_FIELD_SELECTOR)
        selectors = config_map.FIELD_SELECTORS if config.ingresses else ()
        self._config_maps = [self._informers.of(client.configmaps, fields=each) for each in selectors]
        self._slices.add_index(SERVICE_INDEX, index_by_service)
        self._events = EventRecorder(client, host, "argosy-ingress")
        text = functools.partial(_render_config, config, nginx, get_log_path(), read_dns_servers())
        self._gateway_config = NO_EXTRA_CONFIG
        """The Gateway API part of nginx's configuration."""
        self._rejections = RejectionTracker(nginx, lambda found: text(found, self._gateway_config), text)
        self._own_certificate = b""
        namespace, _, name = config.default_ssl_certificate.partition("/")
        self._default_certificate = SecretFile(CERTIFICATE_FILE, namespace, name) if namespace else None
        self._routes = routes.RoutingTable({}, {}, {})
        """The routes that are currently served."""
        self._refused: Mapping[str, tuple[str, ...]] = {}
        """The warnings for Ingresses whose configuration nginx rejected, by `namespace/name`."""
        self._wake = asyncio.Event()
        self._status = asyncio.Event()
        self.reloads = 0
        self._gateways: GatewayController | None = None
        if config.gateway_api:
            alone = functools.partial(text, self._routes)
            self._gateways = GatewayController(
                config, host, client, self._informers, nginx, wake=self._wake.set, render_without_ingresses=alone
            )
        for informer in self._all:
            informer.add_handler(added=self._touch, updated=lambda _old, new: self._touch(new), deleted=self._touch)

    @property
    def _all(self) -> tuple[Informer, ...]:
        return self._ingresses, self._classes, self._services, self._slices, self._secrets, *self._config_maps

    async def run(self) -> None:
        """Run nginx and keep its configuration in sync with the cluster until cancelled, while taking part in leader
        election.
        """
        self._nginx.remove_directory()
        if not self._nginx.modules.lua:
            log.warning("nginx has no Lua module; run `argosy doctor`", effect=nginx_modules.NO_LUA_EFFECT)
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
            attempts.limit_log_size(self._nginx.directory)
            try:
                async with asyncio.timeout(HEALTH_CHECK_INTERVAL_S):
                    await self._wake.wait()
            except TimeoutError:
                if self._nginx.is_running:
                    continue
                log.warning("nginx exited, restarting it")
            await asyncio.sleep(DEBOUNCE_S)
            self._wake.clear()
            try:
                await self._apply()
            except (NginxError, OSError) as error:
                log.error("cannot apply the nginx configuration, keeping the previous one", error=error)
                await asyncio.sleep(RETRY_S)
                self._wake.set()

    async def _apply(self) -> None:
        if self._gateways:
            self._gateway_config = await self._gateways.prepare_config()
        classes = self._classes.list()
        ours = [
            item for item in self._ingresses.list() if self._config.ingresses and should_serve_ingress(item, classes)
        ]
        if self._config.stand_in:
            ours = list(map(stand_in.translate, ours))
        files = await self._nginx.write_secret_files(self._wanted_files([*ours, *self._rejections.served_ingresses]))
        default_certificate = self._use_default_certificate(files)
        settings = config_map.read_settings(item for informer in self._config_maps for item in informer.list())

        def build(ingresses: Sequence[JsonObject]) -> routes.RoutingTable:
            return routes.build_routing_table(
                ingresses,
                self._endpoints,
                lambda want: files.get(want, ""),
                is_dynamic=bool(self._nginx.modules.lua),
                settings=settings,
                default_certificate=default_certificate,
            )

        self._routes, changed = await self._rejections.apply(ours, build, self._gateway_config.endpoints)
        self._refused = self._rejections.get_warnings()
        self._status.set()
        if self._gateways:
            self._gateways.mark_applied()
        if changed:
            self.reloads += 1
            log.info("serving", ingresses=len(ours), hosts=len(self._routes.servers))
            await asyncio.sleep(_reload_delay_s(self._config, self._nginx.worker_count))

    def _wanted_files(self, ingresses: list[JsonObject]) -> dict[SecretFile, bytes]:
        wants = {want for ingress in ingresses for want in routes.required_secret_files(ingress)}
        if self._default_certificate:
            wants.add(self._default_certificate)
        found = {
            want: secret_files.extract_file_content(want, self._secrets.get(f"{want.namespace}/{want.secret}"))
            for want in wants - {routes.DEFAULT_CERTIFICATE}
        }
        if routes.DEFAULT_CERTIFICATE in wants:
            found[routes.DEFAULT_CERTIFICATE] = self._own_certificate = self._own_certificate or self._certificate()
        return found

    def _use_default_certificate(self, files: dict[SecretFile, str]) -> str:
        """Put --default-ssl-certificate in place of the self-signed one, and return its path if it is usable."""
        if self._default_certificate is None:
            return ""
        if path := files.get(self._default_certificate, ""):
            files[routes.DEFAULT_CERTIFICATE] = path
        else:
            secret = self._config.default_ssl_certificate
            log.warning("the default certificate's Secret is missing or cannot be used", secret=secret)
        return path

    def _certificate(self) -> bytes:
        from argosy.control_plane.ingress import fake_certificate

        return fake_certificate.generate_fake_certificate(self._host)

    def _endpoints(self, namespace: str, name: str, port: JsonObject) -> tuple[str, ...]:
        service = self._services.get(f"{namespace}/{name}")
        if service is None:
            raise BackendError(f"there is no service {namespace}/{name}")
        return backends.resolve_service_port(
            service, self._slices.by_index(SERVICE_INDEX, f"{namespace}/{name}"), port
        )

    # ---- the leader

    async def _lead(self) -> None:
        async with asyncio.TaskGroup() as group:
            if self._config.ingresses:
                group.create_task(self._update_ingress_statuses())
            if self._gateways:
                group.create_task(self._gateways.run_status_writer())

    async def _update_ingress_statuses(self) -> None:
        last: dict[str, tuple[str, ...]] = {}
        """The problems already reported for each Ingress, by UID, so that each causes only one event."""
        self._status.set()
        while True:
            await self._status.wait()
            self._status.clear()
            warnings, before = self._routes.warnings, last
            last = {}
            for ingress in self._ingresses.list():
                await self._publish(ingress, served=meta.key(ingress) in warnings)
                texts = warnings.get(meta.key(ingress), ()) + self._refused.get(meta.key(ingress), ())
                last[meta.uid(ingress)] = texts
                for text in texts:
                    if text not in before.get(meta.uid(ingress), ()):
                        self._events.event(ingress, "Warning", "Rejected", text)

    async def _publish(self, ingress: JsonObject, *, served: bool) -> None:
        """Write this controller's IP addresses to the status of an Ingress of its class, provided that `served` is
        set.

        If the Ingress now belongs to another class, remove the addresses that this controller wrote earlier.
        """
        shown = (meta.status(ingress).get("loadBalancer") or {}).get("ingress") or []
        wanted: list[JsonObject] | None = None
        if should_serve_ingress(ingress, self._classes.list()):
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


def _render_config(
    config: Config,
    nginx: NginxProcess,
    log_file: str,
    resolvers: Sequence[str],
    found: routes.RoutingTable,
    addition: ExtraConfig = NO_EXTRA_CONFIG,
) -> str:
    return nginx_config.render_config(
        found,
        folder=nginx.directory,
        lua_modules=nginx.modules.lua,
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


def _reload_delay_s(config: Config, workers: int) -> float:
    """Return the delay before the next reload, which grows with the number of old workers still running.

    A WebSocket keeps its worker alive for minutes, so frequent changes could otherwise fill the memory with old
    workers.
    """
    return config.reload_period_s * max(1.0, workers / (config.workers * MAX_WORKER_GENERATIONS))
