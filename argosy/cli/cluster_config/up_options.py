"""Declares the flags of `argosy up`. A configuration file can set them too (`argosy.deploy.config.argosy_format`)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated

import typer

from argosy._base.well_known import CLUSTER_NAME_ENV_VAR
from argosy.cli.cluster_config import flag_values, node_groups
from argosy.cli.cluster_config.cidrs import IpFamilyOption
from argosy.cli.cluster_config.kubelet_file import KubeletConfigOption
from argosy.cli.cluster_config.scheduler_file import SchedulerConfigOption
from argosy.cli.cluster_config.version_flags import FeatureGatesOption, KubernetesVersionOption
from argosy.cli.options import DEFAULT_NAME, KubeconfigOption, WaitOption, complete_cluster_names


def _reject_empty_name(context: typer.Context, name: str) -> str:
    """Raise ValueError for an explicitly empty `--name`, which usually comes from an unset shell variable."""
    source = context.get_parameter_source("name")
    if not name and source is not None and source.name != "DEFAULT":
        raise ValueError("--name: must not be empty")
    return name


@dataclass(frozen=True)
class UpOptions:
    """The flags of `argosy up`. None or an empty value means not given, so an existing cluster keeps its setting."""

    name: Annotated[
        str,
        typer.Option(
            envvar=CLUSTER_NAME_ENV_VAR,
            autocompletion=complete_cluster_names,
            callback=_reject_empty_name,
            help=f"Name of the cluster. [default: {DEFAULT_NAME}]",
        ),
    ] = ""
    nodes: Annotated[int | None, typer.Option(help="Number of nodes. [default: 3]")] = None
    stores: Annotated[int | None, typer.Option(help="Number of etcd members: 1, 3 or 5. [default: 3]")] = None
    apiservers: Annotated[int | None, typer.Option(help="Number of API servers. [default: 1]")] = None
    etcd_servers: Annotated[
        str, typer.Option(help="Comma-separated URLs of an external etcd to use instead of the built-in one.")
    ] = ""
    etcd_ca: Annotated[str, typer.Option(help="PEM file with the CA certificate of the external etcd.")] = ""
    etcd_certificate: Annotated[
        str, typer.Option(help="PEM file with the client certificate for the external etcd.")
    ] = ""
    etcd_key: Annotated[str, typer.Option(help="PEM file with the private key of --etcd-certificate.")] = ""
    uplink: Annotated[
        bool | None,
        typer.Option(
            help="Give nodes and pods outbound network access. [default: on if the host has a default route]"
        ),
    ] = None
    network: Annotated[
        str,
        typer.Option(
            help="Share this network with the host, other clusters and Docker's containers, or none. "
            "[default: kind for a cluster like kind's, otherwise none]"
        ),
    ] = ""
    node_cpus: Annotated[float, typer.Option(help="CPUs per node. 0 means all of the host's CPUs.")] = 0.0
    node_memory: Annotated[
        str,
        typer.Option(
            help="Memory per node, such as 4Gi. By default the nodes share the host's memory equally, with at "
            "least 1Gi each."
        ),
    ] = ""
    node_disk: Annotated[
        str,
        typer.Option(
            help="Give each node its own filesystem of this size, such as 8Gi, instead of sharing the host's."
        ),
    ] = ""
    store_disk: Annotated[
        str,
        typer.Option(
            help="Give each etcd member its own filesystem of this size, such as 1Gi, instead of sharing the host's."
        ),
    ] = ""
    proxy_mode: Annotated[str, typer.Option(help=flag_values.PROXY_MODE_HELP)] = ""
    cni: Annotated[str, typer.Option(help=flag_values.CNI_HELP)] = ""
    disable_network_policy: Annotated[
        bool,
        typer.Option("--disable-network-policy", help="Do not enforce NetworkPolicies, to test another enforcer."),
    ] = False
    segments: Annotated[
        int | None, typer.Option(help="Number of routed subnets to spread the nodes over, round-robin. [default: 1]")
    ] = None
    ip_family: IpFamilyOption = ""
    kubernetes_version: KubernetesVersionOption = ""
    feature_gates: FeatureGatesOption = None
    upstream_timing: flag_values.UpstreamTimingOption = False
    node_group: Annotated[list[str] | None, typer.Option(help=node_groups.NODE_GROUP_HELP)] = None
    hollow_nodes: Annotated[
        int | None,
        typer.Option(help="Number of simulated nodes for scale tests. They run no containers. [default: 0]"),
    ] = None
    port: Annotated[
        int, typer.Option(help="API server port on 127.0.0.1. 0 picks the first free port from 6443.")
    ] = 0
    registry: flag_values.RegistryOption = None
    registries: Annotated[
        str,
        typer.Option(
            help="Path to a file with registry mirrors and credentials, in the format of k3s's registries.yaml."
        ),
    ] = ""
    local_registry: Annotated[
        bool, typer.Option("--local-registry", help="Run an image registry on 127.0.0.1 that you can push to.")
    ] = False
    local_registry_port: Annotated[int, typer.Option(help="Port of the local registry. 0 means 5001.")] = 0
    image_cache: Annotated[
        bool | None,
        typer.Option(
            "--image-cache/--no-image-cache",
            help="Keep the public images that nodes pull, for all of your clusters that have this flag.",
            show_default=False,
        ),
    ] = None
    manifests: Annotated[
        list[str] | None,
        typer.Option(help="Apply the manifests in this file or directory after startup. Can be repeated."),
    ] = None
    flag: flag_values.FlagOption = None
    ingress: Annotated[
        bool, typer.Option("--ingress", help="Run an nginx ingress controller on the cluster's network.")
    ] = False
    ingress_port: Annotated[
        int, typer.Option(help="Publish the ingress controller's HTTP port on this port of 127.0.0.1.")
    ] = 0
    gateway: Annotated[
        bool, typer.Option("--gateway", help="Enable the Gateway API, served by nginx on the cluster's network.")
    ] = False
    snapshots: Annotated[
        bool, typer.Option("--snapshots", help="Enable VolumeSnapshots for the PVCs of any CSI driver.")
    ] = False
    publish: Annotated[
        list[str] | None,
        typer.Option(
            "-p", "--publish", help="Forward a host port to a node port, as PORT:NODE_PORT. Can be repeated."
        ),
    ] = None
    audit_policy: Annotated[
        str, typer.Option(help="Write an audit log, using the audit.k8s.io/v1 Policy in this file.")
    ] = ""
    scheduler_config: SchedulerConfigOption = ""
    kubelet_config: KubeletConfigOption = ""
    config: Annotated[
        str,
        typer.Option(help="Path to an Argosy or kind configuration file, or - for stdin. Flags override the file."),
    ] = ""
    like_kind: Annotated[
        bool, typer.Option("--like-kind", help="Use kind's defaults: one node and a StorageClass named standard.")
    ] = False
    image: Annotated[
        str,
        typer.Option(help="kind's node image, whose tag selects the Kubernetes version."),
    ] = ""
    strict_version: Annotated[
        bool | None,
        typer.Option(
            envvar="ARGOSY_STRICT_VERSION",
            help="Fail if a node image names a version that the cluster would not have, which is the default, or "
            "else run the nearest version.",
        ),
    ] = None
    wait: WaitOption = ""
    kubeconfig: KubeconfigOption = ""
    skip_unsupported: Annotated[
        bool,
        typer.Option("--skip-unsupported", help="Ignore settings in the --config file that Argosy does not support."),
    ] = False
    api_only: Annotated[
        bool,
        typer.Option(
            "--api-only", help="Run only the control plane, in one process. It runs no containers and needs no root."
        ),
    ] = False
    in_memory: Annotated[
        bool,
        typer.Option(
            "--in-memory", help="Keep the cluster's data in memory instead of on disk. Requires --api-only."
        ),
    ] = False
    demo: Annotated[bool, typer.Option("--demo", help="Deploy the demo application after startup.")] = False
    template: Annotated[
        str, typer.Option(help="Start a copy of this template, which `argosy template save` has made.")
    ] = ""
