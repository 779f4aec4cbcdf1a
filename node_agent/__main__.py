"""Entry point of the kubelet: `python -m argosy.node_agent --node-name … --node-ip … --api-servers …`.

It runs inside the node's namespaces. SIGTERM stops the kubelet and leaves containers running. SIGPWR, sent by the
node's PID 1, announces a node shutdown, so the pods are terminated first.
"""

import asyncio
import functools
import os
import signal
import sys
from collections.abc import Coroutine, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING

import aiohttp.web  # noqa: F401  # by the server, at once: what is loaded here is shared (deploy/supervisor/zygote.py)

from argosy._base import logs
from argosy._base.host import Host, real_host
from argosy._base.optional_dependencies import require_tracing_extra
from argosy._base.tasks import background
from argosy._base.well_known import NODE_STATUS_FILE
from argosy._diagnosis.pod_facts import FACTS_SOCKET
from argosy._sdk.client import Client
from argosy._servers.daemon import event_loop
from argosy._servers.daemon.api_calls import ApiCallMetrics
from argosy._servers.daemon.flags import parse
from argosy._servers.daemon.fork import set_process_name
from argosy._wire.http import StreamHttpClient
from argosy._wire.http2.network import Http2Network
from argosy._wire.rpc import Channel, Tls
from argosy.node_agent.agent import NodeAgent
from argosy.node_agent.config import Config
from argosy.node_agent.devices import plugins as device_plugins
from argosy.node_agent.faults import injection
from argosy.node_agent.faults.injector_client import InjectorClient, NodeAccess
from argosy.node_agent.kubelet_api.checkpoints import ContainerCheckpoints
from argosy.node_agent.kubelet_api.healthz import Healthz
from argosy.node_agent.kubelet_api.server import KubeletServer
from argosy.node_agent.kubelet_api.statistics import KubeletStats, MachineStats, StatsProvider
from argosy.node_agent.kubelet_api.streams import CriStreams
from argosy.node_agent.machine.allocatable import AllocatableEnforcer
from argosy.node_agent.machine.cgroups import NodeCgroups
from argosy.node_agent.machine.facts import BootIdFile, MachineFacts, boot_id, node_boot_time
from argosy.node_agent.machine.files import NodeFiles
from argosy.node_agent.machine.log_rotator import LogRotator
from argosy.node_agent.machine.machine import Machine
from argosy.node_agent.network.node_network import CniNetwork
from argosy.node_agent.node.certificates import CertificateRotator
from argosy.node_agent.observation.facts_socket import serve_facts
from argosy.node_agent.observation.inspector import NodeInspector
from argosy.node_agent.observation.observer import PodNetworkObserver
from argosy.node_agent.observation.trace.manager import TraceManager
from argosy.node_agent.observation.usage import report_with_usage
from argosy.node_agent.plugins.registry import PluginRegistry
from argosy.node_agent.pod.images.docker_config import DockerConfigKeyring
from argosy.node_agent.pod.images.pull_records import FileCheckpointStore
from argosy.node_agent.pod.probes.prober import NodeProber
from argosy.node_agent.pod.static import sources
from argosy.node_agent.resource_managers import metrics as manager_metrics
from argosy.node_agent.resource_managers import policies
from argosy.node_agent.resource_managers.managers import ResourceManagers
from argosy.node_agent.resource_managers.pod_resources_server import PodResourcesServer
from argosy.node_agent.runtime import sandbox_check
from argosy.node_agent.runtime.agent_metrics import KubeletMetrics
from argosy.node_agent.runtime.cri import CriRuntime
from argosy.node_agent.runtime.instrumented import instrument_channel
from argosy.node_agent.runtime.shims import ContainerdShims
from argosy.node_agent.volumes.csi.source import LazyCsiManager
from argosy.node_agent.volumes.loss_check import LossCheck
from argosy.node_agent.volumes.node_volumes import NodeVolumes

if TYPE_CHECKING:
    from argosy._servers.daemon.tracing import Tracer

log = logs.get("node_agent")

FACTS_FILE = "argosy-pod-facts.json"


def _runtime(config: Config, plain: Channel, measured: Channel, cgroups: NodeCgroups) -> CriRuntime:
    """Create the CRI client, wrapped in a check that sandboxes can start if `sandbox_check_file` is configured.

    `measured` is the gRPC channel whose calls count in the kubelet's metrics. The check uses `plain`, which does not.
    """
    runtime = CriRuntime(measured, cgroups.container_cgroup_settings())
    if config.sandbox_check_file:
        settings = sandbox_check.SandboxCheckSettings(
            config.sandbox_check_file,
            config.sandbox_image,
            config.cgroup_root or "/",
            config.fallback_runtime_handler,
        )
        check = sandbox_check.SandboxCheck(CriRuntime(plain), settings)
        runtime = sandbox_check.CheckedRuntime(measured, cgroups.container_cgroup_settings(), check)
    runtime.timeout_s = config.runtime_request_timeout or runtime.timeout_s
    return runtime


