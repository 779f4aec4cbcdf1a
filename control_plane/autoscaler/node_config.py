"""The node autoscaler's command-line flags. Names and defaults follow the upstream Cluster Autoscaler."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Any, Final

from argosy.daemon.flags import option, seconds

EXPANDERS: Final = ("random", "most-pods", "least-waste", "least-nodes", "priority", "price")
_SHARES: Final = (
    "scale_down_utilization_threshold",
    "scale_down_gpu_utilization_threshold",
    "memory_difference_ratio",
    "max_allocatable_difference_ratio",
    "max_free_difference_ratio",
)


Bounds = tuple[int, int]
"""A (minimum, maximum) pair."""


def _time(default_s: float, text: str) -> Any:
    return option(default_s, text, read=seconds)


def _bounds(text: str) -> Bounds:
    match = re.fullmatch(r"([0-9]+):([0-9]+)", text.strip())
    if match is None or int(match[1]) > int(match[2]):
        raise ValueError(f"{text!r} is not MIN:MAX, two whole numbers of which the first is not the larger")
    return int(match[1]), int(match[2])


def _gpus(text: str) -> tuple[str, Bounds]:
    kind, _, bounds = text.partition(":")
    if not kind or bounds.count(":") != 1:
        raise ValueError(f"{text!r} is not TYPE:MIN:MAX, such as nvidia-l4:0:8")
    return kind, _bounds(bounds)


def _expanders(text: str) -> tuple[str, ...]:
    names = tuple(name.strip().lower() for name in text.split(",") if name.strip())
    for name in names or ("",):
        if name not in EXPANDERS:
            raise ValueError(f"expander {name!r} is not supported; there are: {', '.join(EXPANDERS)}")
        if names.count(name) > 1:
            raise ValueError(f"expander {name} is named twice")
    return names


def _estimator(text: str) -> str:
    if text != "binpacking":
        raise ValueError(f"estimator {text!r} is not supported; there is: binpacking")
    return text


@dataclass(frozen=True, kw_only=True)
class Settings:
    node_provider: str = option(
        "", "where nodes come from: unix:PATH of an argosy.v1.NodeGroups; empty: nodes are not scaled"
    )
    cloud_provider: str = option("", "the cloud that nodes come from instead, by upstream's name for it")
    cloud_config: str = option("", "the file that configures it", needs=("cloud_provider",))
    nodes: tuple[str, ...] = option(
        (), "MIN:MAX:NAME, a group of that cloud; repeatable", needs=("cloud_provider",), repeated=True
    )
    node_group_auto_discovery: tuple[str, ...] = option(
        (), "how to find its groups, such as asg:tag=KEY,KEY; repeatable", needs=("cloud_provider",), repeated=True
    )
    serve_externalgrpc: bool = option(
        False,
        "leave the scaling of nodes to upstream's cluster autoscaler, and serve it the groups",
        needs=("externalgrpc_listen", "externalgrpc_ca", "externalgrpc_certificate", "externalgrpc_key"),
    )
    externalgrpc_listen: str = option("", "IP:PORT at which they are served")
    externalgrpc_ca: str = option("", "PEM file of the authority whose certificates may start and remove nodes there")
    externalgrpc_certificate: str = option(
        "", "PEM file of the certificate that is shown there", needs=("externalgrpc_key",)
    )
    externalgrpc_key: str = option("", "PEM file of its key", needs=("externalgrpc_certificate",))

    scan_interval: float = _time(10.0, "seconds between two looks at pods that fit nowhere and nodes not needed")
    new_pod_scale_up_delay: float = _time(0.0, "seconds for which a new pod does not bring a node")
    expendable_pods_priority_cutoff: int = option(-10, "pods of lower priority neither bring nor keep a node")
    allowed_scheduler_names: tuple[str, ...] = option((), "only pods of these schedulers bring nodes; empty: all")
    expander: tuple[str, ...] = option(
        ("least-waste",), f"which group grows: one or several of {', '.join(EXPANDERS)}", read=_expanders
    )
    estimator: str = option("binpacking", "how the number of nodes is found; there is no other", read=_estimator)
    balance_similar_node_groups: bool = option(False, "spread new nodes over groups that differ only in their zone")
    balancing_ignore_label: tuple[str, ...] = option((), "a label in which they may differ too", repeated=True)
    balancing_label: tuple[str, ...] = option((), "a label that alone makes groups similar", repeated=True)
    memory_difference_ratio: float = option(0.015, "share by which similar groups' memory may differ")
    max_allocatable_difference_ratio: float = option(0.05, "the same for what their nodes have for pods")
    max_free_difference_ratio: float = option(0.05, "the same for what daemon sets leave of that")
    cores_total: tuple[int, int] = option((0, 320_000), "MIN:MAX, cores of the whole cluster", read=_bounds)
    memory_total: tuple[int, int] = option(
        (0, 6_400_000), "MIN:MAX, GiB of memory of the whole cluster", read=_bounds
    )
    gpu_total: tuple[tuple[str, Bounds], ...] = option(
        (), "TYPE:MIN:MAX, its GPUs of a type", repeated=True, read=_gpus
    )
    scale_up_from_zero: bool = option(True, "act in a cluster that has no ready node too")
    max_nodes_total: int = option(0, "no node is started when the cluster has so many; 0: no limit")
    max_nodes_per_scaleup: int = option(1000, "nodes started at once")
    enforce_node_group_min_size: bool = option(False, "start nodes of a group below its minimum")
    startup_taint: tuple[str, ...] = option((), "key of a taint with which a node is not ready yet", repeated=True)
    startup_taint_prefix: tuple[str, ...] = option((), "how such keys begin", repeated=True)
    ignore_taint: tuple[str, ...] = option((), "the former name of --startup-taint", repeated=True)
    status_taint: tuple[str, ...] = option((), "key of a taint that new nodes will not have", repeated=True)
    max_node_provision_time: float = _time(900.0, "seconds within which a node that was asked for registers")
    max_node_startup_time: float = _time(900.0, "seconds within which a registered node becomes ready")
    initial_node_group_backoff_duration: float = _time(300.0, "seconds for which a group that failed is left alone")
    max_node_group_backoff_duration: float = _time(1800.0, "the longest such pause; it doubles with each failure")
    node_group_backoff_reset_timeout: float = _time(10800.0, "seconds after which failures are forgotten")
    max_total_unready_percentage: float = option(45.0, "of nodes that are not ready, above which nothing is done")
    ok_total_unready_count: int = option(3, "nodes that may be not ready whatever their share")

    scale_down_enabled: bool = option(True, "remove nodes that are not needed")
    scale_down_utilization_threshold: float = option(0.5, "share of cpu or memory asked for, below which one is not")
    scale_down_gpu_utilization_threshold: float = option(0.5, "the same for a node with GPUs, where only they count")
    scale_down_unneeded_time: float = _time(600.0, "seconds for which a node is not needed before it goes")
    scale_down_unready_enabled: bool = option(True, "remove nodes that are not ready too")
    scale_down_unready_time: float = _time(1200.0, "the same for a node that is not ready")
    scale_down_delay_after_add: float = _time(600.0, "seconds after a node was asked for in which none goes")
    scale_down_delay_after_delete: float = _time(0.0, "seconds after one went in which no other goes")
    scale_down_delay_after_failure: float = _time(180.0, "seconds after one could not be removed in which none goes")
    scale_down_delay_type_local: bool = option(False, "these three delays hold only for the group concerned")
    scale_down_non_empty_candidates_count: int = option(30, "nodes with pods that are tried in one look; 0: all")
    max_scale_down_parallelism: int = option(10, "nodes removed at once")
    max_drain_parallelism: int = option(1, "nodes with pods removed at once")
    max_pod_eviction_time: float = _time(120.0, "seconds for which a pod's eviction is tried")
    max_graceful_termination_sec: float = option(600.0, "most seconds that a pod gets to end")
    node_delete_delay_after_taint: float = _time(5.0, "seconds between a node's taint and its removal")
    node_deletion_delay_timeout: float = _time(120.0, "most seconds for which annotations hold up a node's removal")
    cordon_node_before_terminating: bool = option(True, "cordon a node that goes, besides tainting it")
    max_bulk_soft_taint_count: int = option(10, "nodes marked as candidates, or no longer, in one look")
    ignore_daemonsets_utilization: bool = option(False, "pods of daemon sets do not count for a node's use")
    ignore_mirror_pods_utilization: bool = option(False, "nor do mirror pods")
    daemonset_eviction_for_empty_nodes: bool = option(False, "evict daemon sets' pods of empty nodes")
    daemonset_eviction_for_occupied_nodes: bool = option(True, "evict daemon sets' pods of other nodes")
    skip_nodes_with_local_storage: bool = option(True, "keep nodes whose pods have emptyDir or hostPath volumes")
    skip_nodes_with_system_pods: bool = option(True, "keep nodes with young pods of kube-system without a budget")
    blocking_system_pod_distruption_timeout: float = _time(
        3600.0, "seconds after which such a pod keeps its node no longer; the name is upstream's"
    )
    skip_nodes_with_custom_controller_pods: bool = option(True, "keep nodes with pods of unknown controllers")
    write_status_configmap: bool = option(True, "tell the state in a ConfigMap")
    status_config_map_name: str = option("cluster-autoscaler-status", "its name, in kube-system")

    @property
    def has_node_groups(self) -> bool:
        return bool(self.node_provider or self.cloud_provider)

    def validate(self) -> None:
        """Validate the flags. Raises ValueError naming the first invalid one."""
        if self.node_provider and not self.node_provider.startswith("unix:"):
            raise ValueError("--node-provider must be unix:PATH: who may ask for nodes is who may open it")
        if self.node_provider and self.cloud_provider:
            raise ValueError("nodes come from --cloud-provider or from --node-provider (--node-group), not from both")
        if self.serve_externalgrpc and not self.has_node_groups:
            raise ValueError("--serve-externalgrpc needs groups: --node-group of `argosy up`, or --cloud-provider")
        if self.scan_interval <= 0:
            raise ValueError("--scan-interval must be positive")
        for name in _SHARES:
            if not 0 <= getattr(self, name) <= 1:
                raise ValueError(f"--{name.replace('_', '-')} must be between 0 and 1")
        if self.balancing_label and self.balancing_ignore_label:
            raise ValueError("--balancing-label and --balancing-ignore-label cannot be given together")
        if self.max_scale_down_parallelism < 1 or self.max_drain_parallelism < 1:
            raise ValueError("--max-scale-down-parallelism and --max-drain-parallelism must be 1 or more")
