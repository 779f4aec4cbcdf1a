"""Moves a new cluster to another API port if the one that Argosy chose is taken before the cluster listens on it.

Reserving a port keeps only this user's other clusters away from it.
"""

import os
from collections.abc import Callable
from typing import Final

from argosy._base.errors import UserError
from argosy.deploy.lifecycle import launch
from argosy.deploy.spec.cluster import ClusterConfig
from argosy.deploy.spec.layout import Layout
from argosy.deploy.startup.reporter import Note

MAX_MOVES: Final = 5


def start_on_free_port(
    layout: Layout, config: ClusterConfig, start: Callable[[ClusterConfig], object], note: Note, *, may_move: bool
) -> ClusterConfig:
    """Call `start`, which must be safe to repeat, and return the configuration with which it has worked.

    Set `may_move` only if the user has neither asked for the port nor used it yet.
    """
    for _ in range(MAX_MOVES):
        try:
            start(config)
        except UserError:
            if not may_move or not _has_lost_port(layout, config):
                raise
        else:
            return config
        lost, config = config.port, launch.move_port(config, layout)
        note(f"another program has just taken port {lost}, so the API server gets port {config.port}.")
    start(config)
    return config


def _has_lost_port(layout: Layout, config: ClusterConfig) -> bool:
    from argosy.deploy.machine.checks.ports import is_port_free

    # The children of a supervisor that was killed still hold its sockets.
    has_processes = launch.read_state(layout) == "running" or os.path.exists(layout.children_file)
    return not has_processes and not is_port_free(config.port, config.listen_address)
