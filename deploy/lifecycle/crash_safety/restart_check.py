"""Checks, before a running cluster is stopped, that it can start again.

A running process keeps working after its files are deleted, so a cluster that still serves may hold the only copy of
its data. Every command that stops a cluster or a part of it in order to start it again calls `check_can_start_again`.
"""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from argosy.base.errors import UserError
from argosy.deploy.lifecycle import launch
from argosy.deploy.lifecycle.crash_safety import losses
from argosy.deploy.lifecycle.crash_safety.inventory import LostFilesError
from argosy.deploy.lifecycle.store import damaged_members
from argosy.deploy.machine import address_change, preflight
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout


class StopRefusedError(UserError):
    """A cluster was left running, because it could not start again. The message says why, and how to go on."""


def check_can_start_again(layout: Layout, config: ClusterConfig, *, replaced: Collection[str] = ()) -> None:
    """Raise StopRefusedError unless a running cluster could start with `config` after a stop.

    `replaced` has the lost files, or their directories, that the caller replaces while the cluster is stopped.
    """
    try:
        found = losses.find_losses(layout, config)
        if lost := [loss for loss in found if not any(map(Path(loss.path).is_relative_to, replaced))]:
            raise LostFilesError(layout, lost)
        # The members' files belong to the saved configuration, which `config` may be about to change.
        damaged_members.check_not_damaged(layout, launch.require_config(layout))
        address_change.check_has_addresses(config)
        if config.nodes:
            preflight.check_can_run_nodes(uplink=config.uplink and config.is_on_lan)
    except UserError as error:
        raise StopRefusedError(
            f"cluster {layout.name!r} is left running, because it could not start again: {error}"
        ) from None
