"""`argosy down`: stops a cluster and deletes everything except its logs."""

from __future__ import annotations

import contextlib
import os
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.base.well_known import cluster_name_flag
from argosy.cli.options import DEFAULT_NAME, KubeconfigOption, NameOption
from argosy.cli.progress import Progress

if TYPE_CHECKING:
    from argosy.deploy.spec.layout import Layout


def register(app: typer.Typer) -> None:
    """Add the `argosy down` command to the CLI."""
    app.command("down")(down)


def down(
    name: NameOption = DEFAULT_NAME,
    force: Annotated[
        bool,
        typer.Option(
            "--force", help="Delete this control plane even if it cannot notify the cluster's other control planes."
        ),
    ] = False,
    _kubeconfig: KubeconfigOption = "",
) -> None:
    """Delete a cluster and its data, keeping only its logs.

    This works whatever state the cluster is in.
    """
    from argosy.deploy.lifecycle import cleanup, launch, systemd
    from argosy.deploy.lifecycle.crash_safety import unfinished
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    is_root = os.geteuid() == 0
    if not is_root:
        _enter_rootless_remains(layout)
    with unfinished.ChangeTracker(layout) as change:
        if os.path.exists(layout.config_file):
            with contextlib.suppress(OSError):  # A full disk must not keep a cluster from being removed.
                change.begin("down")
        if is_root:
            _leave_etcd_cluster(layout, force=force)
            systemd.remove_unit(layout)
        if cleanup.has_any_remains(layout):
            with (
                launch.lock_cluster(layout),
                Progress().step(f"cluster {name!r} is removed", to=f"remove cluster {name!r}"),
            ):
                launch.delete_cluster(layout)
            print(f"Its logs are in {layout.log_dir}.")
        else:
            if os.path.exists(layout.lock_file) or os.path.exists(layout.renewal_lock_file):
                with launch.lock_cluster(
                    layout
                ):  # Releasing the lock removes the files that a killed command has left.
                    pass
            print(
                f"There is no cluster {name!r}."
                if is_root
                else f"You have no cluster {name!r}. If root created it, try sudo."
            )
    # This comes last, so that a broken kubeconfig cannot prevent the deletion.
    user_kubeconfigs.remove_cluster_context(os.environ, name)


def _enter_rootless_remains(layout: Layout) -> None:
    """Enter a rootless cluster's namespaces, because only there can the files of subordinate IDs be removed.

    Its configuration may be damaged or already deleted. Raises RootlessError.
    """
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec import cluster

    with contextlib.suppress(cluster.ConfigError):
        namespaces.enter_if_rootless(layout)
    if any(map(os.path.exists, (os.path.dirname(layout.node_dir("any")), layout.ingress_dir(1)))):
        namespaces.enter(layout)


def _leave_etcd_cluster(layout: Layout, *, force: bool) -> None:
    """Take this control plane out of etcd, so that the others do not lose quorum when it is deleted.

    Raises EtcdMembershipError if that fails, unless `force` is set.
    """
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.spec import cluster

    try:
        config = cluster.load_config(layout)
    except cluster.ConfigError:
        return
    if config is None or config.endpoint is None:
        return
    from argosy.deploy.lifecycle.store import control_planes
    from argosy.deploy.lifecycle.store.cluster_service import EtcdMembershipError

    forget = f"`argosy store remove {config.address}{cluster_name_flag(layout.name)}` on another control plane"
    try:
        with launch.lock_cluster(layout):
            if control_planes.leave_cluster(layout, config):
                print("The other control planes continue without this one.")
    except (EtcdMembershipError, OSError) as error:
        if not force:
            raise EtcdMembershipError(
                f"this control plane cannot leave the cluster cleanly: {error}; use --force to remove it anyway"
            ) from None
        print(f"Note: {error}. If the cluster is still in use, run {forget} to remove this one from it.")
