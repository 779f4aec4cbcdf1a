"""Keeps modules importable by the names that they had in earlier releases.

`deploy` and `control_plane` were once top-level packages, and programs may import them before anything else from
Argosy. So `argosy.pth` gives every Python in the environment a hook that loads this module when such a name is used.
The finders come last, so any other module of the same name wins. Supervisors and nodes that an old release started
keep starting their processes by the old names. docs/reference/compatibility.md says what is kept.
"""

from __future__ import annotations

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import CodeType, ModuleType
    from typing import Any

MODULES = (
    "control_plane.aggregated.access",
    "control_plane.aggregated.calls",
    "control_plane.aggregated.identity",
    "control_plane.aggregated.server",
    "deploy.chaos.api",
)
"""Documented modules that are now under `argosy`. Importing one by its old name gives a DeprecationWarning."""
MOVED = {
    "argosy.cli.cluster_config.address_ranges": "argosy.cli.cluster_config.cidrs",
    "argosy.cli.startup.further_plane": "argosy.cli.startup.join_control_plane",
    "argosy.control_plane.apiserver.background.aggregation.stand_ins": (
        "argosy.control_plane.apiserver.background.aggregation.fallback_routes"
    ),
    "argosy.control_plane.apiserver.background.definition_cleanup": (
        "argosy.control_plane.apiserver.background.crd_finalizer"
    ),
    "argosy.control_plane.apiserver.background.definition_status": (
        "argosy.control_plane.apiserver.background.crd_status"
    ),
    "argosy.control_plane.apiserver.background.definitions": (
        "argosy.control_plane.apiserver.background.crd_controller"
    ),
    "argosy.control_plane.apiserver.background.own_writes": "argosy.control_plane.apiserver.background.loopback",
    "argosy.control_plane.apiserver.edges.rest.authorities": (
        "argosy.control_plane.apiserver.edges.rest.client_ca_list"
    ),
    "argosy.control_plane.apiserver.edges.rest.caller_places": (
        "argosy.control_plane.apiserver.edges.rest.user_semaphores"
    ),
    "argosy.control_plane.apiserver.edges.rest.yaml_text": "argosy.yaml_io.writer",
    "argosy.control_plane.apiserver.edges.streaming.audited": (
        "argosy.control_plane.apiserver.edges.streaming.request_state"
    ),
    "argosy.control_plane.apiserver.edges.streaming.node": (
        "argosy.control_plane.apiserver.edges.streaming.kubelet_client"
    ),
    "argosy.control_plane.apiserver.pipeline.verbs.like_pods": (
        "argosy.control_plane.apiserver.pipeline.verbs.pod_validation_cache"
    ),
    "argosy.control_plane.apiserver.types.managed_fields.known_sets": (
        "argosy.control_plane.apiserver.types.managed_fields.field_set_cache"
    ),
    "argosy.control_plane.apiserver.types.patch.implied": "argosy.control_plane.apiserver.types.patch.json_patch",
    "argosy.control_plane.apiserver.types.patch.merge_patch": "argosy.objects.merge_patch",
    "argosy.control_plane.apiserver.types.schema.structural.shape": (
        "argosy.control_plane.apiserver.types.schema.structural.prune_and_default"
    ),
    "argosy.control_plane.autoscaler.event_driven.keda_words": (
        "argosy.control_plane.autoscaler.event_driven.keda_status"
    ),
    "argosy.control_plane.autoscaler.event_driven.triggers.all": (
        "argosy.control_plane.autoscaler.event_driven.triggers.registry"
    ),
    "argosy.control_plane.autoscaler.event_driven.triggers.pushes": (
        "argosy.control_plane.autoscaler.event_driven.triggers.push_listener"
    ),
    "argosy.control_plane.autoscaler.event_driven.triggers.web": (
        "argosy.control_plane.autoscaler.event_driven.triggers.http_source"
    ),
    "argosy.control_plane.autoscaler.nodes.down.shrinking": "argosy.control_plane.autoscaler.nodes.down.actuator",
    "argosy.control_plane.autoscaler.nodes.look": "argosy.control_plane.autoscaler.nodes.cluster_snapshot",
    "argosy.control_plane.autoscaler.nodes.up.growth": "argosy.control_plane.autoscaler.nodes.up.orchestrator",
    "argosy.control_plane.autoscaler.nodes.vanished": "argosy.control_plane.autoscaler.nodes.node_cleanup",
    "argosy.control_plane.controllers.common.holding": "argosy.control_plane.controllers.common.finalizers",
    "argosy.control_plane.controllers.local_path.copies": "argosy.control_plane.controllers.local_path.data_sources",
    "argosy.control_plane.controllers.replicaset.census": "argosy.control_plane.controllers.replicaset.pod_groups",
    "argosy.control_plane.controllers.snapshot.definitions": "argosy.control_plane.controllers.snapshot.crds",
    "argosy.control_plane.ingress.annotations.protection": "argosy.control_plane.ingress.annotations.access_control",
    "argosy.control_plane.ingress.gateway.watched": "argosy.control_plane.ingress.gateway.cluster_view",
    "argosy.control_plane.ingress.ingress_class": "argosy.kinds.networking.ingress_ownership",
    "argosy.control_plane.ingress.refusals": "argosy.control_plane.ingress.rejections",
    "argosy.control_plane.scheduler.framework.plugins.opinion": (
        "argosy.control_plane.scheduler.framework.plugins.extender_results"
    ),
    "argosy.daemon.loading": "argosy.daemon.fast_imports",
    "argosy.deploy.chaos.delay_line": "argosy.shaping.delay_line",
    "argosy.deploy.chaos.recorded": "argosy.deploy.chaos.fault_recording",
    "argosy.deploy.failover.roster": "argosy.deploy.failover.control_plane_tracker",
    "argosy.deploy.lifecycle.definitions": "argosy.deploy.lifecycle.addon_crds",
    "argosy.deploy.lifecycle.plane_states": "argosy.deploy.lifecycle.control_plane_states",
    "argosy.deploy.lifecycle.store.planes": "argosy.deploy.lifecycle.store.control_planes",
    "argosy.deploy.network.own_addresses": "argosy.deploy.network.host_addresses",
    "argosy.deploy.network.ranges": "argosy.deploy.network.lan_cidrs",
    "argosy.deploy.spec.external_store": "argosy.deploy.spec.external_etcd",
    "argosy.errors": "argosy.base.errors",
    "argosy.etcd.consensus.announcing": "argosy.etcd.consensus.client_url_publisher",
    "argosy.etcd.consensus.lease_keeper": "argosy.etcd.consensus.lessor",
    "argosy.etcd.service.grpc_health": "argosy.wire.grpc_health",
    "argosy.etcd.service.reflection": "argosy.wire.grpc_reflection",
    "argosy.etcd.state.item": "argosy.etcd.state.key_version",
    "argosy.extra": "argosy.base.optional_dependencies",
    "argosy.instance_metadata": "argosy.lookup.instance_metadata",
    "argosy.ip_families": "argosy.base.ip_families",
    "argosy.json_paths": "argosy.sdk.json_paths",
    "argosy.kinds.devices.offered_device": "argosy.kinds.devices.device_validation",
    "argosy.kinds.pod.go_form": "argosy.kinds.pod.spec_diff",
    "argosy.kinds.pod.system_validation": "argosy.kinds.pod.os_validation",
    "argosy.log_rotation": "argosy.files.log_rotation",
    "argosy.node_agent.devices.grant": "argosy.node_agent.devices.allocation",
    "argosy.node_agent.faults.dns_responses": "argosy.node_agent.faults.network.dns_responses",
    "argosy.node_agent.faults.packet_queue": "argosy.node_agent.faults.network.packet_queue",
    "argosy.node_agent.faults.packet_relay": "argosy.node_agent.faults.network.relay",
    "argosy.node_agent.faults.packet_rules": "argosy.node_agent.faults.network.rules",
    "argosy.node_agent.faults.shaping": "argosy.shaping.shaper",
    "argosy.node_agent.machine.group_usage": "argosy.node_agent.machine.cgroup_usage",
    "argosy.node_agent.network.former_range": "argosy.node_agent.network.stale_pod_cidr",
    "argosy.node_agent.plugins.folder_watch": "argosy.node_agent.plugins.directory_watch",
    "argosy.node_agent.volumes.csi.claim_growth": "argosy.node_agent.volumes.csi.pvc_resize",
    "argosy.node_agent.volumes.csi.keeper": "argosy.node_agent.volumes.csi.reconciler",
    "argosy.node_agent.volumes.csi.use": "argosy.node_agent.volumes.csi.mount_spec",
    "argosy.objects.booleans": "argosy.base.booleans",
    "argosy.objects.pod_peak": "argosy.objects.effective_resources",
    "argosy.operators.merge_patch": "argosy.objects.merge_patch",
    "argosy.places": "argosy.base.well_known",
    "argosy.pod_lookup": "argosy.lookup.pod_lookup",
    "argosy.pod_network.other_cni": "argosy.pod_network.third_party_cni",
    "argosy.quota": "argosy.scheduling.quota",
    "argosy.recording.editor": "argosy.recording.line_converter",
    "argosy.recording.folder": "argosy.recording.recording_dir",
    "argosy.recording.patches": "argosy.objects.merge_patch",
    "argosy.recording.switch": "argosy.recording.control_socket",
    "argosy.resource_names": "argosy.lookup.resource_names",
    "argosy.sdk.blocking": "argosy.testing.blocking",
    "argosy.sdk.kubectl_apply": "argosy.testing.kubectl_apply",
    "argosy.sdk.kubectl_delete": "argosy.testing.kubectl_delete",
    "argosy.sdk.kubectl_exec": "argosy.testing.kubectl_exec",
    "argosy.sdk.kubectl_get": "argosy.testing.kubectl_get",
    "argosy.sdk.kubectl_wait": "argosy.testing.kubectl_wait",
    "argosy.service_lookup": "argosy.lookup.service_lookup",
    "argosy.syscalls": "argosy.base.syscalls",
    "argosy.ui.story.looks": "argosy.ui.story.display_status",
    "argosy.ui.story.waits": "argosy.ui.story.unhealthy",
    "argosy.why.rules.claim": "argosy.why.rules.pvc",
    "argosy.why.rules.ingress": "argosy.why.rules.networking.ingress",
    "argosy.why.rules.pod_network": "argosy.why.rules.networking.pod_network",
    "argosy.why.rules.policies": "argosy.why.rules.networking.policies",
    "argosy.why.rules.service": "argosy.why.rules.networking.service",
    "argosy.wire.floating": "argosy.wire.floating_ip",
}
"""The successors of internal modules. Both names give the same module object, whose contents may have changed."""
PROGRAMS = ("control_plane", "deploy", "etcd", "node_agent")
"""Former packages that work only with `python -m`. They cannot be imported, because python-etcd also uses `etcd`."""


