"""Makes the temporary cluster run the images of `--image`, and collects the evidence that it did.

A name proves nothing, because a registry may have another build under it. So the pods' image IDs are compared.
"""

import asyncio
import contextlib
import os
import shutil
from collections.abc import AsyncIterator, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from argosy._base.errors import describe_error
from argosy._base.files import atomic_file
from argosy._base.host import real_host
from argosy._faults.engine.changes.running import run_command
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject
from argosy._sdk.client import Client
from argosy._sdk.controllers.informer import InformerFactory
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.fault_objects import TIMEOUT_S
from argosy.deploy.images import archive_contents, archives
from argosy.deploy.images.archive_contents import normalize_image_name, strip_tag
from argosy.deploy.nodes.units.files import drop_in_dir

MAX_SHOWN: Final = 5
_STATUSES: Final = {"initContainers": "initContainerStatuses", "containers": "containerStatuses"}
_POD_MAKERS: Final = ("RoleBinding", "ClusterRoleBinding", "MutatingWebhookConfiguration", "MutatingAdmissionPolicy")
"""With an object of these kinds, a program may create containers that no manifest shows."""


@dataclass
class _Build:
    """One given image, which may have several names."""

    names: list[str] = field(default_factory=list)
    digests: set[str] = field(default_factory=set)
    """Those of its config and its manifests. A runtime reports either as a container's image ID."""
    has_run: bool = False
    impostor: str | None = None
    """A container that had one of its names, but ran another image."""

    def is_named(self, reference: str) -> bool:
        return normalize_image_name(reference) in self.names or reference.rpartition("@")[2] in self.digests


class GivenImages:
    """The images that one check has to run."""

    def __init__(self, sources: Sequence[str], directory: Path) -> None:
        """Save each source below `directory`, and read which images it has. Raises FaultError."""
        self._directory = directory
        self._builds: dict[str, _Build] = {}
        """By the digest of their config."""
        self.archives = list(dict.fromkeys(map(self._read, sources)))
        """The files to load."""

    def _read(self, source: str) -> str:
        try:
            path = archives.save_archive(source, f"{self._directory}/images")
        except FileNotFoundError:  # Its advice is for a cluster that exists.
            raise FaultError(
                f"--image {source}: there is no such file, and no such image in Docker or Podman"
            ) from None
        except (ValueError, OSError) as error:
            raise FaultError(f"cannot load the images: {describe_error(error)}") from None
        try:
            archive_contents.validate_archive(path)
            found = [(each.name, each.build) for each in archive_contents.select_images(path)]
        except ValueError as error:
            raise FaultError(f"cannot load the images: {source}: {error}") from None
        for name, build in found:
            own = self._builds.setdefault(build.id, _Build())
            if any(name in each.names for each in self._builds.values() if each is not own):
                raise FaultError(f"--image gives two different builds of {name}; pass one, or give each its own tag")
            own.names.append(name)
            own.digests |= {build.id, *build.digests}
        return path

    def check_uses(self, objects: Sequence[JsonObject], *, has_steps: bool) -> list[str]:
        """Return a warning for each image that the objects do not name. Raises FaultError if nothing could run it."""
        named = sorted(set(list_references(objects)))
        unused = [each.names[0] for each in self._builds.values() if not any(map(each.is_named, named))]
        may_come = has_steps or any(each["kind"] in _POD_MAKERS or _is_custom(each) for each in objects)
        if unused and not may_come:
            raise FaultError(
                f"no container uses {' or '.join(unused)} from --image; they use {', '.join(named[:MAX_SHOWN])}. "
                "Name it in the manifests, as with --set image.tag=TAG, or leave it out"
            )
        return [
            f"No manifest uses {each}, so the check passes only if a step or an operator runs it" for each in unused
        ]

    @property
    def names(self) -> list[str]:
        """Those of all the images."""
        return [name for each in self._builds.values() for name in each.names]

    def find_id(self, reference: str) -> str | None:
        """Return the ID of the given build that an image's name stands for, if there is one."""
        return next((key for key, each in self._builds.items() if each.is_named(reference)), None)

    def prepare_mounts(self, later: GivenImages | None = None) -> list[JsonObject]:
        """Write what makes kubelets prefer the images, also `later` ones, and return the cluster's mounts."""
        if not (names := list(dict.fromkeys([*self.names, *(later.names if later else ())]))):
            return []
        (drop_ins := self._directory / "kubelet").mkdir(mode=0o700, exist_ok=True)
        text = f"[Service]\nEnvironment=KUBELET_EXTRA_ARGS=--given-images={','.join(names)}\n"
        atomic_file.write_unsynced(drop_ins / "given-images.conf", text.encode())
        return [{"from": str(drop_ins), "to": drop_in_dir("kubelet"), "readOnly": True}]

    async def find_local_images(self, objects: Sequence[JsonObject]) -> list[str]:
        """Return the objects' other images that Docker or Podman has, because those may be in no registry."""
        # Docker's build of a given name would replace the given one.
        others = {each for each in list_references(objects) if not self._is_given(each)}
        # An image that is pinned by digest is in a registry, and `docker save` would write it without a name. Without
        # a tag, it would save all tags, or an image whose ID begins like the name.
        names = sorted({each if strip_tag(each) != each else f"{each}:latest" for each in others if "@" not in each})
        found = [
            each
            for engine in filter(shutil.which, archives.CONTAINER_ENGINES)
            for each in names
            if not await run_command([engine, "image", "inspect", "--", each], os.environ)
        ]
        return list(dict.fromkeys(found))

    def _is_given(self, reference: str) -> bool:
        return any(each.is_named(reference) for each in self._builds.values())

    @contextlib.asynccontextmanager
    async def watch(self, client: Client) -> AsyncIterator[None]:
        """Follow all pods during the block, since a hook's pod is soon deleted."""
        informers = InformerFactory(client, real_host(), lean=True)
        pods = informers.informer("", "v1", "pods")
        pods.add_handler(added=self.note, updated=lambda _, new: self.note(new), deleted=self.note)
        informers.start()
        try:
            await asyncio.wait_for(informers.wait_synced(), TIMEOUT_S)
            yield
        finally:
            await informers.stop()

    def delete_archives(self) -> None:
        """Free the disk of the saved files, once no cluster needs them any more."""
        for path in self.archives:
            os.unlink(path)

    def note(self, pod: JsonObject) -> None:
        """Record which images a version of a pod has run."""
        for key, status_key in _STATUSES.items():
            for status in filter(_has_started, meta.status(pod).get(status_key) or ()):
                self._note_container(pod, status)
                spec = next(each for each in meta.spec(pod)[key] if each["name"] == status["name"])
                self._note_volumes(pod, spec)

    def _note_container(self, pod: JsonObject, status: JsonObject) -> None:
        for build in self._builds.values():
            if status["imageID"].rpartition("@")[2] in build.digests:
                build.has_run = True
            # The spec may already name the next image, so only the status says what this container was started as.
            elif build.is_named(status["image"]) and build.impostor is None:
                build.impostor = f"container {status['name']} of {meta.name(pod)} ran {status['imageID']}"

    def _note_volumes(self, pod: JsonObject, container: JsonObject) -> None:
        """Count the images that a container has mounted. A status has no ID for those."""
        mounted = {each["name"] for each in container.get("volumeMounts") or ()}
        for volume in storage.used_volumes(pod):
            if "image" in volume and volume["name"] in mounted:
                for build in self._builds.values():
                    build.has_run |= build.is_named(volume["image"]["reference"])

    def list_doubts(self) -> list[str]:
        """Say of each image that was not tested why that is."""
        doubts = []
        for build in self._builds.values():
            if build.impostor:
                doubts.append(f"{build.impostor}, which is not the {build.names[0]} from --image")
            elif not build.has_run:
                doubts.append(
                    f"no container ran {build.names[0]} from --image; run it in a pod or a --step, or leave it out"
                )
        return doubts


