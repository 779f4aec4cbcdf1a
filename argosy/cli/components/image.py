"""`argosy image`: loads image archives into nodes without a registry, and builds images from Debian packages."""

import json
import shlex
import shutil
import sys
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import typer

from argosy.cli.components import image_cache, image_store
from argosy.cli.options import DEFAULT_NAME, NameOption, OutputOption, is_json_output
from argosy.cli.progress import Progress
from argosy.cli.table import format_size, print_table

if TYPE_CHECKING:
    from argosy.deploy.spec.layout import Layout


def register(app: typer.Typer) -> None:
    """Add the `argosy image` command and its subcommands to the CLI."""
    group = typer.Typer(help="Load, list, remove and build container images.", no_args_is_help=True)
    group.command("list")(list_images)
    group.command("load")(load_images)
    group.command("remove")(remove_images)
    group.command("from-packages")(build_from_packages)
    group.add_typer(image_store.build_group(), name="store")
    group.add_typer(image_cache.build_group(), name="cache")
    app.add_typer(group, name="image")


def load_images(
    sources: Annotated[
        list[str],
        typer.Argument(
            metavar="FILE…",
            help="A `docker save` or OCI archive (optionally compressed), a directory, - for stdin, or the name "
            "of a local Docker or Podman image.",
        ),
    ],
    name: NameOption = DEFAULT_NAME,
    node: Annotated[list[str] | None, typer.Option(help="Load only into this node. Can be repeated.")] = None,
) -> None:
    """Load Docker or OCI images into the nodes.

    Nodes that are added later get the images too.
    """
    from argosy.deploy.spec.layout import Layout

    layout, progress = Layout(name), Progress()
    _check_nodes(name)
    with progress.step(f"{len(sources)} archive(s) loaded", to="load the images"):
        for source in sources:
            _load(layout, source, source, node or ())


def remove_images(
    images: Annotated[list[str], typer.Argument(metavar="IMAGE…", help="Image names, such as my-app:1.")],
    name: NameOption = DEFAULT_NAME,
    node: Annotated[list[str] | None, typer.Option(help="Remove only from this node. Can be repeated.")] = None,
) -> None:
    """Remove images from the nodes.

    Nodes that are added later no longer get the images.
    """
    from argosy.deploy.lifecycle.image_loading import changes
    from argosy.deploy.spec.layout import Layout

    _check_nodes(name)
    with Progress().step(f"{len(images)} image(s) removed", to="remove the images"):
        changes.remove_images(Layout(name), images, node or ())


def list_images(
    name: NameOption = DEFAULT_NAME,
    node: Annotated[list[str] | None, typer.Option(help="List only this node's images. Can be repeated.")] = None,
    output: OutputOption = "text",
) -> None:
    """List the images on each node."""
    import asyncio

    from argosy.deploy.images import catalog, node_images, node_sync
    from argosy.deploy.lifecycle import cluster_nodes
    from argosy.deploy.spec.layout import Layout

    as_json = is_json_output(output)
    _check_nodes(name)
    layout = Layout(name)
    found = asyncio.run(node_images.list_node_images(cluster_nodes.runtime_sockets(layout, node or ())))
    if as_json:
        nodes, loads = [], catalog.read_catalog(layout.loaded_images_dir)
        for one, images in found.items():
            loaded = node_sync.list_pinned_names(layout, loads, one)
            nodes.append({"name": one, "images": [asdict(image.separate_loaded(loaded)) for image in images]})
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
        size = format_size(size_bytes)
        lines.append((called, short_id, size, f"all {len(found)}" if everywhere else ", ".join(nodes_)))
    print_table(lines)


def _load(layout: Layout, source: str, label: str, nodes: Sequence[str] = ()) -> None:
    """Load the images in `source`, such as an archive, into the nodes. Print any notes with `label` as a prefix."""
    from argosy.deploy.lifecycle.image_loading import changes

    changes.load_from_source(layout, source, nodes, lambda note: print(f"{label}: {note}", file=sys.stderr))


def _check_nodes(name: str) -> None:
    from argosy.deploy.spec.cluster import require_config
    from argosy.deploy.spec.layout import Layout

    config = require_config(Layout(name))
    if not config.nodes and not config.node_groups:
        raise ValueError(f"cluster {name!r} has no nodes on this machine; load images on the machines that joined it")


def build_from_packages(
    image: Annotated[str, typer.Argument(metavar="NAME[:TAG]", help="Name of the new image.")],
    packages: Annotated[list[str], typer.Argument(help="Debian packages to include, along with their dependencies.")],
    command: Annotated[
        str, typer.Option(help="Command that the image runs, as one string, such as 'redis-server --port 6379'.")
    ] = "",
    user: Annotated[str, typer.Option(help="User to run as: NAME, UID or UID:GID. Defaults to root.")] = "",
    expose: Annotated[
        list[str] | None, typer.Option(help="Port to expose, such as 6379 or 53/udp. Can be repeated.")
    ] = None,
    env: Annotated[
        list[str] | None, typer.Option(help="Environment variable to set, as KEY=VALUE. Can be repeated.")
    ] = None,
    writable: Annotated[
        list[str] | None, typer.Option(help="Directory that the image's user owns and can write to. Can be repeated.")
    ] = None,
    without: Annotated[
        list[str] | None, typer.Option(help="Path to exclude, with * as a wildcard. Can be repeated.")
    ] = None,
    copy: Annotated[
        list[str] | None,
        typer.Option(
            help="Your own file or directory to add, as SOURCE:TARGET, such as ./src:/app. Can be repeated."
        ),
    ] = None,
    load: Annotated[bool, typer.Option("--load", help="Load the image into every node.")] = False,
    output: Annotated[Path | None, typer.Option(help="Write the archive to this file.")] = None,
    name: NameOption = DEFAULT_NAME,
) -> None:
    """Build an image from Debian packages.

    The packages are downloaded with apt but not installed on this machine. Docker is not needed.
    """
    import tempfile

    from argosy._diagnosis.recording.private_files import private_opener
    from argosy.deploy.images import copied_files
    from argosy.deploy.images import debian as package_image
    from argosy.deploy.spec.layout import Layout

    if not load and output is None:
        raise ValueError("no destination for the image: pass --load or --output FILE")
    if load:
        _check_nodes(name)
    spec = package_image.PackageImageSpec(
        image, packages, shlex.split(command), user, expose or (), env or (), writable or (), without or ()
    )
    files, progress = copied_files.list_files(copy or ()), Progress()
    with tempfile.NamedTemporaryFile(suffix=".tar") as extended:
        with progress.step(f"{package_image.normalize_image_name(image)} built", to=f"build {image}"):
            archive = package_image.build_image(spec)
            if files:  # These change often, so the result is not cached.
                extended.write(copied_files.add_files(archive, files))
                extended.flush()
                archive = Path(extended.name)
        if output is not None:
            with progress.step(f"{output} written", to=f"write {output}"):
                opener = private_opener if any(each.is_private for each in files) else None
                with open(archive, "rb") as source, open(output, "wb", opener=opener) as target:
                    shutil.copyfileobj(source, target)
        if load:
            with progress.step("loaded", to="load the image"):
                _load(Layout(name), str(archive), image)
