"""Start and stop an API server: its etcd client, caches, pipeline, bootstrap, and REST and gRPC listeners.

`__main__.py` runs it as a process. Tests and the simulator embed it without REST, and aiohttp is imported only if
REST is enabled. API servers that share an etcd cluster are equal peers.
"""

import asyncio
import contextlib
from collections.abc import Awaitable, Iterable
from typing import TYPE_CHECKING, Final

from argosy._base import logs
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._diagnosis.recording import control_socket
from argosy._diagnosis.recording.part import PartWriter
from argosy._kube import kinds as argosy_kinds
from argosy._kube.kinds.admission.admission_rules import GROUP
from argosy._kube.kinds.admission.validating_admission_policy import VALIDATING_POLICIES_PLURAL
from argosy._kube.kinds.chaos import FAULT_KINDS
from argosy._kube.kinds.flowcontrol import flow_defaults
from argosy._kube.kinds.kind import Kind
from argosy._kube.objects.errors import ApiError
from argosy._wire.http_pool import PooledHttpClient
from argosy._wire.rpc import Methods, Network, Server, Tls
from argosy.control_plane.apiserver import assembly
from argosy.control_plane.apiserver.background import loopback
from argosy.control_plane.apiserver.background.aggregation.manager import AggregationManager
from argosy.control_plane.apiserver.background.flow_status import FLOW_SCHEMA_RESOURCE, FlowSchemaStatusController
from argosy.control_plane.apiserver.background.policy_status import PolicyStatusController
from argosy.control_plane.apiserver.background.recorder import ChangeRecorder
from argosy.control_plane.apiserver.background.secret_tracking import track_secret_values
from argosy.control_plane.apiserver.bootstrap import kubernetes_service, objects, rbac_objects, service_addresses
from argosy.control_plane.apiserver.bootstrap.identity_lease import IdentityLease
from argosy.control_plane.apiserver.config import Config
from argosy.control_plane.apiserver.edges.rpc.api import GrpcApi
from argosy.control_plane.apiserver.pipeline.faults.injector import FaultInjector
from argosy.control_plane.apiserver.state.request import User
from argosy.control_plane.apiserver.state.storage import compactor
from argosy.control_plane.apiserver.state.storage.store import RevisionConflict

if TYPE_CHECKING:
    from argosy.control_plane.apiserver.edges.rest.app import RestServer

BOOTSTRAP_RETRY_DELAY_S: Final = 0.2
SHUTDOWN_GRACE_S: Final = 1.0
log = logs.get("apiserver.server")


