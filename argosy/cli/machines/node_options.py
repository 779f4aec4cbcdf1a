"""What `argosy join` is told about the node, and `argosy token create` passes on to it in a start script."""

from __future__ import annotations

from typing import Annotated

import typer

IgnoreFirewall = Annotated[
    bool,
    typer.Option("--ignore-firewall", help="Start even if this machine's firewall blocks the cluster's traffic."),
]
Labels = Annotated[list[str] | None, typer.Option("--node-label", help="KEY=VALUE of the Node; more than once.")]
Taints = Annotated[
    list[str] | None, typer.Option("--node-taint", help="KEY=VALUE:EFFECT of the Node; more than once.")
]
Cloud = Annotated[
    str, typer.Option("--cloud", help="aws, gce or azure: name, providerID, zone and spot notices come from there.")
]
MetadataUrl = Annotated[
    str, typer.Option("--metadata-url", help="The cloud's metadata service. [default: http://169.254.169.254]")
]


def checked(labels: list[str] | None, taints: list[str] | None) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Raises ValueError."""
    from argosy.deploy.config import checks

    return tuple(map(checks.own_label, labels or ())), tuple(map(checks.taint, taints or ()))