def list_references(value: Any) -> Iterator[str]:
    """Yield the images of all pod specs within a value, however deep their kind nests them."""
    return (image for image, _ in _list_uses(value))


def describe_unused_builds(objects: Sequence[JsonObject], local: Sequence[str]) -> Iterator[str]:
    """Say which of Docker's or Podman's images are pulled all the same, so that another build may be tested."""
    uses = {(normalize_image_name(image), policy) for image, policy in _list_uses(objects)}
    for each in local:
        name = normalize_image_name(each)
        if (name, "Always") in uses or ((name, "") in uses and name.endswith(":latest")):
            yield (
                f"{each} has the pull policy Always, so its pods run the registry's build, and not the one on this "
                f"machine; to test that one, pass --image {each}"
            )


def _list_uses(value: Any) -> Iterator[tuple[str, str]]:
    """Yield each image with its pull policy, which is empty if it is left to the default."""
    if isinstance(value, list | tuple):
        for each in value:
            yield from _list_uses(each)
    elif isinstance(value, dict):
        image = value.get("image") if "name" in value else None
        policy = value.get("imagePullPolicy")
        if isinstance(image, dict):  # That of a volume.
            policy = image.get("pullPolicy")
            image = image.get("reference")
        if image and isinstance(image, str):
            yield image, str(policy or "")
        yield from _list_uses(list(value.values()))


def _is_custom(obj: JsonObject) -> bool:
    group = obj["apiVersion"].rpartition("/")[0]
    return "." in group and not group.endswith(".k8s.io")


def _has_started(status: JsonObject) -> bool:
    # A container that waits for its restart has ended before.
    states = (status.get("state") or {}, status.get("lastState") or {})
    return bool(status.get("imageID")) and any(
        "running" in each or ("terminated" in each and each["terminated"].get("reason") != "StartError")
        for each in states
    )