def _dial_runtime(config: Config, host: Host, network: Http2Network) -> tuple[Channel, Tracer | None]:
    """Return the channel to the container runtime, and the tracer of its calls if tracing is on."""
    channel = network.dial(config.runtime_endpoint)
    if not config.tracing_endpoint:
        return channel, None
    require_tracing_extra()
    from argosy._base.config_file.tracing import TracingSettings
    from argosy._servers.daemon.tracing import Tracer
    from argosy.node_agent.runtime.traced import TracedChannel

    settings = TracingSettings(config.tracing_endpoint, config.tracing_sampling_rate_per_million)
    tracer = Tracer(settings, host, network, {"service.name": "kubelet", "host.name": config.node_name})
    return TracedChannel(channel, tracer), tracer


def build_real_machine(config: Config, host: Host, network: Http2Network) -> tuple[Machine, CriRuntime, NodeCgroups]:
    """Build the kubelet's access to a real node: its container runtime, cgroups, files, volumes and network.

    Return the `Machine` that bundles them, and also its runtime and cgroups. Raises ValueError for invalid flags, or
    OSError if setup fails.
    """
    http, metrics = StreamHttpClient(), KubeletMetrics()
    cgroups = NodeCgroups(
        config.cgroup_root,
        timed=lambda work: metrics.cgroups.time_block(host.clock, work),
        pod_max_pids=config.pod_max_pids,
    )
    channel, tracer = _dial_runtime(config, host, network)
    runtime = _runtime(config, channel, instrument_channel(channel, host.clock, metrics), cgroups)
    plugins = PluginRegistry(config.root_dir, network)
    shims = ContainerdShims(config.runtime_endpoint)
    machine = Machine(
        runtime=runtime,
        volumes_factory=lambda source, links: NodeVolumes(
            config.root_dir,
            source,
            host.clock,
            metrics,
            LazyCsiManager(config.root_dir, links, plugins, metrics),
            links,
            LossCheck(config.root_dir, config.cluster_name, config.node_name),
        ),
        files=NodeFiles(
            config.root_dir,
            config.pod_log_dir,
            config.cluster_domain,
            config.resolv_conf,
            config.user_namespaces_ids_per_pod,
        ),
        cgroups=cgroups,
        facts=MachineFacts(config, cgroups),
        network=CniNetwork(config),
        prober=NodeProber(runtime, http, network),
        http=http,
        boot_tracker=BootIdFile(config.root_dir),
        metrics=metrics,
        tracer=tracer,
        local_path_dir=config.local_path_dir,
        pod_cgroup_dirs=cgroups.pod_cgroup_dirs,
        process_starts=runtime.process_starts,
        lacks_cgroups=not cgroups.is_mounted,
        can_limit_swap=cgroups.can_limit_swap(),
        plugins=plugins,
        image_pull_store=FileCheckpointStore(os.path.join(config.root_dir, "image_manager"), durable=True),
        keyrings=[DockerConfigKeyring(os.path.join(config.root_dir, "config.json"))],
        shutdown_store=FileCheckpointStore(config.root_dir, durable=True),
        static_pod_sources=sources.build_manifest_sources(config, http),
        claim_store=FileCheckpointStore(os.path.join(config.root_dir, "dra"), durable=True),
        shims=shims,
        network_observer=PodNetworkObserver(host.clock, shims, cgroups.pids, shims.state_path(FACTS_FILE)),
        container_inspector=NodeInspector(runtime, cgroups.count_oom_kills),
        container_tracer=TraceManager(host.clock, runtime, shims, has_cgroups=cgroups.is_mounted),
        log_manager=LogRotator(config.container_log_max_bytes, config.container_log_max_files),
    )
    return machine, runtime, cgroups


def _managers(config: Config, host: Host, network: Http2Network, machine: Machine) -> ResourceManagers:
    """Build the kubelet's device, CPU and memory managers, and connect them to the registration of device plugins.

    Raises ValueError for settings that the machine cannot meet, or OSError.
    """
    managers = ResourceManagers(
        config.root_dir, policies.build_machine_policies(config), machine.runtime, network, host.clock
    )
    if machine.plugins is not None:
        machine.plugins.add_handler(device_plugins.PLUGIN_TYPE, lambda: managers.devices.plugins)
    return managers


