"""Lists the images in an archive, with their names and the platforms for which they are complete.

Docker's archives list every published platform even if only one was pulled, so containerd must be told which to
import. Unusable archives are rejected before they reach a node.
"""

from __future__ import annotations

import contextlib
import hashlib
import io
import json
import posixpath
import re
import tarfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from typing import IO, Any, Final

from argosy._base.host import architecture

MAX_METADATA_BYTES: Final = 8 << 20
"""The size limit for an index, manifest or image configuration. Registries allow half of this."""
MAX_INDEX_DEPTH: Final = 4
"""The maximum nesting depth of indexes."""
ATTESTATION_PLATFORM: Final = "unknown"
"""The platform of attestations, which are not images."""
TAG_ADVICE: Final = "an image that is saved by ID or digest has no name, so use `docker tag` and load that tag"


@dataclass(frozen=True)
class ArchivedImage:
    """One image in an archive."""

    name: str
    """The image's name, or empty if it has none."""
    platforms: tuple[str, ...]
    """The platforms, such as `linux/arm64`, that are complete in the archive. An empty string means unspecified."""
    diff_ids: dict[str, list[str]] = field(default_factory=dict, compare=False)
    """The digests of each platform's uncompressed layers, lowest first."""


def list_images(path: str) -> list[ArchivedImage]:
    """Return the images in an uncompressed OCI or Docker archive. Raises ValueError or OSError."""
    try:
        with tarfile.open(path, "r:") as tar:
            members = {posixpath.normpath(member.name): member for member in tar}
            return list(_Archive(tar, members).images())
    except (tarfile.TarError, ValueError, LookupError, TypeError, AttributeError) as error:
        raise ValueError(f"is not an image archive: {error}") from None


def validate_archive(path: str) -> list[str]:
    """Return warnings to show before loading an archive. Raises ValueError if an image is unusable."""
    images = list_images(path)
    if not any(image.name for image in images):
        raise ValueError(f"the archive has no named image; {TAG_ADVICE}")
    here, notes = f"linux/{architecture()}", []
    if unnamed := sum(1 for image in images if image.platforms and not image.name):
        notes.append(f"skipping {unnamed} unnamed image(s) in the archive; {TAG_ADVICE}")
    for image in images:
        if image.name and not _has_registry(image.name):
            raise ValueError(
                f"nodes would not find {image.name!r}: an image name in an OCI archive must begin with a registry"
            )
        if image.name and not image.platforms:
            raise ValueError(f"{image.name} is incomplete in the archive; save it again")
        if image.name and not any(_runs_natively(platform) for platform in image.platforms):
            held = f"{image.name} is built only for {', '.join(image.platforms)}"
            notes.append(
                f"{held}: it runs only if this machine emulates that platform; otherwise pull it with "
                f"--platform {here}"
            )
        if image.name.endswith(":latest"):
            notes.append(
                f"unless they set another imagePullPolicy, pods will still pull {image.name} from its registry, "
                "because the tag latest implies Always; use another tag, or set imagePullPolicy: IfNotPresent"
            )
    return notes


def list_image_names(path: str) -> list[str]:
    """Return the names under which nodes find the archive's images. Raises ValueError, OSError."""
    return list(dict.fromkeys(image.name for image in list_images(path) if _has_registry(image.name)))


def list_layers(path: str, names: Collection[str]) -> dict[str, str]:
    """Return the chain ID of each layer that an import of these images unpacks, with that of its parent or "".

    Parents come first. The OCI image specification defines chain IDs in `config.md`. Raises ValueError, OSError.
    """
    chosen, parents = choose_platform(path), {}
    for image in list_images(path):
        for platform, diff_ids in image.diff_ids.items():
            parent = ""
            for diff_id in diff_ids if image.name in names and chosen in ("", platform) else ():
                digest = hashlib.sha256(f"{parent} {diff_id}".encode()).hexdigest()
                layer = f"sha256:{digest}" if parent else diff_id
                parents[layer], parent = parent, layer
    return parents


def normalize_image_name(name: str) -> str:
    """Complete an image name as Docker and containerd do: `app` is `docker.io/library/app:latest`."""
    host, _, path = (name if _has_registry(name) else f"docker.io/{name}").partition("/")
    if host in ("docker.io", "index.docker.io"):
        host, path = "docker.io", path if "/" in path else f"library/{path}"
    return f"{host}/{path}" if ":" in path else f"{host}/{path}:latest"


def write_filtered_archive(path: str, wanted: Collection[str], target: IO[bytes]) -> None:
    """Write a copy of an image archive to `target`, with an index that lists only the `wanted` image names. Raises
    OSError.

    The index files are written last, so containerd imports nothing from a copy that is cut short.
    """
    with tarfile.open(path, "r:") as tar, tarfile.open(fileobj=target, mode="w|") as copy:
        members = {posixpath.normpath(member.name): member for member in tar}
        lists = _Archive(tar, members).filtered_indexes(wanted)
        for name, member in members.items():
            if name not in lists:
                copy.addfile(member, tar.extractfile(member) if member.isreg() else None)
        for name, content in lists.items():
            data, member = json.dumps(content).encode(), tarfile.TarInfo(name)
            member.size = len(data)
            copy.addfile(member, io.BytesIO(data))


