"""A `crictl` with the image commands that scripts run in kind's nodes, for hosts that lack the real one."""

from __future__ import annotations

import argparse
import asyncio
import sys
from collections.abc import Sequence

from argosy.node_agent.pod.images import loopback_hosts
from argosy.node_agent.runtime.cri import CriRuntime
from argosy.node_agent.runtime.interface import Image, RuntimeFailure
from argosy.wire.http2.network import Http2Network


def _build_parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(
        "crictl", description="Argosy's stand-in for crictl, with three of its commands."
    )
    parser.add_argument("-r", "--runtime-endpoint", required=True)
    parser.add_argument("--loopback-registry-hosts", default="", help=argparse.SUPPRESS)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("images", aliases=["image", "img"]).add_argument("-q", "--quiet", action="store_true")
    commands.add_parser("pull").add_argument("image")
    commands.add_parser("rmi").add_argument("images", nargs="+")
    return parser


def _format_size(size_bytes: int) -> str:
    power = min((len(str(size_bytes)) - 1) // 3, 3)
    return f"{size_bytes / 1000**power:.3g}{('B', 'kB', 'MB', 'GB')[power]}"


def format_images(images: Sequence[Image]) -> list[str]:
    """Return the lines of `crictl images`, which has a row for each tag."""
    rows = []
    for image in images:
        untagged = f"{image.digests[0].partition('@')[0] if image.digests else '<none>'}:<none>"
        for name in image.tags or [untagged]:
            short_id = image.id.removeprefix("sha256:")[:13]
            rows.append((*name.rsplit(":", 1), short_id, _format_size(image.size_bytes)))
    rows = [("IMAGE", "TAG", "IMAGE ID", "SIZE"), *sorted(rows)]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    return ["   ".join(map(str.ljust, row, widths)).rstrip() for row in rows]


async def _run_command(runtime: CriRuntime, given: argparse.Namespace) -> None:
    if given.command == "pull":
        loopback_hosts.link_registry_config(given.loopback_registry_hosts, given.image)
        print(f"Image is up to date for {await runtime.pull_image(given.image, None, None)}")
    elif given.command == "rmi":
        for name in given.images:
            if (image := await runtime.image_status(name)) is None:
                raise RuntimeFailure(f"no such image {name}")
            await runtime.remove_image(image.id)
            print(*(f"Deleted: {each}" for each in image.tags or image.digests), sep="\n")
    else:
        images = await runtime.list_images()
        for line in [image.id for image in images] if given.quiet else format_images(images):
            print(line)


async def main(arguments: Sequence[str]) -> int:
    """Run a crictl command line and return its exit code."""
    given = _build_parser().parse_args(arguments)
    channel = Http2Network().dial(given.runtime_endpoint.replace("unix://", "unix:"))
    try:
        await _run_command(CriRuntime(channel), given)
    except RuntimeFailure as failure:
        print(f"crictl: {failure}", file=sys.stderr)
        return 1
    finally:
        await channel.close()
    return 0


if __name__ == "__main__":
    sys.exit(asyncio.run(main(sys.argv[1:])))