async def main(config: Config) -> None:
    """Build the kubelet for a real node, and run it and its servers until a signal stops it."""
    host, network = real_host(), Http2Network()
    tls = Tls.load(config.ca, config.certificate, config.key) if config.ca else None
    calls = ApiCallMetrics(host.clock)
    client = Client(calls.instrument_network(network), config.api_servers, tls, field_manager="kubelet")
    machine, runtime, cgroups = build_real_machine(config, host, network)
    managers = _managers(config, host, network, machine)
    access = NodeAccess(config.node_name, tuple(config.api_servers), config.ca, config.certificate, config.key)
    injector = InjectorClient(os.path.join(config.root_dir, injection.DIRECTORY), boot_id(), access)
    agent = NodeAgent(config, host, client, replace(machine, assignments=managers), injector=injector)
    pod_resources = PodResourcesServer(managers, agent.context.claims, agent.pods.active_pods)
    jobs = [agent.run(), pod_resources.run(config.root_dir, network)]
    # Only a node of `argosy up` has a supervisor, and a /run of its own.
    if await asyncio.to_thread(os.path.exists, NODE_STATUS_FILE):
        jobs.append(serve_facts(FACTS_SOCKET, agent.list_pods, agent.report_facts))
    if cgroups.is_mounted:
        jobs.append(AllocatableEnforcer(config, machine.facts.capacity(), cgroups).run())
    if isinstance(runtime, sandbox_check.CheckedRuntime):
        jobs.append(runtime.check.run())
    certificates: CertificateRotator | None = None
    if config.rotate_certificates:
        certificates = CertificateRotator(config, host, client, agent.registration.registered)
        jobs.append(certificates.run())
    health = Healthz(agent.relister, host.clock)
    if config.healthz_port:
        jobs.append(health.build_server(f"{config.healthz_bind_address}:{config.healthz_port}").run())
    if config.listen:
        machine_stats = MachineStats(
            cgroups, machine.facts.capacity(), machine.facts.system_info(), node_boot_time(), runtime.image_bytes
        )
        kubelet_stats = KubeletStats(
            agent.relister,
            calls,
            certificates.renew_errors if certificates else {},
            lambda: (*manager_metrics.metric_families(managers), *pod_resources.metric_families()),
        )
        found = StatsProvider(config, agent.context, agent.pods, machine_stats, kubelet_stats)
        streams = CriStreams(runtime)
        server = KubeletServer(
            config,
            host,
            runtime,
            agent.pods,
            streams,
            config.node_name,
            statistics=found,
            client=client,
            health=health,
            shims=ContainerdShims(config.runtime_endpoint),
            checkpoints=ContainerCheckpoints(runtime, config.root_dir, host.clock),
            report_facts=functools.partial(report_with_usage, agent.report_facts, cgroups, agent.pods.workers),
        )
        jobs.append(_serve(server, certificates))
    if machine.tracer is not None:
        machine.tracer.exporter.start()
    try:
        await _run(agent, jobs)
    finally:
        await client.close()
        if machine.tracer is not None:
            await machine.tracer.exporter.close()


async def _run(agent: NodeAgent, jobs: Sequence[Coroutine[object, object, None]]) -> None:
    """Run the kubelet's coroutines `jobs` concurrently, until one fails or a signal arrives.

    SIGTERM and SIGINT cancel the jobs at once. SIGPWR announces a node shutdown, so `agent` terminates the pods
    first.
    """
    loop = asyncio.get_running_loop()
    tasks = [background.spawn(job, "kubelet") for job in jobs]
    whole = asyncio.gather(*tasks)
    for number in (signal.SIGTERM, signal.SIGINT):
        loop.add_signal_handler(number, whole.cancel)

    async def stop_node() -> None:
        try:
            await agent.shut_down()
        finally:
            whole.cancel()

    loop.add_signal_handler(signal.SIGPWR, lambda: tasks.append(background.spawn(stop_node(), "node shutdown")))
    try:
        await whole
    except asyncio.CancelledError:
        log.info("kubelet is stopping")
    finally:
        await background.cancel_and_wait(*tasks)


async def _serve(server: KubeletServer, certificates: CertificateRotator | None) -> None:
    if certificates is not None:
        await certificates.has_serving_certificate.wait()
    await server.run()


if __name__ == "__main__":
    settings = parse(Config, "node_agent", "Run the kubelet, which runs the pods bound to its node.")
    set_process_name("kubelet")  # Node scripts find its namespaces with `pidof kubelet`.
    logs.setup(settings.log_level, settings.log_file)
    try:
        event_loop.run(main(settings))
    except (OSError, ValueError) as error:
        if settings.log_file:
            log.error("kubelet failed", error=error)
        sys.exit(f"node_agent: {error}")