class ApiServer:
    """One API server. `run` serves until it is cancelled or `stop` is called, and sets `ready` once it is serving."""

    def __init__(
        self,
        config: Config,
        host: Host,
        network: Network,
        kinds: Iterable[Kind] | None = None,
        *,
        tls: Tls | None = None,
        default_grpc_user: User | None = None,
        http: PooledHttpClient | None = None,
        part: PartWriter | None = None,
        polls: bool = True,
    ) -> None:
        """Assemble the server. Raises OSError or ValueError if the configuration or one of its files is invalid.

        The keyword arguments are for embedding:
        - `tls` replaces the certificate files.
        - `default_grpc_user` is the user assumed for gRPC clients without a certificate or token. No flag sets it.
        - `http` is the client for webhooks and aggregated API servers.
        - `part` replaces `recording_part`, for callers that switch recording on and off without a socket.
        - Without `polls`, the server neither probes its idle etcd watch nor manages APIServices, for the simulator.
        """
        self.config = config
        self._host = host
        self._network = network
        self._tls = tls
        listed = argosy_kinds.BUILTIN_KINDS if kinds is None else kinds
        if config.fault_injection:
            listed = (*listed, *FAULT_KINDS)
        self.components = assembly.build_components(config, host, network, http or PooledHttpClient(), listed)
        self.pipeline = self.components.pipeline
        self._polls = self.components.feeder.probes_idle_watch = polls
        self._stopping = asyncio.Event()
        self._grpc = GrpcApi(self.components, config, self._stopping, default_grpc_user)
        part = part or (PartWriter(config.recording_part) if config.recording_part else None)
        is_encrypted = bool(config.encryption_provider_config)
        self._recorder = None if part is None else ChangeRecorder(self.pipeline, part, is_encrypted=is_encrypted)
        self._faults = self._build_fault_injector(part) if config.fault_injection else None
        self._switch: asyncio.Server | None = None
        self.ready = asyncio.Event()
        self._servers: list[Server] = []
        self._rest: RestServer | None = None
        self._endpoint_reconciler: kubernetes_service.EndpointReconciler | None = None
        self.rest_addresses: list[tuple[str, int]] = []
        """The addresses on which REST listens, with the actual port numbers."""

    def _build_fault_injector(self, part: PartWriter | None) -> FaultInjector:
        config = self.config
        name = f"{config.advertise_address}:{config.advertise_port}"
        if not config.advertise_address:
            name = next(iter((*config.listen, *config.listen_grpc)), name)
        return FaultInjector(self.pipeline.context, name, part)

    @property
    def grpc_addresses(self) -> list[str]:
        """The addresses on which this API server's gRPC listeners are bound."""
        return [server.address for server in self._servers]

    def grpc_methods(self) -> Methods:
        """Return this API server's table of gRPC handlers, so that a program that embeds it can serve them itself."""
        return self._grpc.methods()

    def stop(self) -> None:
        """Ask the API server to shut down, without waiting for it to finish."""
        self._stopping.set()

    @background.owns_essential_tasks
    async def run(self) -> None:
        """Load the watch caches, create the default objects, and serve requests until `stop` is called."""
        encryption = self.components.encryption
        await encryption.wait_for_kms()
        tasks = [
            background.spawn(self.components.feeder.run(), "feeder"),
            background.spawn(self.components.etcd_members.run(), "store-members"),
            background.spawn(self.components.refusals.run(), "refusals"),
        ]
        if (oidc := self.components.authentication.oidc) is not None:
            tasks.append(background.spawn(oidc.run(), "oidc"))
        if self.config.encryption_provider_config:
            tasks.append(
                background.spawn(encryption.run(self.components.feeder.reload_if_undecryptable), "encryption")
            )
        if self.components.tracer is not None:
            self.components.tracer.exporter.start()
        try:
            if (signer := self.components.authentication.external_signer) is not None:
                await self._until_stopped(signer.start(self.config.service_account_max_token_expiration), tasks)
                tasks.append(background.spawn(signer.run(), "external-signer"))
            await self._until_stopped(self.components.feeder.ready.wait(), tasks)
            if self._stopping.is_set():
                return
            tasks.append(background.spawn(self.components.crd_controller.run(), "custom-resources"))
            await self._until_stopped(self._bootstrap(), tasks)
            await self._until_stopped(self.components.crd_controller.wait_synced(), tasks)
            if self.config.identity_lease_renew_s > 0:
                identity = IdentityLease(self.pipeline, self.config, self._host)
                tasks.append(background.spawn(identity.run(), "identity-lease"))
            if secrets := self.components.resources.storage_resource("", "secrets"):
                track_secret_values(secrets.cache, self.config.secret_history, self.config.secret_history_key)
            await self._set_up_recording()
            if self._faults is not None:
                tasks.append(background.spawn(self._faults.run(), "api-faults"))
            await self._listen()
            if self.config.compaction_interval_s > 0:
                client = self.components.store.client
                tasks.append(background.spawn(compactor.run(client, self.config.compaction_interval_s), "compactor"))
            if kubernetes_service.should_publish_endpoint(self.config):
                self._endpoint_reconciler = kubernetes_service.EndpointReconciler(
                    self.components, self.config, self._host
                )
                tasks.append(background.spawn(self._endpoint_reconciler.run(), "kubernetes-service"))
            if self._polls and self.components.resources.storage_resource("apiregistration.k8s.io", "apiservices"):
                manager = AggregationManager(
                    self.components.aggregation, self.pipeline, self.config, self._host.clock
                )
                tasks.append(background.spawn(manager.run(), "aggregation"))
            policies = self.components.resources.storage_resource(GROUP, VALIDATING_POLICIES_PLURAL)
            if policies is not None and self.config.policy_type_checking:
                tasks.append(background.spawn(PolicyStatusController(self.pipeline).run(), "policy-status"))
            if self.components.resources.storage_resource(flow_defaults.GROUP, FLOW_SCHEMA_RESOURCE) is not None:
                tasks.append(
                    background.spawn(FlowSchemaStatusController(self.pipeline, self._host.clock).run(), "flow-status")
                )
            self.components.healthy = True
            self.ready.set()
            log.info("serving", rest=self.rest_addresses, grpc=self.grpc_addresses)
            await self._until_stopped(self._stopping.wait(), tasks)
        finally:
            await self._shut_down(tasks)

    async def _until_stopped(self, awaitable: Awaitable[object], tasks: list[asyncio.Task[None]]) -> None:
        """Wait until `awaitable` finishes, `stop` is called, or one of the long-running tasks ends."""
        await background.wait_first(*tasks, awaitable, self._stopping.wait())

    async def _bootstrap(self) -> None:
        """Create the initial objects of a cluster, retrying until the writes succeed."""
        while True:
            try:
                await loopback.create_missing(self.pipeline, objects.initial_namespaces())
                await loopback.create_missing(self.pipeline, objects.system_priority_classes())
                await loopback.create_missing(self.pipeline, flow_defaults.build_default_objects())
                if self.config.local_path_storage:
                    await objects.ensure_storage_class(self.pipeline, self.config.local_path_provisioner)
                await rbac_objects.ensure_default_rbac(self.pipeline)
                await service_addresses.repair_service_addresses(self.components)
                if self.config.advertise_address:
                    await kubernetes_service.ensure_service(self.components, self.config)
                if self._faults is not None:
                    await self._faults.start()
                await self.components.feeder.wait_until_consistent()
                return
            except ApiError as error:
                log.warning("cannot create the cluster's initial objects yet; retrying", error=error.message)
                await asyncio.sleep(BOOTSTRAP_RETRY_DELAY_S)

    async def _set_up_recording(self) -> None:
        """Open the cluster recording's control socket, and start recording if that is enabled.

        This runs before clients can connect. The socket opens first, so that no request to start recording is missed.
        """
        if self._recorder is None:
            return
        if self.config.recording_part:
            part = self._recorder.part
            self._switch = await control_socket.serve(part.directory, part.name, self._recorder.handle_sync_request)
        self._recorder.sync_recording_state()

    async def _listen(self) -> None:
        config = self.config
        tls = self._tls
        if tls is None and config.certificate:
            tls = Tls.load(config.client_ca or config.ca, config.certificate, config.key)
        if config.listen or config.listen_fds:
            from argosy.control_plane.apiserver.edges.rest import start

            self._rest, self.rest_addresses = await start.start_rest_server(
                self.components, config, self._host, self._stopping
            )
            self._grpc.send_raw_requests_to(self._rest.connect_in_process)
        for address in config.listen_grpc:
            self._servers.append(await self._network.serve(address, self._grpc.methods(), tls))

    async def _shut_down(self, tasks: list[asyncio.Task[None]]) -> None:
        self.components.healthy = False
        if self._endpoint_reconciler is not None:
            with contextlib.suppress(ApiError, TimeoutError, RevisionConflict):
                await asyncio.wait_for(self._endpoint_reconciler.remove_own_endpoint(), SHUTDOWN_GRACE_S)
        if self._faults is not None:
            with contextlib.suppress(ApiError, TimeoutError):
                await asyncio.wait_for(self._faults.stop(), SHUTDOWN_GRACE_S)
        stops = [server.stop(SHUTDOWN_GRACE_S) for server in self._servers]
        stopped = asyncio.gather(*stops, *([self._rest.stop()] if self._rest is not None else []))
        # Watches would use up the time that other requests get. New ones are refused once the servers have begun.
        await asyncio.sleep(0)
        for cache in self.components.feeder.caches():
            cache.close_watchers()
        await stopped
        for task in tasks:
            task.cancel()
        for task in tasks:
            with contextlib.suppress(asyncio.CancelledError, Exception):
                await task
        if self._switch is not None:
            self._switch.close()
        if self._recorder is not None:
            self._recorder.close()
        await self.components.store.client.close()
        if (signer := self.components.authentication.external_signer) is not None:
            await signer.close()
        if self.components.auditor is not None:
            await self.components.auditor.close()
        if self.components.tracer is not None:
            await self.components.tracer.exporter.close()
