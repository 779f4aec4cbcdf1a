"""Reads the Kubernetes version from the name of a kind node image. The image itself is never pulled."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
from pathlib import Path

from argosy import versions
from argosy.base.well_known import cache_dir
from argosy.files import atomic_file


def image_version(image: str) -> str:
    """Return the version that an image was built from or that its tag names, or "" unless Argosy emulates it."""
    found = re.search(r"kindest/node:v?(\d+\.\d+)", image)
    version = found[1] if found else ""
    with contextlib.suppress(OSError):
        version = _build_record(image).read_text()
    return version if version in versions.VERSIONS else ""


def record_build(image: str, version: str) -> None:
    """Make an image's name select a version for this user, as if it had been built from that release."""
    path = _build_record(image)
    path.parent.mkdir(parents=True, exist_ok=True)
    atomic_file.write_unsynced(path, version.encode())


def _build_record(image: str) -> Path:
    has_tag = ":" in image.rpartition("/")[2]
    name = image if has_tag else f"{image}:latest"
    return Path(cache_dir(), "node-images", hashlib.sha256(os.fsencode(name)).hexdigest())


def select_version(version: str, image: str) -> str:
    """Return `version`, or else the version that a cluster gets for `image`, or an empty string without either.

    Raises ValueError if `version` is not supported.
    """
    if version:
        return versions.parse_version(version)
    return image and (image_version(image) or versions.DEFAULT_VERSION)


def describe_mismatch(image: str, version: str) -> str:
    """Return a warning if a cluster of this version is not what the image names, or else an empty string."""
    if image_version(image) == version:
        return ""
    return (
        f"{image}: this is Kubernetes {version}, whatever image is named; a cluster has one version, and only "
        f"kindest/node from v{versions.VERSIONS[0]} to v{versions.DEFAULT_VERSION} selects it"
    )
