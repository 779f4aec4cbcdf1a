"""Lists the images in an archive, and chooses the platform and the blobs of each that a node gets.

Docker's archives list every published platform even if only one was pulled. Unusable archives are rejected before
they reach a node. An archive in Docker's former layout gets the manifests that `ImportIndex` in containerd's
`images/archive/importer.go` would write for it.
"""

import contextlib
import hashlib
import json
import os
import posixpath
import re
import tarfile
from collections.abc import Collection, Iterator
from dataclasses import dataclass, field, replace
from typing import Any, Final

from argosy.deploy.images import platforms
from argosy.deploy.images.archive_blobs import Blob, Member, blob_path, compute_digest, encode_blob

MAX_METADATA_BYTES: Final = 8 << 20
"""The size limit for an index, manifest or image configuration. Registries allow half of this."""
MAX_INDEX_DEPTH: Final = 4
"""The maximum nesting depth of indexes."""
MAX_LINK_DEPTH: Final = 8
ATTESTATION_PLATFORM: Final = "unknown"
"""The platform of attestations, which are not images."""
TAG_ADVICE: Final = "an image that is saved by ID or digest has no name, so use `docker tag` and load that tag"
_NAME_ANNOTATION: Final = "io.containerd.image.name"
_DIGEST: Final = re.compile("sha256:[0-9a-f]{64}")
_COMPRESSED: Final = (b"\x1f\x8b\x08", b"\x28\xb5\x2f\xfd")
"""The first bytes of gzip and zstd."""
_DOCKER_MANIFEST: Final = "application/vnd.docker.distribution.manifest.v2+json"
_DOCKER_CONFIG: Final = "application/vnd.docker.container.image.v1+json"
_DOCKER_LAYER: Final = "application/vnd.docker.image.rootfs.diff.tar"


@dataclass(frozen=True)
class Layer:
    """A layer that an import unpacks. The OCI image specification defines its IDs in `config.md`."""

    blob: Blob
    diff_id: str
    """The digest that the image's config claims for the uncompressed blob."""
    chain_id: str
    parent: str
    """The chain ID of the layer below, or ""."""


@dataclass(frozen=True)
class Build:
    """An image for one platform, which is complete in the archive."""

    platform: str
    """The normalized platform, or "" if it has none."""
    target: dict[str, Any]
    """The descriptor that the image's name refers to in a node."""
    id: str
    """The digest of its config."""
    blobs: tuple[Blob, ...]
    layers: tuple[Layer, ...]
    """The layers, lowest first. It is empty if the config's are malformed, which containerd reports."""
    digests: tuple[str, ...]
    """The digests that name it in a reference: those of the indexes above it, and then its manifest's."""


@dataclass(frozen=True)
class ArchivedImage:
    """One image in an archive."""

    name: str
    """The image's name, or empty if it has none."""
    builds: tuple[Build, ...] = field(repr=False)
    """The builds, beginning with the best one for this machine."""

    @property
    def build(self) -> Build:
        """The build that nodes get. Raises ValueError if there is none."""
        if not self.builds:
            raise ValueError(f"{self.name} is incomplete in the archive; save it again")
        return self.builds[0]

    @property
    def pinned_names(self) -> list[str]:
        """Its references by digest, which containerd only finds if each is a name of its own. Raises ValueError."""
        return [f"{strip_tag(self.name)}@{digest}" for digest in self.build.digests]

    @property
    def descriptor(self) -> dict[str, Any]:
        """The image's entry in the index that containerd imports. Raises ValueError.

        It has no platform, because containerd would skip the content of another one, and still create the name.
        """
        target = {key: value for key, value in self.build.target.items() if key != "platform"}
        return target | {"annotations": (target.get("annotations") or {}) | {_NAME_ANNOTATION: self.name}}


def list_images(path: str) -> list[ArchivedImage]:
    """Return the images in an uncompressed OCI or Docker archive, each name once. Raises ValueError or OSError."""
    named: dict[str, list[Build]] = {}
    unnamed = []
    try:
        for name, builds in _Archive(path).images():
            if name:  # An index may list a name once for each platform. Among equals, the last one counts.
                named[name] = builds + named.get(name, [])
            else:
                unnamed.append((name, builds))
    except (tarfile.TarError, ValueError, LookupError, TypeError, AttributeError) as error:
        raise ValueError(f"is not an image archive: {error}") from None
    return [
        ArchivedImage(name, tuple(sorted(builds, key=lambda build: platforms.rank(build.platform))))
        for name, builds in (*named.items(), *unnamed)
    ]