def program() -> str:
    """Return the module name given to `python -m` if it is an Argosy module's old name, or else an empty string."""
    line = sys.orig_argv
    at = line.index("-m") + 1 if "-m" in line else len(line)
    name = line[at] if at < len(line) else ""
    return name if name.partition(".")[0] in PROGRAMS else ""


def _current_name(name: str) -> str:
    return MOVED.get(name, f"argosy.{name}")


class Finder:
    """Finds modules by their former names, and creates their former parent packages as empty ones."""

    def __init__(self, program: str) -> None:
        self._program = program
        names = (*MODULES, program)
        self._packages = {name[:at] for name in names for at, sign in enumerate(name) if sign == "."}

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return an import spec if `name` is the former name of an Argosy module or package, and otherwise None."""
        if name not in self._packages and name not in MODULES and name not in MOVED and name != self._program:
            return None
        from importlib.machinery import ModuleSpec

        # Loader does not inherit from importlib.abc, which would slow down `import argosy`.
        loader: Any = Loader()
        return ModuleSpec(name, loader, origin=_current_name(name), is_package=name in self._packages)


class Loader:
    """Loads a former name by putting the current module into `sys.modules` under that name."""

    def create_module(self, spec: ModuleSpec) -> ModuleType | None:
        """Return None, so that Python's import system creates the module in the default way."""
        return None

    def exec_module(self, module: ModuleType) -> None:
        """Replace a module that was imported by its former name with the current module, in `sys.modules`.

        A former top-level name also causes a DeprecationWarning. A former parent package stays empty.
        """
        name = module.__name__
        if name in MODULES:
            import warnings

            warnings.warn(f"{name} is now argosy.{name}", DeprecationWarning, stacklevel=2)
        if name in MODULES or name in MOVED:
            import importlib

            sys.modules[name] = importlib.import_module(_current_name(name))

    def get_code(self, name: str) -> CodeType:
        """Return the code that `python -m NAME` executes when `name` is a renamed module's old name.

        The code runs the module under its new name. A notice about the new name is printed to stderr.
        """
        run = f"import runpy; runpy.run_module('{_current_name(name)}', run_name='__main__', alter_sys=True)"
        print(f"python -m {name} is now python -m {_current_name(name)}", file=sys.stderr)
        return compile(run, name, "exec")


FINDER = Finder(program())
sys.meta_path.append(FINDER)
