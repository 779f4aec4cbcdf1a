"""`argosy image`: image archives into the nodes, without a registry, and images made of Debian packages."""

from __future__ import annotations

import json
import shlex
import shutil
import sys
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.cli.options import DEFAULT_NAME, NameOption, OutputOption, check_output
from argosy.cli.progress import Progress
from argosy.cli.table import table

if TYPE_CHECKING:
    from argosy.deploy.spec.layout import Layout


def register(app: typer.Typer) -> None:
    group = typer.Typer(help="Images of the nodes.", no_args_is_help=True)
    group.command("list")(list_)
    group.command("load")(load)
    group.command("remove")(remove)
    group.command("from-packages")(from_packages)
    app.add_typer(group, name="image")


def load(
    sources: Annotated[
        list[str],
        typer.Argument(
            metavar="FILE…",
            help="Archives of `docker save` or in OCI layout, packed or not; a folder; - for standard input; or the "
            "name of an image that Docker or Podman has here.",
        ),
    ],
    name: NameOption = DEFAULT_NAME,
    node: Annotated[list[str] | None, typer.Option(help="Only into this node; more than once.")] = None,
) -> None:
    """Load Docker or OCI images into every node, and into those that come later."""
    from argosy.deploy.spec.layout import Layout

    layout, progress = Layout(name), Progress()
    _check_nodes(name)
    with progress.step(f"{len(sources)} archive(s) loaded"):
        for source in sources:
            _load(layout, source, source, node or ())


def remove(
    images: Annotated[list[str], typer.Argument(metavar="IMAGE…", help="Image names, such as my-app:1.")],
    name: NameOption = DEFAULT_NAME,
    node: Annotated[list[str] | None, typer.Option(help="Only from this node; may be repeated.")] = None,
) -> None:
    """Remove images from every node, and from what nodes that are added later get."""
    from argosy.deploy.lifecycle.image_loading import changes
    from argosy.deploy.spec.layout import Layout

    _check_nodes(name)
    with Progress().step(f"{len(images)} image(s) removed"):
        changes.remove(Layout(name), images, node or ())


def list_(
    name: NameOption = DEFAULT_NAME,
    node: Annotated[list[str] | None, typer.Option(help="Only of this node; more than once.")] = None,
    output: OutputOption = "text",
) -> None:
    """Show which images each node has."""
    import asyncio

    from argosy.deploy.images import node_images
    from argosy.deploy.lifecycle import cluster_nodes
    from argosy.deploy.spec.layout import Layout

    as_json = check_output(output)
    _check_nodes(name)
    found = asyncio.run(node_images.images(cluster_nodes.runtime_sockets(Layout(name), node or ())))
    if as_json:
        nodes = [{"name": one, "images": [asdict(image) for image in images]} for one, images in found.items()]
        print(json.dumps({"nodes": nodes}, indent=1))
        return
    having: dict[tuple[str, str, int], list[str]] = {}
    for one, images in found.items():
        for image in images:
            for called in image.names or ("<none>",):
                having.setdefault((called, image.short_id, image.size_bytes), []).append(one)
    lines = [("IMAGE", "ID", "SIZE", "NODES")]
    for (called, short_id, size_bytes), nodes_ in sorted(having.items()):
        everywhere = len(nodes_) == len(found) > 1
        size = f"{size_bytes / (1 << 20):.1f} MiB"
        lines.append((called, short_id, size, f"all {len(found)}" if everywhere else ", ".join(nodes_)))
    table(lines)


def _load(layout: Layout, source: str, label: str, nodes: Sequence[str] = ()) -> None:
    """Load one source, and print notes about its images under `label`."""
    from argosy.deploy.lifecycle.image_loading import changes

    changes.load(layout, source, nodes, lambda note: print(f"{label}: {note}", file=sys.stderr))


def _check_nodes(name: str) -> None:
    from argosy.deploy.lifecycle import launch
    from argosy.deploy.spec.layout import Layout

    config = launch.current(Layout(name))
    if not config.nodes and not config.node_groups:
        raise ValueError(f"no node of cluster {name!r} is on this machine: load images on the machines that joined")


def from_packages(
    image: Annotated[str, typer.Argument(metavar="NAME[:TAG]", help="What the image is called.")],
    packages: Annotated[list[str], typer.Argument(help="Debian packages; what they need comes along.")],
    command: Annotated[str, typer.Option(help="What it runs, as one string: 'redis-server --port 6379'.")] = "",
    user: Annotated[str, typer.Option(help="Who runs it: NAME, UID or UID:GID; else root.")] = "",
    expose: Annotated[list[str] | None, typer.Option(help="A port it serves: 6379, 53/udp; more than once.")] = None,
    env: Annotated[list[str] | None, typer.Option(help="KEY=VALUE; more than once.")] = None,
    writable: Annotated[list[str] | None, typer.Option(help="A folder that the user owns; more than once.")] = None,
    without: Annotated[list[str] | None, typer.Option(help="A path to leave out, * for any; more than once.")] = None,
    load: Annotated[bool, typer.Option("--load", help="Load it into every node.")] = False,
    output: Annotated[Path | None, typer.Option(help="Write the archive to this file.")] = None,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Make an image of Debian packages: fetched by apt, not installed; no Docker needed."""
    from argosy.deploy.images import debian as package_image
    from argosy.deploy.spec.layout import Layout

    if not load and output is None:
        raise ValueError("say where the image is to go: --load, or --output FILE")
    if load:
        _check_nodes(name)
    spec = package_image.PackageImage(
        image, packages, shlex.split(command), user, expose or (), env or (), writable or (), without or ()
    )
    progress = Progress()
    with progress.step(f"{package_image.full_name(image)} made"):
        archive = package_image.build(spec)
    if output is not None:
        with progress.step(f"{output} written"):
            shutil.copyfile(archive, output)
    if load:
        layout = Layout(name)
        with progress.step("loaded"):
            _load(layout, str(archive), image)