def select_images(path: str, names: Collection[str] | None = None) -> list[ArchivedImage]:
    """Return the images that have these names, or all that nodes can find. Raises ValueError or OSError."""
    found = {image.name: image for image in list_images(path) if _has_registry(image.name)}
    if names is None:
        return list(found.values())
    # An existing catalog may have a name as its archive spells it.
    if missing := [name for name in names if normalize_image_name(name) not in found]:
        raise ValueError(f"the archive has no image {missing[0]}")
    return [replace(found[normalize_image_name(name)], name=name) for name in names]


def list_image_names(path: str) -> list[str]:
    """Return the names under which nodes find the archive's images. Raises ValueError, OSError."""
    return [image.name for image in select_images(path)]


def validate_archive(path: str, names: Collection[str] | None = None) -> list[str]:
    """Return warnings to show before loading these images, or all. Raises ValueError if one is unusable."""
    images, notes = list_images(path) if names is None else select_images(path, names), []
    if not any(image.name for image in images):
        raise ValueError(f"the archive has no named image; {TAG_ADVICE}")
    if unnamed := sum(1 for image in images if image.builds and not image.name):
        notes.append(f"skipping {unnamed} unnamed image(s) in the archive; {TAG_ADVICE}")
    for image in (image for image in images if image.name):
        if not _has_registry(image.name):
            raise ValueError(
                f"nodes would not find {image.name!r}: an image name in an OCI archive must begin with a registry"
            )
        if not platforms.needs_no_emulator(image.build.platform):
            held = f"{image.name} is built only for {', '.join(build.platform for build in image.builds)}"
            notes.append(
                f"{held}: it runs only if this machine emulates {image.build.platform}; otherwise pull it with "
                f"--platform {platforms.native()}"
            )
        if image.name.endswith(":latest"):
            notes.append(
                f"unless they set another imagePullPolicy, pods will still pull {image.name} from its registry, "
                "because the tag latest implies Always; use another tag, or set imagePullPolicy: IfNotPresent"
            )
    return notes


def verify_archive(path: str) -> None:
    """Raise ValueError unless all that nodes get from an archive has the digests that it claims. Raises OSError too.

    containerd cannot do this, because it is not sent the blobs that a node or the image store has already.
    """
    for image in select_images(path):
        for blob in image.build.blobs:
            blob.verify()


def normalize_image_name(name: str) -> str:
    """Complete an image name as Docker and containerd do: `app` is `docker.io/library/app:latest`."""
    host, _, path = (name if _has_registry(name) else f"docker.io/{name}").partition("/")
    if host in ("docker.io", "index.docker.io"):
        host, path = "docker.io", path if "/" in path else f"library/{path}"
    path = re.sub(":[^@]*@", "@", path)  # A tag beside a digest is ignored.
    return f"{host}/{path}" if ":" in path else f"{host}/{path}:latest"


def strip_tag(name: str) -> str:
    """Return the repository of an image's name, without its tag and digest."""
    return re.sub(":[^/]*$", "", name.partition("@")[0])


def _list_names(name: str) -> list[str]:
    """Return the names for an archive's entry. `NAME:TAG@DIGEST` stands for both the tag and the digest."""
    if not _has_registry(name):
        return [name]
    tagged = name.partition("@")[0]
    names = [name] if tagged == strip_tag(name) else [name, tagged]
    return list(dict.fromkeys(map(normalize_image_name, names)))


def _has_registry(name: str) -> bool:
    host, slash, _ = name.partition("/")
    return bool(slash) and (host == "localhost" or "." in host or ":" in host)


