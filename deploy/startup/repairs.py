"""Repairs a cluster's missing or damaged files before it starts, or refuses if that would lose something."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from argosy.deploy.startup.reporter import Reporter

if TYPE_CHECKING:
    from argosy.deploy.spec.cluster import ClusterConfig
    from argosy.deploy.spec.layout import Layout


def repair_or_refuse(layout: Layout, config: ClusterConfig, progress: Reporter) -> None:
    """Leave a cluster that can start, and stop it first if that needs a restart. The caller holds its lock.

    Raises LostFilesError, StopRefusedError, LaunchError, CatalogError, CleanupError, CommandError or OSError.
    """
    from argosy.deploy.lifecycle import cleanup, launch
    from argosy.deploy.lifecycle.crash_safety import inventory, losses, run_files

    if damaged := run_files.find_damage(layout):
        from argosy.deploy.lifecycle.crash_safety import restart_check

        restart_check.check_can_start_again(layout, config)
        progress.say(run_files.describe_restart(layout, config, damaged))
        with progress.step("the cluster is stopped", to="stop the cluster"):
            run_files.stop_and_clear(layout, config)
    if not launch.is_running(layout) and not cleanup.recorded_child_pids(layout):
        for note in losses.repair_stopped_cluster(layout, config):
            progress.note(f"{note}.")
    losses.check_files(layout, config)
    losses.discard_damaged_builtin_archive(layout)
    if archives := losses.find_lost_archives(layout):
        # The nodes have imported them, and one image must not keep a cluster from starting.
        progress.say(f"Warning: {inventory.LostFilesError(layout, archives)}", is_problem=True)


def accept_losses(layout: Layout, paths: Sequence[str], progress: Reporter) -> list[str]:
    """Give up these lost files, for `argosy start --accept-loss`, and stop the cluster first if there are any.

    Return the paths without a lost file that may have lost volumes, which only a running cluster can find.
    Raises ValueError for a path that is not lost, StopRefusedError, LaunchError, CommandError or OSError.
    """
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.backup import volume_losses
    from argosy.deploy.lifecycle.crash_safety import losses, restart_check, transitions, unfinished
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec.cluster import require_config

    namespaces.enter_if_rootless(layout)
    with transitions.begin_change(layout, unfinished.COMMANDS_ALLOWING_RESTART):
        config = require_config(layout)
        unmatched = [
            path
            for path in paths
            if volume_losses.may_hold_volumes(layout, path) and not losses.find_losses_below(layout, config, path)
        ]
        paths = losses.resolve_accepted(layout, config, [path for path in paths if path not in unmatched])
        if not paths:
            return unmatched
        if transitions.prepare_stop(layout):
            if config.in_memory:
                raise ValueError("--accept-loss restarts the cluster, whose data is in memory; stop it first")
            restart_check.check_can_start_again(layout, config, replaced=paths)
            with progress.step("the cluster is stopped", to="stop the cluster"):
                launch.stop_cluster(layout)
        for kept in losses.accept_losses(layout, config, paths):
            progress.note(f"what was left is kept as {kept}.")
    return unmatched


def accept_lost_volumes(layout: Layout, paths: Sequence[str], required: Sequence[str], progress: Reporter) -> None:
    """Give up a running cluster's lost volumes at or below these paths, so that their pods start without the data.

    Raises ValueError if one of the `required` paths has none, ApiError, LaunchError, NodeError or OSError.
    """
    from argosy.deploy.lifecycle.backup import volume_losses
    from argosy.deploy.lifecycle.crash_safety import transitions
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.startup.former_host_files import migration

    if not any(volume_losses.may_hold_volumes(layout, path) for path in paths):
        return
    with transitions.begin_change(layout):
        accepted = list(migration.accept_losses(layout, paths))
        accepted += volume_losses.accept_losses(layout, require_config(layout), paths)
    for name in dict.fromkeys(name for _, name in accepted):
        progress.note(f"{name} is now used without its lost data.")
    if unused := sorted({*required} - {path for path, _ in accepted}):
        raise ValueError(f"--accept-loss {unused[0]}: nothing there is lost, or its node is not running")
