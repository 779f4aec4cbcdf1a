"""`argosy envtest-assets FOLDER`: the programs that controller-runtime's envtest starts, done by Argosy."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

import typer


def register(app: typer.Typer) -> None:
    app.command("envtest-assets")(envtest_assets)


def envtest_assets(
    folder: Annotated[Path, typer.Argument(file_okay=False, help="For KUBEBUILDER_ASSETS; it is made, or renewed.")],
) -> None:
    """Write kube-apiserver, etcd and kubectl for controller-runtime's envtest: with them it starts Argosy."""
    from argosy.base import extra
    from argosy.deploy.envtest import assets
    from argosy.deploy.machine.kubectl import which

    extra.check()
    kubectl = which()
    assets.write(folder, kubectl)
    if kubectl is None:
        typer.echo(
            "kubectl is not installed and left out: few suites use it; install it and run this again", err=True
        )
    typer.echo(f"export KUBEBUILDER_ASSETS={folder.absolute()}")
