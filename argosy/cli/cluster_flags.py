"""Declares the flags that `argosy up` shares with `server`, `join`, `node add`, `start` and `restore`."""

from typing import Annotated

import typer

from argosy._kube import versions
from argosy.deploy.startup.settings.node_groups import NODE_GROUP_SYNTAX

CNI_HELP = (
    "Pod network: auto (direct routes, with VXLAN between subnets), vxlan (always use VXLAN) or none"
    " (install your own CNI plugin). [default: auto]"
)
PROXY_MODE_HELP = "kube-proxy mode: iptables, nftables, ipvs, or none to run your own Service proxy."
NODE_GROUP_HELP = f"Add an autoscaled node group, as {NODE_GROUP_SYNTAX}. Can be repeated."

UpstreamTimingOption = Annotated[
    bool,
    typer.Option(
        "--upstream-timing",
        help="Use Kubernetes' full periods where Argosy's are shorter, as before mounted ConfigMaps change.",
    ),
]
FlagOption = Annotated[
    list[str] | None, typer.Option(help="Pass a flag to a component, as PROCESS:--flag=value. Can be repeated.")
]
RegistryOption = Annotated[
    list[str] | None, typer.Option(help="Pull a registry's images from another URL, as HOST=URL. Can be repeated.")
]
IpFamilyOption = Annotated[
    str, typer.Option(help="IP family of nodes, pods and Services: ipv4, ipv6 or dual. [default: ipv4]")
]
KubeletConfigOption = Annotated[str, typer.Option(help="Path to a KubeletConfiguration file.")]
SchedulerConfigOption = Annotated[
    str, typer.Option(help="Path to a KubeSchedulerConfiguration file with profiles, plugins and extenders.")
]
KubernetesVersionOption = Annotated[
    str,
    typer.Option(
        help=f"Kubernetes version to emulate, from {versions.VERSIONS[0]} to {versions.VERSIONS[-1]}. "
        f"[default: {versions.DEFAULT_VERSION}]"
    ),
]
FeatureGatesOption = Annotated[
    list[str] | None, typer.Option(help="Feature gates of all components, as NAME=true,NAME=false. Can be repeated.")
]
NodeLabelsOption = Annotated[
    list[str] | None, typer.Option("--node-label", help="Label to put on the Node, as KEY=VALUE. Can be repeated.")
]
NodeTaintsOption = Annotated[
    list[str] | None,
    typer.Option("--node-taint", help="Taint to put on the Node, as KEY=VALUE:EFFECT. Can be repeated."),
]
NodeMountsOption = Annotated[
    list[str] | None,
    typer.Option(
        "--node-mount", help="Host path to mount in the node, as HOST_PATH:NODE_PATH[:ro]. Can be repeated."
    ),
]