class _Archive:
    def __init__(self, path: str) -> None:
        status = os.stat(path)
        self._path, self._version = path, (status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns)
        with tarfile.open(path, "r:") as tar:
            self._headers = {posixpath.normpath(header.name): header for header in tar}

    def images(self) -> Iterator[tuple[str, list[Build]]]:
        """Yield the name and the builds of each entry."""
        if "index.json" in self._headers:
            for item in self._json("index.json")["manifests"]:
                notes = item.get("annotations") or {}
                name = notes.get(_NAME_ANNOTATION) or notes.get("org.opencontainers.image.ref.name") or ""
                builds = list(self._complete_builds(item, MAX_INDEX_DEPTH))
                yield from ((each, builds) for each in _list_names(name))
        elif "manifest.json" in self._headers:
            for item in self._json("manifest.json"):
                build = self._convert_docker_image(item)
                for name in item.get("RepoTags") or ("",):
                    yield name and normalize_image_name(name), [build]
        else:
            raise ValueError("it has neither an index.json nor a manifest.json")

    def _complete_builds(self, item: dict[str, Any], depth: int) -> Iterator[Build]:
        """Yield each build below a descriptor for which the archive holds the config and all layers."""
        if not self._has(item) or not depth:
            return
        found = self._json(blob_path(item["digest"]))
        if "manifests" in found:
            preferred = _find_preferred(found["manifests"])
            for inner in found["manifests"]:
                for build in self._complete_builds(inner, depth - 1):
                    # A node finds no image under an index unless containerd chooses this very build from it.
                    is_found = inner is preferred and build.target is inner and "manifests" not in self._read(inner)
                    named = replace(build, digests=(item["digest"], *build.digests))
                    yield replace(named, target=item, blobs=(self._blob(item), *build.blobs)) if is_found else named
        elif all(map(self._has, (found["config"], *found["layers"]))):
            config = {}
            with contextlib.suppress(ValueError):  # An artifact's config need not be JSON.
                config = self._read(found["config"])
            platform = platforms.normalize(item.get("platform") or config)
            if ATTESTATION_PLATFORM not in platform:
                blobs = tuple(map(self._blob, (item, found["config"], *found["layers"])))
                layers = _chain_layers(blobs[2:], _diff_ids(config))
                yield Build(platform, item, blobs[1].digest, blobs, layers, (item["digest"],))

    def _convert_docker_image(self, item: dict[str, Any]) -> Build:
        config, member = self._json(item["Config"]), self._member(item["Config"])
        blobs = [Blob(compute_digest(member), member.header.size, member)]
        parts, diff_ids = [_describe(blobs[0], _DOCKER_CONFIG)], _diff_ids(config)
        for number, member in enumerate(map(self._member, item["Layers"])):
            with member.open() as file:
                is_compressed = file.read(4).startswith(_COMPRESSED)
            is_claimed = number < len(diff_ids) and not is_compressed
            blobs.append(Blob(diff_ids[number] if is_claimed else compute_digest(member), member.header.size, member))
            parts.append(_describe(blobs[-1], f"{_DOCKER_LAYER}.gzip" if is_compressed else _DOCKER_LAYER))
        manifest = encode_blob(
            {"schemaVersion": 2, "mediaType": _DOCKER_MANIFEST, "config": parts[0], "layers": parts[1:]}
        )
        target, layers = _describe(manifest, _DOCKER_MANIFEST), _chain_layers(tuple(blobs[1:]), diff_ids)
        return Build(
            platforms.normalize(config), target, blobs[0].digest, (manifest, *blobs), layers, (manifest.digest,)
        )

    def _has(self, item: dict[str, Any]) -> bool:
        # A digest becomes a file's name in nodes and in the image store.
        return bool(_DIGEST.fullmatch(item["digest"])) and blob_path(item["digest"]) in self._headers

    def _blob(self, item: dict[str, Any]) -> Blob:
        return Blob(item["digest"], int(item["size"]), self._member(blob_path(item["digest"])))

    def _member(self, name: str) -> Member:
        """Return a file, following the links by which an archive stores a repeated layer once."""
        for _ in range(MAX_LINK_DEPTH):
            header = self._headers[name := posixpath.normpath(name)]
            if not header.issym() and not header.islnk():
                return Member((*self._version, header.offset), self._path, header)
            name = posixpath.join(posixpath.dirname(name), header.linkname) if header.issym() else header.linkname
        raise ValueError(f"its {name} is a loop of links")

    def _read(self, item: dict[str, Any]) -> Any:
        return self._json(blob_path(item["digest"]))

    def _json(self, name: str) -> Any:
        member = self._member(name)
        if member.header.size > MAX_METADATA_BYTES:
            raise ValueError(f"its {name} is too large ({member.header.size} bytes)")
        with member.open() as file:
            return json.load(file)


def _find_preferred(listed: list[dict[str, Any]]) -> dict[str, Any] | None:
    """Return the entry of an index that is for this machine, unless containerd would also need another one."""
    needed = [item for item in listed if platforms.normalize(item.get("platform") or {}) in (platforms.native(), "")]
    return needed[0] if len(needed) == 1 and platforms.normalize(needed[0].get("platform") or {}) else None


def _describe(blob: Blob, media_type: str) -> dict[str, Any]:
    return {"mediaType": media_type, "digest": blob.digest, "size": blob.size}


def _diff_ids(config: Any) -> list[str]:
    """Return a config's layer digests, or none if any is malformed."""
    with contextlib.suppress(LookupError, TypeError):
        if all(map(_DIGEST.fullmatch, config["rootfs"]["diff_ids"])):
            return list(config["rootfs"]["diff_ids"])
    return []


def _chain_layers(blobs: tuple[Blob, ...], diff_ids: list[str]) -> tuple[Layer, ...]:
    if len(blobs) != len(diff_ids):
        return ()
    layers, parent = [], ""
    for blob, diff_id in zip(blobs, diff_ids, strict=True):
        chain_id = f"sha256:{hashlib.sha256(f'{parent} {diff_id}'.encode()).hexdigest()}" if parent else diff_id
        layers.append(Layer(blob, diff_id, chain_id, parent))
        parent = chain_id
    return tuple(layers)
