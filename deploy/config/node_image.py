"""Reads the Kubernetes version from the name of a kind node image. The image itself is never pulled."""

from __future__ import annotations

import re

from argosy import versions


def image_version(image: str) -> str:
    """Return the version that an image's tag names, or an empty string unless it is one that Argosy emulates."""
    found = re.search(r"kindest/node:v?(\d+\.\d+)", image)
    return found[1] if found and found[1] in versions.VERSIONS else ""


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
