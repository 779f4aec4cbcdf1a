"""The flags of `argosy up`, which a configuration file can say too (`argosy.deploy.config.argosy_format`)."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Annotated

import typer

from argosy.cli.cluster_config import flag_values, node_groups
from argosy.cli.cluster_config.address_ranges import IpFamilyOption
from argosy.cli.cluster_config.kubelet_file import KubeletConfigOption
from argosy.cli.cluster_config.scheduler_file import SchedulerConfigOption
from argosy.cli.options import DEFAULT_NAME, NAME_VARIABLE, KubeconfigOption, WaitOption, known_clusters


def _not_empty(context: typer.Context, name: str) -> str:
    """Empty is what was not said, and never what an unset variable makes of --name. Raises ValueError."""
    source = context.get_parameter_source("name")
    if not name and source is not None and source.name != "DEFAULT":
        raise ValueError("--name: a name is wanted")
    return name


@dataclass(frozen=True)
class Options:
    """The flags of `argosy up`. None, or nothing: not said, which a cluster that is there takes as it is."""

    name: Annotated[
        str,
        typer.Option(
            envvar=NAME_VARIABLE,
            autocompletion=known_clusters,
            callback=_not_empty,
            help=f"The cluster's name. [default: {DEFAULT_NAME}]",
        ),
    ] = ""
    nodes: Annotated[int | None, typer.Option(help="Nodes. [default: 3]")] = None
    stores: Annotated[int | None, typer.Option(help="Store members: 1, 3 or 5. [default: 3]")] = None
    apiservers: Annotated[int | None, typer.Option(help="API servers. [default: 1]")] = None
    etcd_servers: Annotated[str, typer.Option(help="URLs of an etcd cluster to use as the store.")] = ""
    etcd_ca: Annotated[str, typer.Option(help="PEM file: the authority of an https --etcd-servers.")] = ""
    etcd_certificate: Annotated[str, typer.Option(help="PEM file: the certificate shown to it.")] = ""
    etcd_key: Annotated[str, typer.Option(help="PEM file: the certificate's key.")] = ""
    uplink: Annotated[bool | None, typer.Option(help="A way out for nodes and pods. [default: if there is one]")] = (
        None
    )
    node_cpus: Annotated[float, typer.Option(help="CPUs of each node; 0: the machine's.")] = 0.0
    node_memory: Annotated[str, typer.Option(help="Memory of each node, such as 4Gi; empty: its share.")] = ""
    node_disk: Annotated[
        str, typer.Option(help="A file system of its own for each node, such as 8Gi; empty: the machine's.")
    ] = ""
    store_disk: Annotated[str, typer.Option(help="One for each store member, such as 1Gi; empty: the machine's.")] = (
        ""
    )
    proxy_mode: Annotated[str, typer.Option(help=flag_values.PROXY_MODE_HELP)] = ""
    cni: Annotated[str, typer.Option(help=flag_values.CNI_HELP)] = ""
    segments: Annotated[
        int | None, typer.Option(help="Network segments with a router between them; nodes go in turn. [default: 1]")
    ] = None
    ip_family: IpFamilyOption = ""
    node_group: Annotated[list[str] | None, typer.Option(help=node_groups.HELP)] = None
    hollow_nodes: Annotated[
        int | None, typer.Option(help="Nodes that only pretend to run their pods, for scale. [default: 0]")
    ] = None
    port: Annotated[int, typer.Option(help="The API's port on 127.0.0.1; 0: the first free from 6443.")] = 0
    registry: Annotated[list[str] | None, typer.Option(help="HOST=URL: where images of HOST come from.")] = None
    registries: Annotated[str, typer.Option(help="File with mirrors and passwords, as k3s' registries.yaml.")] = ""
    local_registry: Annotated[
        bool, typer.Option("--local-registry", help="A registry on 127.0.0.1 of this machine, to push images to.")
    ] = False
    local_registry_port: Annotated[int, typer.Option(help="And its port; 0: 5001.")] = 0
    manifests: Annotated[
        list[str] | None, typer.Option(help="File or folder whose objects are applied; more than once.")
    ] = None
    flag: Annotated[list[str] | None, typer.Option(help="PROCESS:--flag=value, passed on; more than once.")] = None
    ingress: Annotated[bool, typer.Option("--ingress", help="An ingress controller (nginx), on the LAN.")] = False
    ingress_port: Annotated[int, typer.Option(help="And its HTTP port on 127.0.0.1 of this machine.")] = 0
    gateway: Annotated[bool, typer.Option("--gateway", help="The Gateway API, served by nginx on the LAN.")] = False
    snapshots: Annotated[bool, typer.Option("--snapshots", help="VolumeSnapshots, of any driver's claims.")] = False
    publish: Annotated[
        list[str] | None,
        typer.Option("-p", "--publish", help="PORT:NODE_PORT of this machine to a node; repeatable."),
    ] = None
    audit_policy: Annotated[str, typer.Option(help="File with an audit.k8s.io/v1 Policy: writes an audit log.")] = ""
    scheduler_config: SchedulerConfigOption = ""
    kubelet_config: KubeletConfigOption = ""
    config: Annotated[
        str, typer.Option(help="File that says all this, Argosy's or kind's; -: standard input. Flags win over it.")
    ] = ""
    like_kind: Annotated[
        bool, typer.Option("--like-kind", help="What kind makes without a file: one node, the class standard.")
    ] = False
    image: Annotated[str, typer.Option(help="kind's node image: it is said when its Kubernetes is not ours.")] = ""
    wait: WaitOption = ""
    kubeconfig: KubeconfigOption = ""
    skip_unsupported: Annotated[
        bool, typer.Option("--skip-unsupported", help="Leave out what that file asks for and Argosy lacks.")
    ] = False
    api_only: Annotated[
        bool, typer.Option("--api-only", help="No nodes and no containers: one process, which needs no root.")
    ] = False
    in_memory: Annotated[bool, typer.Option("--in-memory", help="With --api-only: nothing is kept on disk.")] = False
    demo: Annotated[bool, typer.Option("--demo", help="Then run the demo.")] = False
