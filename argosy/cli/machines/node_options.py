"""Node flags of `argosy join`, most of which `argosy token create` also passes on in a startup script."""

from typing import Annotated

import typer

IgnoreFirewallOption = Annotated[
    bool,
    typer.Option("--ignore-firewall", help="Start even if this machine's firewall blocks the cluster's traffic."),
]
CloudOption = Annotated[
    str,
    typer.Option(
        "--cloud",
        help="Read the node's name, providerID, zone and spot notices from this cloud's metadata service: "
        "aws, gce or azure.",
    ),
]
MetadataUrlOption = Annotated[
    str, typer.Option("--metadata-url", help="URL of the cloud's metadata service. [default: http://169.254.169.254]")
]


def validate_labels_and_taints(
    labels: list[str] | None, taints: list[str] | None
) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Validate and return the node's labels and taints. Raises ValueError for an invalid one."""
    from argosy.deploy.config import checks

    return tuple(map(checks.validate_kubelet_label, labels or ())), tuple(map(checks.validate_taint, taints or ()))
