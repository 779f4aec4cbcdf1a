"""`argosy stop`: shuts a cluster down gracefully and keeps its data for `argosy start`."""

from __future__ import annotations

import os

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, own_name
from argosy.cli.progress import Progress


def register(app: typer.Typer) -> None:
    app.command("stop")(stop)


def stop(name: NameOption = DEFAULT_NAME) -> None:
    """Stop a cluster and keep its data.

    Objects, volumes and images are kept. Pods get up to 30 seconds to terminate.
    """
    from argosy.base.places import which
    from argosy.deploy.lifecycle import cleanup, launch, systemd
    from argosy.deploy.lifecycle.crash_safety import transitions, unfinished
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    was_running = launch.is_running(layout)
    if os.geteuid() == 0 and systemd.keeps(layout):
        # Stop the unit before taking the lock, because the unit holds the lock while it starts.
        with Progress().step(f"{systemd.unit_name(layout)} is stopped"):
            systemd.stop(layout)
    with transitions.changing(layout, unfinished.FINISHED_BY_UP):
        config = launch.current(layout)
        if not launch.is_running(layout) and cleanup.recorded_children(layout):
            # The supervisor was killed, and its children live on. A new one adopts them and stops them in order.
            transitions.start_supervisor(layout)
        if launch.is_running(layout):
            with Progress().step(f"cluster {name!r} is stopped"):
                launch.halt(layout)
        elif not was_running:
            print(f"Cluster {name!r} is not running.")
            return
    again = "to start it again" if not config.in_memory else "to start it again, empty: its data was in memory"
    print(f"Run `{own_name()} start{which(name)}` {again}.")
