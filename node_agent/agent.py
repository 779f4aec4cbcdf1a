"""The kubelet: one class that ties together a node's pods, Node object, lease and pod network.

`NodeAgent(config, host, client, machine).run()` runs all of it. `__main__` does so on a real machine, and the
simulator on a hollow one (`hollow/hollow_agent.py`). Stopping it leaves containers running for the next kubelet to
adopt.
"""

import asyncio
import functools
from collections.abc import Callable, Coroutine, Mapping, Sequence

from argosy._base import logs
from argosy._base.host import Host
from argosy._base.tasks import background
from argosy._diagnosis.pod_facts import PodFacts
from argosy._kube.objects import meta
from argosy._kube.objects.chaos import pod_faults
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.pod_qos import BURSTABLE, qos_class
from argosy._kube.objects.storage import SHARED_VOLUMES_DIR
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.events import EventRecorder
from argosy._servers.lookup import instance_metadata
from argosy.node_agent.config import Config, validate_gated_flags
from argosy.node_agent.dra.manager import DraManager
from argosy.node_agent.eviction.eviction_manager import EvictionManager
from argosy.node_agent.eviction.storage_limits import StorageLimitEnforcer
from argosy.node_agent.faults.gate import FaultGate
from argosy.node_agent.faults.hit_counters import HitFiles
from argosy.node_agent.faults.injection import DIRECTORY, HollowInjector, Injector
from argosy.node_agent.faults.manager import PodFaultManager
from argosy.node_agent.faults.planning import Planner
from argosy.node_agent.faults.reporter import FaultReporter
from argosy.node_agent.machine.machine import Machine, NodeContext
from argosy.node_agent.network.stale_pod_cidr import stop_sandboxes_outside_cidrs
from argosy.node_agent.node.informers import AnyInformer, DedicatedInformers, InformerFactory
from argosy.node_agent.node.interruption import SpotInterruptionHandler
from argosy.node_agent.node.node_status import pod_cidrs
from argosy.node_agent.node.registration import NodeStatusManager, StatusSources
from argosy.node_agent.observation.report import report_facts
from argosy.node_agent.plugins.registry import PluginRegistry
from argosy.node_agent.pod import shutdown
from argosy.node_agent.pod.assignments import KubeletCallbacks
from argosy.node_agent.pod.claim_interface import ClaimPreparer
from argosy.node_agent.pod.context import PodContext, PodSettings
from argosy.node_agent.pod.images.image_manager import ImageManager
from argosy.node_agent.pod.images.keyring import Keyring
from argosy.node_agent.pod.images.pull_records import PullRecords
from argosy.node_agent.pod.manager import PodManager
from argosy.node_agent.pod.probes.probe_manager import ProbeManager
from argosy.node_agent.pod.referenced_objects import ReferencedObjects
from argosy.node_agent.pod.static.static_pods import StaticPodManager
from argosy.node_agent.pod_spec.resources import pod_total_nano
from argosy.node_agent.pod_spec.sysctls import build_allowlist
from argosy.node_agent.runtime.interface import ContainerState, RuntimeFailure
from argosy.node_agent.runtime.leaked_addresses import find_leaked_addresses, free_leaked_addresses
from argosy.node_agent.runtime.pod_state import PodState
from argosy.node_agent.runtime.relister import Relister
from argosy.node_agent.runtime.shim_reaper import reap_shims
from argosy.node_agent.runtime.shims import ShimManager
from argosy.node_agent.volumes.local.backup_freeze import BackupFreezer
from argosy.node_agent.volumes.local.copier import VolumeCopier
from argosy.node_agent.volumes.local.directory import LocalVolumeDirectory
from argosy.node_agent.volumes.local.freezer import PodFreezer
from argosy.node_agent.volumes.local_path import LocalPathProvisioner, single_node_scope
from argosy.node_agent.volumes.tokens import TokenCache

log = logs.get("node_agent.agent")

RETRY_DELAY_S = 1.0
HOUSEKEEPING_INTERVAL_S = 10.0
SHUTDOWN_REPORT_TIMEOUT_S = 3.0
"""The longest that an unavailable API server may delay a node shutdown."""