def choose_platform(path: str) -> str:
    """Return the platform, such as `linux/amd64`, for which to import an archive's images, preferring this machine's.

    The result is empty if the images have no platform in common, or if the archive is unreadable, which is left for
    containerd to report.
    """
    try:
        images = [set(image.platforms) for image in list_images(path) if image.name]
    except (OSError, ValueError):
        return ""
    common = set.intersection(*images) - {""} if images else set()
    return min(common, key=lambda one: (not _runs_natively(one), one), default="")


def _runs_natively(one: str) -> bool:
    return not one or one.split("/")[:2] == ["linux", architecture()]


def _has_registry(name: str) -> bool:
    host, slash, _ = name.partition("/")
    return bool(slash) and (host == "localhost" or "." in host or ":" in host)


class _Archive:
    def __init__(self, tar: tarfile.TarFile, members: dict[str, tarfile.TarInfo]) -> None:
        self._tar, self._members = tar, members

    def images(self) -> Iterator[ArchivedImage]:
        if not self._members.keys() & {"index.json", "manifest.json"}:
            raise ValueError("it has neither an index.json nor a manifest.json")
        if "index.json" in self._members:
            for item in self._json("index.json")["manifests"]:
                platforms = dict(self._complete_platforms(item, MAX_INDEX_DEPTH))
                yield ArchivedImage(_name_in_index(item), tuple(platforms), platforms)
        else:
            for item in self._json("manifest.json"):
                config = self._json(item["Config"])
                platforms = {_platform(config): _diff_ids(config)}
                for name in item.get("RepoTags") or ("",):
                    yield ArchivedImage(name and normalize_image_name(name), tuple(platforms), platforms)

    def filtered_indexes(self, wanted: Collection[str]) -> dict[str, Any]:
        """Return the archive's `index.json` and `manifest.json`, keyed by file name, listing only the `wanted`
        images.

        A file that the archive does not have is left out.
        """
        lists: dict[str, Any] = {}
        if "index.json" in self._members:
            index = self._json("index.json")
            kept = [item for item in index["manifests"] if _name_in_index(item) in wanted]
            lists["index.json"] = {**index, "manifests": kept}
        if "manifest.json" in self._members:
            lists["manifest.json"] = [
                {**item, "RepoTags": tags}
                for item in self._json("manifest.json")
                if (tags := [tag for tag in item.get("RepoTags") or () if normalize_image_name(tag) in wanted])
            ]
        return lists

    def _complete_platforms(self, item: dict[str, Any], depth: int) -> Iterator[tuple[str, list[str]]]:
        """Yield each platform, such as `linux/amd64`, for which the archive holds an image's config and all of its
        layers, with the digests of those.

        `item` is the image's entry in the OCI index, and `depth` limits how many nested manifests are followed.
        """
        blob = _blob(item)
        if blob not in self._members or not depth:
            return
        found = self._json(blob)
        if "manifests" in found:
            for inner in found["manifests"]:
                yield from self._complete_platforms(inner, depth - 1)
        elif all(_blob(part) in self._members for part in (found["config"], *found["layers"])):
            stated = _platform(item.get("platform") or self._json(_blob(found["config"])))
            if ATTESTATION_PLATFORM not in stated:
                yield stated, self._read_diff_ids(found["config"])

    def _read_diff_ids(self, config: dict[str, Any]) -> list[str]:
        with contextlib.suppress(ValueError):  # An artifact's config need not be JSON.
            return _diff_ids(self._json(_blob(config)))
        return []

    def _json(self, name: str) -> Any:
        member = self._members[name]
        if member.size > MAX_METADATA_BYTES:
            raise ValueError(f"its {name} is too large ({member.size} bytes)")
        file = self._tar.extractfile(member)
        return json.load(file) if file is not None else {}


def _blob(item: dict[str, Any]) -> str:
    return f"blobs/{item['digest'].replace(':', '/')}"


def _diff_ids(config: Any) -> list[str]:
    """Return a config's layer digests, or none if any is malformed, which containerd reports."""
    with contextlib.suppress(LookupError, TypeError):
        if all(re.fullmatch("sha256:[0-9a-f]{64}", item) for item in config["rootfs"]["diff_ids"]):
            return list(config["rootfs"]["diff_ids"])
    return []


def _platform(stated: dict[str, Any]) -> str:
    if not stated.get("architecture"):
        return ""
    return "/".join(part for part in (stated.get("os"), stated["architecture"], stated.get("variant")) if part)


def _name_in_index(item: dict[str, Any]) -> str:
    notes = item.get("annotations") or {}
    return notes.get("io.containerd.image.name") or notes.get("org.opencontainers.image.ref.name") or ""
