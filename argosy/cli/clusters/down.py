"""`argosy down`: stops a cluster and deletes everything except its logs."""

import contextlib
import os
from typing import TYPE_CHECKING, Annotated

import typer

from argosy._base.well_known import cluster_name_flag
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
            "--force",
            help="Delete the cluster even if its cluster.json is damaged or missing, or if this control plane cannot "
            "notify the others or may hold writes that they lack.",
        ),
    ] = False,
    _kubeconfig: KubeconfigOption = "",
) -> None:
    """Delete a cluster and its data, keeping only its logs.

    This works whether the cluster is running, stopped or half changed. What is mounted below its state directory is
    unmounted and keeps its files. If the cluster has many files, they are deleted in the background.
    """
    from argosy.deploy.lifecycle import cleanup, launch, systemd
    from argosy.deploy.lifecycle.crash_safety import unfinished
    from argosy.deploy.linux.trash import Trash
    from argosy.deploy.spec import ownership
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    trash = Trash(layout.state_root)
    if not force:
        cleanup.check_config_not_lost(layout)
    is_root = os.geteuid() == 0
    if not is_root:
        _enter_rootless_remains(layout)
    with unfinished.ChangeTracker(layout) as change:
        is_whole = cleanup.classify(layout) is ownership.Contents.CLUSTER
        if is_whole:
            with contextlib.suppress(OSError):  # A full disk must not keep a cluster from being removed.
                change.begin("down")
        if is_root and is_whole:
            _leave_etcd_cluster(layout, force=force)
        if is_root and systemd.has_foreign_unit(layout):
            print(f"Note: {systemd.unit_path(layout)} is kept, because Argosy did not write it.")
        elif is_root:
            systemd.remove_unit(layout)
        if cleanup.has_any_remains(layout):
            _delete(layout)
        else:
            if not is_root and trash.list_paths():
                _try_to_enter_user_namespace(layout)
            if any(map(os.path.exists, (layout.lock_file, layout.renewal_lock_file, layout.run_dir))):
                # Releasing the lock removes the files that a killed command has left.
                with launch.lock_cluster(layout):
                    cleanup.remove_empty_directories(layout)
            print(
                f"There is no cluster {name!r}."
                if is_root
                else f"You have no cluster {name!r}. If root created it, try sudo."
            )
    if stuck := trash.empty():
        print(f"Note: a removed cluster's files could not be deleted; `rm -r {stuck[0]}` shows why.")
    if kept := ownership.list_entries(layout):
        shown = ", ".join(kept[:3]) + (" and more" if kept[3:] else "")
        print(f"Note: {layout.state_dir} keeps what is not known to be this cluster's: {shown}.")


def _delete(layout: Layout) -> None:
    """Delete a cluster and its kubeconfig entries. Raises CleanupError, or KubeconfigError once the rest is done."""
    from argosy.deploy.lifecycle import cleanup, launch
    from argosy.deploy.lifecycle.credentials import kubeconfig, user_kubeconfigs

    problem, name, note = None, layout.name, ""
    with launch.lock_cluster(layout), Progress().step(f"cluster {name!r} is removed", to=f"remove cluster {name!r}"):
        try:
            if cleanup.classify(layout) in cleanup.REMOVABLE:
                note = user_kubeconfigs.describe_earlier_context(os.environ, layout)
                user_kubeconfigs.remove_cluster_context(os.environ, layout)
        except (kubeconfig.KubeconfigError, OSError) as error:  # A broken kubeconfig must not prevent the deletion.
            problem = error
        launch.delete_cluster(layout)
    print(f"Its logs are in {layout.log_dir}.")
    if problem is not None:
        raise problem
    if note:
        print(note)


def _enter_rootless_remains(layout: Layout) -> None:
    """Enter a rootless cluster's namespaces, because only there can the files of subordinate IDs be removed.

    Its configuration may be damaged or already deleted. Raises RootlessError.
    """
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec import cluster

    with contextlib.suppress(cluster.ConfigError):
        namespaces.enter_if_rootless(layout)
    if any(map(os.path.exists, (layout.nodes_dir, layout.ingress_dir(1)))):
        namespaces.enter(layout)


def _try_to_enter_user_namespace(layout: Layout) -> None:
    """Enter a user namespace, because a logout may have ended the deletion of files of subordinate IDs."""
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.rootless.errors import RootlessError

    # A user who cannot create one has had only API-only clusters, whose files are the user's own.
    with contextlib.suppress(RootlessError, OSError):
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
    from argosy.deploy.lifecycle.store import control_planes, stale_plane
    from argosy.deploy.lifecycle.store.cluster_service import EtcdMembershipError

    if replaced := stale_plane.describe_restored_successor(layout, config):
        if not force:
            raise EtcdMembershipError(replaced)
        return  # The member that has this one's address there is another machine's.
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
        reason = str(error).partition("; ")[0]  # The advice to save this machine's copy would come too late.
        print(f"Note: {reason}. If the cluster is still in use, run {forget} to remove this one from it.")
