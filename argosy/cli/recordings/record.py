"""`argosy record`: keep all that happens in a cluster, and save it as a file that `argosy recording` reads."""

from __future__ import annotations

import os
import shlex
from typing import Annotated

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, own_name
from argosy.places import which


def register(app: typer.Typer) -> None:
    group = typer.Typer(help="Record all that happens in a cluster, and save it as one file.", no_args_is_help=True)
    group.command("start")(start)
    group.command("stop")(stop)
    group.command("save")(save)
    app.add_typer(group, name="record")


def start(
    name: NameOption = DEFAULT_NAME,
    limit: Annotated[str, typer.Option(help="How much of the disk it may take; then the oldest goes.")] = "256Mi",
) -> None:
    """Begin a recording, in the place of one that was stopped. It goes on when the cluster is started again."""
    from argosy.cli.cluster_config.flag_values import size
    from argosy.deploy.lifecycle import recording
    from argosy.deploy.spec.layout import Layout

    if not recording.start(Layout(name), size(limit, "--limit")):
        raise ValueError(
            f"cluster {name!r} is being recorded already; `{own_name()} record stop{which(name)}` ends that"
        )
    print(f"Cluster {name!r} is being recorded. `{own_name()} record save FILE{which(name)}` writes what there is.")


def stop(name: NameOption = DEFAULT_NAME) -> None:
    """End the recording. It can be saved until the next one begins."""
    from argosy.deploy.lifecycle import recording
    from argosy.deploy.spec.layout import Layout

    if recording.stop(Layout(name)):
        print(f"The recording has ended. `{own_name()} record save FILE{which(name)}` writes it.")
    else:
        print(f"Cluster {name!r} is not being recorded.")


def save(
    file: Annotated[str, typer.Argument(help="Compressed if it ends in .gz. It must not be there yet.")],
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Write what is recorded so far, of a stopped or broken cluster too, without Secrets' data and tokens."""
    from argosy.deploy.lifecycle import export, recording
    from argosy.deploy.spec.layout import Layout

    if os.path.lexists(file):
        raise ValueError(f"{file} is there already: give another name")
    recording.save(Layout(name), file)
    export.give(file, os.environ)
    print(f"{file} is written. `{own_name()} recording show {shlex.quote(file)}` tells what is in it.")
