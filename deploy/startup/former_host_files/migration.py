"""Settles the volumes in the nodes' records, one at a time, and saves each step so that the next start can go on."""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import Final

from argosy._base.errors import describe_error
from argosy._base.files import atomic_file
from argosy._base.files.paths import is_within
from argosy._base.well_known import cluster_name_flag
from argosy._kube.scheduling import uncopied_volumes
from argosy._kube.scheduling.uncopied_volumes import Record, State, Volume
from argosy._sdk.client import Client
from argosy.deploy.lifecycle import bring_up, cluster_nodes
from argosy.deploy.lifecycle.backup import volume_losses
from argosy.deploy.nodes import disks, former_view
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup.former_host_files import copying, view, volumes
from argosy.deploy.startup.former_host_files.plan import CopyError, make_plan
from argosy.deploy.startup.reporter import Reporter

MAX_NAMED_FILES: Final = 3


async def migrate_nodes(api: Client, layout: Layout, names: Sequence[str], progress: Reporter, wait_s: float) -> None:
    """Wait until these nodes have booted, and give their volumes the host's files. The caller holds the lock.

    A volume that cannot get them causes a warning, and its pods wait. Raises StartupTimeoutError or OSError.
    """

    async def find_pid(node: str) -> int | None:
        return cluster_nodes.running_pids(layout).get(node)

    objects: volumes.Objects | None = None
    for node in names:
        # The record is written just before the boot.
        pid = await bring_up.retry_until_done(partial(find_pid, node), f"node {node} does not boot", wait_s)
        try:
            record = uncopied_volumes.read_record(disks.ensure_kubelet_dir(layout, node))
        except ValueError as error:
            progress.say(f"Warning: {error}.", is_problem=True)
            continue
        if record is None:
            continue
        if record.volumes is None:
            read = partial(volumes.read_objects, api)
            objects = objects or await bring_up.retry_until_done(read, "cannot list the volumes", wait_s)
            record.volumes = volumes.find_volumes(objects, node, record.seen_until_s)
            _save(layout, node, record)  # This lets the pods of all other volumes start.
        await migrate_volumes(layout, node, record, partial(view.read_view, layout, node, pid, record), progress)


async def migrate_volumes(
    layout: Layout, node: str, record: Record, read_view: Callable[[], view.FormerView], progress: Reporter
) -> None:
    """Copy the files of a node's unsettled volumes, first those that were in use. Raises OSError."""
    listed = record.volumes or {}
    in_use = [path for path, volume in listed.items() if volume.is_in_use]
    # Inner volumes come first. Settling a volume gives up on all below it, even if only a part was copied by hand.
    for path in sorted(listed, key=lambda path: (not is_within(path, in_use), -path.count("/"), path)):
        volume = listed[path]
        if volume.state is State.SETTLED:
            continue
        try:
            # The view is read each time, because it leaves out the settled volumes, whose pods may be running.
            top = await _copy_volume(layout, node, read_view(), path, volume, progress)
        except (CopyError, OSError) as error:
            volume.problem = describe_error(error)
            reason = record.describe_wait(path, cluster=layout.name, node=node)
            progress.say(f"Warning: pods wait, because {reason}.", is_problem=True)
        else:
            _settle(record, volume, top)
        _save(layout, node, record)


def accept_losses(layout: Layout, paths: Sequence[str]) -> Iterator[tuple[str, str]]:
    """Give up the host's files for the volumes at or below these paths, and yield (path, volume's name) for each.

    The paths are those of `--accept-loss`. Raises OSError or ValueError.
    """
    for node in cluster_nodes.node_pids(layout):
        if record := uncopied_volumes.read_record(disks.ensure_kubelet_dir(layout, node)):
            for path, volume in (record.volumes or {}).items():
                matching = volume_losses.find_matching(layout, paths, layout.node_dir(node) + path)
                if matching and volume.state is not State.SETTLED:
                    _settle(record, volume, path)
                    _save(layout, node, record)
                    yield from ((each, f"{path} on {node}") for each in matching)


async def _copy_volume(
    layout: Layout, node: str, former: view.FormerView, path: str, volume: Volume, progress: Reporter
) -> str:
    """Copy one volume's files, and return its resolved path. Raises CopyError or OSError."""
    record, plan = former.record, await asyncio.to_thread(make_plan, former, path, volume)
    copying.remove_staged(former.root, plan)
    which = cluster_name_flag(layout.name)
    if record.has_run_without and plan.has_manual_copies and volume.state is State.PENDING:
        # A pod may have deleted whatever is missing now, but the copy may also have been a partial one.
        if plan.copies:
            progress.say(
                f"Warning: {path} on {node} is left as it is, because files were copied into it by hand. It lacks "
                f"the host's {_format_files(list(plan.copies))}. To add those, use `argosy node cp{which}`.",
                is_problem=True,
            )
        return plan.top
    if plan.copies or plan.directories:
        copying.check_space(former.root, plan)
        volume.state, volume.problem = State.COPYING, ""
        _save(layout, node, record)
        with progress.step(f"{node} has a copy of the host's {path}", to=f"copy the host's {path} to {node}"):
            await copying.carry_out(former.root, plan)
    if record.has_run_without and plan.conflicts:
        progress.say(
            f"Warning: under Argosy 0.9.0, pods on {node} ran without the host's files in {path}. The node keeps its "
            f"own {_format_files(plan.conflicts)}. To use the host's instead, stop those pods "
            f"and copy the files with `argosy node cp{which}`.",
            is_problem=True,
        )
    return plan.top


def _format_files(paths: Sequence[str]) -> str:
    return ", ".join(paths[:MAX_NAMED_FILES]) + (" and others" if paths[MAX_NAMED_FILES:] else "")


def _settle(record: Record, volume: Volume, top: str) -> None:
    volume.state, volume.problem = State.SETTLED, ""
    record.left_out.append(top)  # A volume around it must not bring back what its pods delete from now on.


def _save(layout: Layout, node: str, record: Record) -> None:
    if all(each.state is State.SETTLED for each in (record.volumes or {}).values()):
        atomic_file.remove(f"{disks.ensure_kubelet_dir(layout, node)}/{uncopied_volumes.RECORD_FILE}")
    else:
        former_view.write_record(layout, node, record)