class NodeAgent:
    """The kubelet of one node. It runs the node's pods, maintains its Node object and lease, and configures its pod
    network.
    """

    def __init__(
        self,
        config: Config,
        host: Host,
        client: Client,
        machine: Machine,
        informers: InformerFactory | None = None,
        injector: Injector | None = None,
    ) -> None:
        """Build the kubelet.

        Pass `informers` to share watches within a process. Without an `injector`, the node rejects the PodFaults
        that need one. Raises ValueError for invalid flags.
        """
        validate_gated_flags(config)
        self._stop_periods_s = shutdown.periods_by_priority(config)
        shutdown.load_shutdown_times(machine.shutdown_store, machine.metrics)
        self.config = config
        self.machine = machine
        self._host = host
        self._client = client
        name = config.node_name
        informers = informers or DedicatedInformers(client, host)
        self._pod_informer = informers.pods(name)
        self._node_informer = informers.nodes(name)
        self._service_informer = informers.services()
        self.recorder = EventRecorder(client, host, "kubelet", node=name)
        self.objects = self._referenced_objects(informers)
        self.relister = Relister(
            machine.runtime, host, config.relist_period_s, self._on_pod_relisted, machine.metrics
        )
        sources = StatusSources(
            machine.runtime,
            self.relister,
            machine.facts,
            self._network_problem,
            machine.plugins is not None,
            machine.assignments.device_capacity,
            can_trace=machine.container_tracer.can_trace(),
        )
        self.registration = NodeStatusManager(config, host, client, self._node_informer, self.recorder, sources)
        self.registration.on_deleted = self._clear_pod_cidrs
        self._dra: DraManager | None = None
        if (plugins := machine.plugins) is not None:
            self._dra = DraManager(
                name, client, host.clock, plugins, machine.claim_store, machine.metrics, self._wake
            )
        self._fault_informer = informers.pod_faults()
        hit_files = HitFiles(f"{config.root_dir}/{DIRECTORY}") if injector else None
        faults_api = client.resource(*pod_faults.RESOURCE)
        self._fault_reporter = FaultReporter(name, host.clock, self._fault_informer, faults_api, hit_files)
        self._faults = PodFaultManager(
            host.clock, self._fault_informer, self._fault_reporter, injector or HollowInjector()
        )
        self.context = self._pod_context()
        self.pods = PodManager(self.context, self._pod_informer, self.registration, config.shutdown_hands_over)
        machine.assignments.set_callbacks(
            KubeletCallbacks(
                self.pods.active_pod_uids, self._wake, self.pods.fail_pod, self.registration.request_update
            )
        )
        self.evictions = EvictionManager(config, self.context, self.registration, machine.facts)
        context = self.context
        planner = Planner(
            context.settings, machine.pod_cgroup_dirs, bool(config.other_cni), machine.lacks_cgroups, context.shims
        )
        self._faults.attach(context, self.pods.workers, planner)
        self._pod_cidrs: list[str] = []
        self._network_error = ""
        self._pod_cidrs_changed = asyncio.Event()

    @background.owns_essential_tasks
    async def run(self) -> None:
        """Run all of the kubelet's tasks until cancelled."""
        jobs: list[tuple[str, Coroutine[object, object, None]]] = [
            ("events", self.recorder.run()),
            ("own pods", self._run_after_registration(self._pod_informer)),
            ("own node", self._run_after_registration(self._node_informer)),
            ("services", self._run_after_registration(self._service_informer)),
            ("node", self._run_node()),
            ("lease", self._run_lease()),
            ("pods", self._run_pods()),
            ("volumes", self.context.volumes.run()),
            ("resource managers", self.machine.assignments.run()),
            ("upkeep", self._run_housekeeping()),
            ("former addresses", self._run_stale_sandbox_cleanup()),
            ("left addresses", free_leaked_addresses(self.machine.runtime, self.machine.network)),
            ("evictions", StorageLimitEnforcer(self.context).run(self.pods.workers)),
            ("shortages", self.evictions.run(self.pods.workers)),
            ("pod fault watch", self._run_after_registration(self._fault_informer)),
            ("pod faults", self._faults.run()),
            ("pod fault reports", self._fault_reporter.run()),
        ]
        if self.machine.shims is not None:
            jobs.append(("shims", reap_shims(self.machine.runtime, self.machine.shims, self._wanted_containers)))
        if (starts := self.machine.process_starts) is not None:
            suspend_probes, lacks_cgroups = self.context.probes.suspend_all, self.machine.lacks_cgroups
            backups = BackupFreezer(self._freezer, starts, suspend_probes, lacks_cgroups)
            jobs.append(("backups", backups.run(self.config.root_dir)))
        if self.machine.local_path_dir:
            jobs.append(("local volumes", self._run_local_path()))
        if self.machine.plugins is not None:
            jobs.append(("plug-ins", self._run_after_registration(self.machine.plugins)))
        if self._dra is not None:
            jobs.append(("device drivers", self._dra.drivers.run()))
        if self.config.cloud:
            jobs.append(("spot notices", self._run_interruption()))
        tasks = [background.spawn(job, name) for name, job in jobs]
        self._pod_informer.add_handler(
            added=self.objects.register_pod, updated=lambda _old, new: self.objects.register_pod(new)
        )
        self._pod_informer.add_handler(
            updated=lambda _old, _new: self._faults.pod_changed(), deleted=lambda _pod: self._faults.pod_changed()
        )
        self._node_informer.add_handler(
            added=self._node_changed, updated=lambda _old, new: self._node_changed(new), deleted=self._node_changed
        )
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in reversed(tasks):
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            self.machine.network_observer.save()
            await self.objects.close()

    async def shut_down(self) -> None:
        """Terminate the pods for a node shutdown while `run` continues. Does nothing if the grace period is zero."""
        if not any(self._stop_periods_s.values()):
            return
        machine, start_s = self.machine, self._host.clock.now()
        shutdown.save_shutdown_times(machine.shutdown_store, machine.metrics, start_s)
        try:
            async with asyncio.timeout(SHUTDOWN_REPORT_TIMEOUT_S):
                await self.registration.report_shutdown()
        except (ApiError, TimeoutError) as error:
            log.warning("cannot report the node shutdown to the API server", error=error)
        hands_over = self.config.shutdown_hands_over
        await shutdown.terminate_pods(self.pods.workers, self._stop_periods_s, can_reschedule=hands_over)
        shutdown.save_shutdown_times(machine.shutdown_store, machine.metrics, start_s, self._host.clock.now())

    def list_pods(self) -> list[JsonObject]:
        """Return the node's pods as the API server has them."""
        return self._pod_informer.list()

    async def report_facts(self, pod: JsonObject) -> PodFacts:
        """Return what has been observed of a pod."""
        worker = self.pods.workers.get(meta.uid(pod))
        return await report_facts(self.context, pod, worker.observer.last_state if worker else PodState())

    # The pod workers' context

    @functools.cached_property
    def _freezer(self) -> PodFreezer:
        machine, suspend_probes = self.machine, self.context.probes.suspend_probes
        return PodFreezer(self._pod_informer.list, machine.cgroups.pod_uids, machine.pod_cgroup_dirs, suspend_probes)

    def _referenced_objects(self, informers: InformerFactory) -> ReferencedObjects:
        objects = ReferencedObjects(
            self._client, informers.single_object, self._wake, self._on_content_changed, self._labels, self._is_live
        )
        if self.config.secret_history:
            from argosy.node_agent.pod.secret_tracking import SecretTracker

            objects.on_secret = SecretTracker(self.config.secret_history, self._host.rng).add
        return objects

    def _node_context(self) -> NodeContext:
        name, node = self.config.node_name, self._node_informer
        return NodeContext(name, self._host, self._client, self.recorder, node, self._wake, self._on_content_changed)

    def _pod_context(self) -> PodContext:
        machine, config, lookup = self.machine, self.config, self.objects.get
        records = PullRecords(
            machine.image_pull_store,
            config.image_pull_credentials_verification_policy,
            config.preloaded_images_verification_allowlist,
        )
        settings = PodSettings(
            node_name=config.node_name,
            host_ips=config.node_ips,
            cluster_dns=config.cluster_dns,
            cluster_domain=config.cluster_domain,
            memory_bytes=config.node_memory_bytes or machine.facts.capacity().memory_bytes,
            swap_bytes=self._swap_bytes(),
            allocatable=self.registration.allocatable,
            allowed_sysctls=build_allowlist(config.allowed_unsafe_sysctls),
            masked_paths=machine.facts.masked_paths(),
            user_namespaces_handler=config.user_namespaces_handler,
            rootless_id_count=config.rootless_id_count,
            max_restart_delay_s=config.max_container_restart_period,
            sync_period_s=config.pod_sync_period_s,
            upstream_timing=config.upstream_timing,
            cpu_period_us=round(config.cpu_cfs_quota_period * 1e6),
        )
        return PodContext(
            host=self._host,
            settings=settings,
            runtime=machine.runtime,
            volumes=machine.volumes_factory(self.objects, self._node_context()),
            files=machine.files,
            cgroups=machine.cgroups,
            http=machine.http,
            images=ImageManager(
                self._host.clock,
                machine.runtime,
                self.recorder,
                lookup,
                records,
                self.config.loopback_registry_hosts,
                self._keyrings(),
                config.parallel_image_pulls,
                config.given_images,
            ),
            probes=ProbeManager(
                self._host,
                machine.prober,
                self.recorder,
                self._on_probe_result,
                skips_delays=machine.skips_probe_delays,
            ),
            recorder=self.recorder,
            pods=self._client.pods,
            get_object=lookup,
            services=self._services,
            network_problem=self._network_problem,
            assignments=machine.assignments,
            has_apparmor=machine.facts.has_apparmor,
            shims=machine.shims or ShimManager(),
            claims=self._dra or ClaimPreparer(),
            metrics=machine.metrics,
            tracer=machine.tracer,
            faults=FaultGate(self._faults, self._service_informer.get),
            network_observer=machine.network_observer,
            container_inspector=machine.container_inspector,
            container_tracer=machine.container_tracer,
        )

    def _swap_bytes(self) -> int | None:
        """Return the swap that containers share, or None unless `LimitedSwap` is in effect."""
        if self.config.swap_behavior != "LimitedSwap":
            return None
        if not self.machine.can_limit_swap:
            log.warning("LimitedSwap has no effect, because it needs cgroup v2 with swap accounting")
            return None
        return self.machine.facts.system_info().swap_bytes

    def _keyrings(self) -> Sequence[Keyring]:
        """Return the node's credential sources. Raises ValueError or OSError if the provider config is unusable."""
        if not self.config.image_credential_provider_config:
            return self.machine.keyrings
        from argosy.node_agent.pod.images.providers import CredentialProviders

        clock, metrics = self._host.clock, self.machine.metrics
        tokens = TokenCache(self.objects, clock)
        return [
            *self.machine.keyrings,
            CredentialProviders(self.config, clock, self.objects.get, tokens, self.recorder, metrics),
        ]

    def _services(self) -> Sequence[JsonObject] | None:
        return self._service_informer.list() if self._service_informer.has_synced else None

    def _labels(self) -> Mapping[str, str]:
        node = self._node_informer.get(self.config.node_name)
        return meta.labels(node) if node is not None else {}

    def _wake(self, pod_uid: str) -> None:
        self.pods.wake(pod_uid)

    def _on_content_changed(self, pod_uid: str) -> None:
        if worker := self.pods.workers.get(pod_uid):
            worker.on_content_changed()

    def _is_live(self, pod_uid: str) -> bool:
        worker = self.pods.workers.get(pod_uid)
        return worker is not None and worker.has_object and not worker.is_terminal and not worker.is_removed

    def _on_probe_result(self, pod_uid: str) -> None:
        if worker := self.pods.workers.get(pod_uid):
            worker.on_probe_result()

    def _on_pod_relisted(self, pod_uid: str) -> None:
        worker = self.pods.workers.get(pod_uid)
        if worker is not None and not worker.is_in_sync_with(self.relister.pod_states(pod_uid)):
            worker.wake()

    def _network_problem(self) -> str:
        if self.config.other_cni:
            return self.registration.runtime_network_problem
        if not self._pod_cidrs:
            return "container runtime network not ready: no pod CIDR was assigned to this node yet"
        return self._network_error

    # Jobs

    async def _run_after_registration(self, part: AnyInformer | PluginRegistry) -> None:
        """Run an informer or the plugin registry once the Node is registered.

        An informer started earlier would fail to list while the API server is unreachable, which would lengthen its
        backoff.
        """
        await self.registration.registered.wait()
        await part.run()

    async def _run_local_path(self) -> None:
        root = self.machine.local_path_dir
        copier = VolumeCopier(root, self._freezer)
        try:
            await copier.recover()
        except OSError as error:
            log.warning("cannot clean up after an interrupted volume copy", error=error)
        await self._pod_informer.wait_synced()
        local = LocalPathProvisioner(
            single_node_scope(self.config.node_name),
            LocalVolumeDirectory(root),
            self._host,
            self._client,
            self._remove_between_freezes,
            copier,
            LocalVolumeDirectory(SHARED_VOLUMES_DIR, f"{root}/shared") if self.config.shared_volumes else None,
        )
        local.watch_node(self._node_informer.add_handler)
        await local.run()

    async def _remove_between_freezes(self, remove: Callable[[], None]) -> None:
        """Remove a volume in a thread, at a time when no backup could save a part of it."""
        async with self._freezer.lock:
            await asyncio.to_thread(remove)

    async def _run_interruption(self) -> None:
        config = self.config
        metadata = instance_metadata.create_metadata_client(config.cloud, self.machine.http, config.metadata_url)
        await self.registration.registered.wait()
        warn = functools.partial(self.recorder.event, self.registration.node_reference(), "Warning")
        await SpotInterruptionHandler(config.node_name, metadata, self._client, self._pod_informer.list, warn).run()

    async def _run_node(self) -> None:
        await self.registration.register()
        await self._node_informer.wait_synced()
        await self.registration.run()

    async def _run_lease(self) -> None:
        await self.registration.registered.wait()
        await self.registration.run_lease()

    async def _run_pods(self) -> None:
        while True:
            try:
                await self._clean_up_after_reboot()
                break
            except (RuntimeFailure, OSError) as error:
                log.warning("container runtime is not ready yet", error=error)
                await asyncio.sleep(RETRY_DELAY_S / 4)
        beside = [background.spawn_essential(self.relister.run(), "relist")]
        if self.machine.static_pod_sources is not None:
            static = StaticPodManager(self.context, self.pods, self._pod_informer, self.registration)
            beside.append(background.spawn_essential(static.run(self.machine.static_pod_sources), "static pods"))
        try:
            await self.pods.run(self.relister, after=self._service_informer.wait_synced)
        finally:
            await background.cancel_and_wait(*beside)

    async def _clean_up_after_reboot(self) -> None:
        """Stop all old sandboxes after a reboot, since the runtime may still believe that they run."""
        runtime = self.machine.runtime
        if self.machine.boot_tracker.has_rebooted():
            for sandbox in await runtime.list_sandboxes():
                await runtime.stop_sandbox(sandbox.id)
                log.info("stopped stale pod sandbox", pod=f"{sandbox.namespace}/{sandbox.name}", id=sandbox.id[:12])
            # Only now is it safe to free them at once. Later, an address may belong to a sandbox being created.
            network = self.machine.network
            network.release(await find_leaked_addresses(runtime, network))
            self.machine.assignments.on_node_reboot()
            self.machine.boot_tracker.record_boot()
        else:
            await runtime.version()

    def _node_changed(self, node: JsonObject) -> None:
        if meta.name(node) == self.config.node_name:
            cidrs = pod_cidrs(node)
            if cidrs and cidrs != self._pod_cidrs and not self.config.other_cni:
                self._configure(cidrs)
            if not self.registration.ready or self.registration.is_marked_unknown(node):
                self.registration.request_update()

    def _clear_pod_cidrs(self) -> None:
        """Forget the pod CIDRs after this node's Node object was deleted, because they may be assigned to another
        node.

        New pods get no IP addresses until this node has pod CIDRs again.
        """
        self._pod_cidrs = []

    def _configure(self, cidrs: list[str]) -> None:
        try:
            self.machine.network.configure(cidrs)
        except OSError as error:
            self._network_error = f"container runtime network not ready: {error}"
            log.error("cannot configure the pod network", error=error)
            return
        self._pod_cidrs, self._network_error = cidrs, ""
        self._pod_cidrs_changed.set()
        log.info("pod network configured", cidrs=",".join(cidrs))
        self.pods.wake_all()

    async def _run_stale_sandbox_cleanup(self) -> None:
        while True:
            await self._pod_cidrs_changed.wait()
            self._pod_cidrs_changed.clear()
            try:
                await stop_sandboxes_outside_cidrs(self.machine.runtime, self._pod_cidrs)
            except RuntimeFailure as error:
                log.warning("cannot stop sandboxes with IPs outside the pod CIDR, retrying", error=error)
                self._pod_cidrs_changed.set()
                await asyncio.sleep(RETRY_DELAY_S)

    async def _run_housekeeping(self) -> None:
        """Do the kubelet's periodic maintenance until cancelled.

        Each round stops watching the ConfigMaps, Secrets and PVCs of removed pods, and retries a failed write of the
        CNI configuration. It also deletes expired logs, updates the MTU for new pods and the CPU weights of the QoS
        cgroups, and rotates container logs.
        """
        while True:
            await asyncio.sleep(HOUSEKEEPING_INTERVAL_S)
            uids = [uid for uid, worker in self.pods.workers.items() if not worker.is_removed]
            self.objects.retain_pods(uids)
            self.machine.container_tracer.retain(uids)
            if self._pod_informer.has_synced:
                self.machine.network_observer.retain({*uids, *map(meta.uid, self._pod_informer.list())})
            if self._network_error and (node := self._node_informer.get(self.config.node_name)):
                self._node_changed(node)  # The CNI configuration could not be written, as on a full disk.
            try:
                self.machine.files.remove_expired_logs()
                self.machine.network.sync_tunnel_mtu()
                self.machine.cgroups.update_qos_weights(self._burstable_milli())
                await self._rotate_logs()
            except (RuntimeFailure, OSError) as error:
                log.warning("housekeeping failed, will retry", error=error)

    def _wanted_containers(self) -> dict[str, str]:
        """Return the sandbox ID of each running container, by container ID, for the pods that are not being deleted.

        Each ready sandbox of those pods is included too, mapped to itself.
        """
        workers = [worker for worker in self.pods.workers.values() if worker.has_object]
        uids = {worker.uid for worker in workers if not meta.is_deleting(worker.pod)}
        running = [
            item for item in self.relister.containers if item.state is ContainerState.RUNNING and item.pod_uid in uids
        ]
        ready = [item.id for item in self.relister.sandboxes if item.ready and item.uid in uids]
        return {item.id: item.sandbox_id for item in running} | {id_: id_ for id_ in ready}

    def _burstable_milli(self) -> int:
        pods = [worker.pod for worker in self.pods.workers.values() if worker.is_active]
        return sum(pod_total_nano(pod, "cpu") for pod in pods if qos_class(pod) == BURSTABLE) // 10**6

    async def _rotate_logs(self) -> None:
        rotator = self.machine.log_manager
        if rotator is None:
            return
        for worker in list(self.pods.workers.values()):
            for status in worker.observer.last_state.containers:
                if status.state is ContainerState.RUNNING:
                    self.machine.files.link_log(worker.pod, status.name, status.id, status.log_path)
                    await rotator.rotate_if_needed(status, self.machine.runtime.reopen_log)
