"""`argosy down`: stop a cluster and remove everything of it but its logs."""

from __future__ import annotations

import os

import typer

from argosy.cli.options import DEFAULT_NAME, KubeconfigOption, NameOption
from argosy.cli.progress import Progress


def register(app: typer.Typer) -> None:
    app.command("down")(down)


def down(name: NameOption = DEFAULT_NAME, _kubeconfig: KubeconfigOption = "") -> None:
    """Stop a cluster and remove everything of it but its logs, whatever state it is in."""
    from argosy.deploy.lifecycle import cleanup, launch, systemd
    from argosy.deploy.lifecycle.credentials import user_kubeconfigs
    from argosy.deploy.spec.layout import Layout

    layout = Layout(name)
    is_root = os.geteuid() == 0
    if is_root:
        systemd.remove(layout)
    if not cleanup.exists(layout):
        user_kubeconfigs.remove(os.environ, name)
        print(f"There is no cluster {name!r}." if is_root else f"You have no cluster {name!r}; root may: try sudo.")
        return
    progress = Progress()
    with launch.changing(layout), progress.step(f"cluster {name!r} is removed"):
        launch.stop(layout)
    print(f"Its logs are in {layout.logs}.")
    # What a kubeconfig is like does not change that the cluster is gone.
    user_kubeconfigs.remove(os.environ, name)
