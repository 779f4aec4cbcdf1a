"""`argosy backup FILE`: saves a running cluster to one file, from which `argosy restore` creates a new cluster."""

from __future__ import annotations

from typing import Annotated

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, program_name
from argosy.cli.progress import Progress


def register(app: typer.Typer) -> None:
    app.command("backup")(backup)


def backup(
    words: Annotated[
        list[str],
        typer.Argument(
            metavar="[CLUSTER] FILE",
            help="Backup file to create, optionally preceded by the cluster's name. The file must not exist.",
        ),
    ],
    name: NameOption = DEFAULT_NAME,
    with_disks: Annotated[
        bool, typer.Option("--with-disks", help="Include the pod and volume data on the nodes' disks.")
    ] = False,
    member: Annotated[
        str,
        typer.Option(
            "--member",
            help="Save this etcd member's copy as it is, even if the members differ or have no quorum.",
            metavar="MEMBER",
        ),
    ] = "",
) -> None:
    """Back up a running cluster to a file.

    The backup holds the cluster's objects, configuration and loaded images. It also holds its private keys and
    Secrets, so keep it safe. Objects in an external etcd are left out.
    """
    from argosy.base.optional_dependencies import require_linux
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.lifecycle.backup import create
    from argosy.deploy.lifecycle.crash_safety import transitions
    from argosy.deploy.rootless import namespaces
    from argosy.deploy.spec.layout import Layout

    require_linux("creating a backup")
    *names, file = words
    if len(names) > 1:
        raise ValueError(f"expected one backup file, got {', '.join(words)}")
    name = names[0] if names else name
    layout = Layout(name)
    namespaces.enter_if_rootless(layout)
    with transitions.begin_change(layout):
        config = launch.require_config(layout)
        create.check_can_back_up(config, with_disks=with_disks)
        with Progress().step(f"cluster {name!r} is saved", to=f"save cluster {name!r}"):
            size_bytes = create.create_backup(layout, config, file, with_disks=with_disks, member=member)
    again = f"`{program_name()} restore {file} --name NEW`"
    print(f"Wrote {file} ({size_bytes / (1 << 20):.1f} MiB). Run {again} to create a cluster from it.")
    if member:
        print(f"Note: the file holds the copy of {member}, which may lack writes that other members have.")
    if config.etcd_servers:
        print("Note: the file holds no objects. Save them from the external etcd with `etcdctl snapshot save`.")
