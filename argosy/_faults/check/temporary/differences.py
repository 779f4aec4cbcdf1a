"""Compares the released version with the new one before any cluster starts."""

import asyncio
from dataclasses import dataclass
from pathlib import Path

from argosy._faults.check.options import Installation
from argosy._faults.check.temporary.images import GivenImages, list_references
from argosy._faults.check.temporary.sources import Sources
from argosy._kube.objects.types import JsonObject
from argosy.deploy.images.archive_contents import normalize_image_name
from argosy.deploy.lifecycle import known_secrets


@dataclass(frozen=True)
class Differences:
    """How two versions differ."""

    has_any: bool
    unsupplied: list[str]
    """The released version's images whose names now stand for a build that may be new."""


def _read(installation: Installation, namespace: str, directory: Path) -> tuple[list[JsonObject] | None, GivenImages]:
    directory.mkdir()
    sources = Sources(installation, namespace, directory)
    known_secrets.learn_objects(sources.objects)
    (images := GivenImages(installation.images, directory)).delete_archives()
    return sources.objects if sources.is_complete else None, images


async def compare_versions(old: Installation, new: Installation, namespace: str, directory: Path) -> Differences:
    """Render both versions in an empty directory. Raises UserError or OSError."""
    reading = (
        asyncio.to_thread(_read, each, namespace, directory / name) for name, each in (("old", old), ("new", new))
    )
    (old_objects, old_images), (new_objects, new_images) = await asyncio.gather(*reading)
    # A chart that needs a cluster to be rendered may use any of the new version's names.
    used = set(list_references(old_objects)) if old_objects is not None else set(new_images.names)
    local = await new_images.find_local_images(new_objects or ())
    in_docker = set(map(normalize_image_name, local))
    built = (each for each in sorted(used) if new_images.find_id(each) or normalize_image_name(each) in in_docker)
    is_rebuilt = any(
        old_images.find_id(each) != new_images.find_id(each) for each in used if new_images.find_id(each)
    )
    has_any = old_objects is None or old_objects != new_objects or is_rebuilt or any(map(old_images.find_id, local))
    return Differences(has_any, [each for each in built if not old_images.find_id(each)])
