"""Declares `--kubernetes-version` and `--feature-gates`, and applies them to a cluster's configuration."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Annotated

import typer

from argosy import versions
from argosy.base.well_known import recreate_cluster_hint
from argosy.cli.cluster_config import flag_values

if TYPE_CHECKING:
    from argosy.deploy.spec.cluster import ClusterConfig

KubernetesVersionOption = Annotated[
    str,
    typer.Option(
        help=f"Kubernetes version to emulate, from {versions.VERSIONS[0]} to {versions.DEFAULT_VERSION}. "
        f"[default: {versions.DEFAULT_VERSION}]"
    ),
]
FeatureGatesOption = Annotated[
    list[str] | None, typer.Option(help="Feature gates of all components, as NAME=true,NAME=false. Can be repeated.")
]


def apply_to_new(config: ClusterConfig, version: str, gates: list[str] | None) -> ClusterConfig:
    """Return a new cluster's configuration with this version and these gates. Raises ValueError if unsupported."""
    features = versions.FeatureSet(version, gates or ())
    return replace(config, kubernetes_version=features.version, feature_gates=features.switches)


def check_unchanged(existing: ClusterConfig, version: str, gates: list[str] | None) -> None:
    """Raise ValueError if the flags request another version or other gates than an existing cluster has."""
    features = versions.FeatureSet(version or existing.kubernetes_version, gates or ())
    if features.version != existing.kubernetes_version:
        raise ValueError(
            f"cluster {existing.name!r} already exists with --kubernetes-version {existing.kubernetes_version}, "
            f"not {features.version}; {recreate_cluster_hint(existing.name)}"
        )
    flag_values.reject_conflicting_flags(
        existing, ("--feature-gates", bool(gates), features.switches == existing.feature_gates)
    )
