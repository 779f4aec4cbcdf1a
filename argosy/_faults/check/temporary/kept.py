"""Records the cluster that a check keeps, and makes it as good as a new one for a later check with `--reuse`.

The record lies in the cluster's own directory, so it goes with the cluster. Only a cluster that has one is ever
emptied or replaced, and a check takes it by deleting the record, so that no other can.
"""

import asyncio
import contextlib
import hashlib
import os
import shutil
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path

import msgspec

from argosy._base.errors import UserError, describe_error
from argosy._base.files import atomic_file
from argosy._faults.check.temporary import clearing
from argosy._faults.check.temporary.clearing import Unfit
from argosy._faults.check.temporary.cluster import ARGOSY, TemporaryCluster
from argosy._faults.check.temporary.images import GivenImages
from argosy._kube.objects.errors import ApiError
from argosy.deploy.faults import inject
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.faults.fault_objects import FaultObjects
from argosy.deploy.images import builtin, catalog, node_images
from argosy.deploy.images.archive_contents import normalize_image_name
from argosy.deploy.lifecycle import cluster_nodes
from argosy.deploy.lifecycle.crash_safety import leftovers
from argosy.deploy.spec.cluster import list_clusters
from argosy.deploy.spec.layout import Layout


@dataclass(frozen=True)
class Kept:
    """The record of one cluster. A later release must still read it, to replace the cluster."""

    name: str
    """A backup has the record too, but the cluster that is restored from it is somebody's own."""
    origin: str
    """The check file or the working directory of the check that has kept it."""
    fixed: Mapping[str, str]
    """All that is fixed once a cluster runs, by what a message calls it."""
    config: str
    """The digest of its configuration."""
    stock: Mapping[str, str]
    """The digests of the objects that it had before any installation."""
    has_used_nodes: bool = False
    """Whether an installation may have left something on its nodes."""

    def save(self) -> None:
        """Offer the cluster to later checks. Raises OSError."""
        atomic_file.write(Layout(self.name).kept_check_file, msgspec.json.encode(self), 0o600)


def claim(origin: str, name: str = "") -> Kept | None:
    """Take the cluster with this name, or else the last that was kept for `origin`. Raises FaultError or OSError."""
    found = []
    for each in (one for one in list_clusters() if name in ("", one) and not leftovers.is_temporary(one)):
        file = Path(Layout(each).kept_check_file)
        with contextlib.suppress(FileNotFoundError, msgspec.DecodeError):
            kept = msgspec.json.decode(file.read_bytes(), type=Kept)
            if kept.name == each and (name or kept.origin == origin):
                found.append((file.stat().st_mtime_ns, kept))
    for _, kept in sorted(found, key=lambda pair: -pair[0]):
        with contextlib.suppress(FileNotFoundError):  # Another check was quicker.
            os.unlink(Layout(kept.name).kept_check_file)
            return kept
    if name:
        raise FaultError(
            f"--reuse would empty the cluster {name}, but no check has kept it, or another uses it now; "
            "leave out --name, or leave out --reuse to check what runs there"
        )
    return None


async def record(cluster: str, origin: str, fixed: Mapping[str, str]) -> Kept:
    """Return the record of a cluster that has just started. Raises ApiError or OSError."""
    async with FaultObjects.of_cluster(cluster).connect() as client:
        return Kept(cluster, origin, fixed, _digest_config(cluster), await clearing.take_stock(client))


async def renew(cluster: TemporaryCluster, kept: Kept, fixed: Mapping[str, str]) -> None:
    """Make a kept cluster what a new one would be, but for its images. Raises Unfit or Interrupted."""
    layout, objects = Layout(kept.name), FaultObjects.of_cluster(kept.name)
    if different := [what for what, value in fixed.items() if kept.fixed.get(what) != value]:
        raise Unfit(f"it was started with {different[0]}")
    if kept.has_used_nodes:
        raise Unfit("the earlier installation may have left files or settings on the nodes")
    try:
        if not objects.is_running():
            raise Unfit("it is not running")
        if _digest_config(kept.name) != kept.config:
            raise Unfit("its configuration has changed")
        injected = await asyncio.to_thread(objects.list)
        if injected or inject.list_active_faults(layout):
            raise Unfit("it has a fault")
        cluster.progress.say(f"Reusing the cluster {kept.name}, and removing the earlier installation with its data")
        async with objects.connect() as client:
            await clearing.clear(client, kept.stock, cluster.stop.is_set)
        await cluster.run("write its kubeconfig", *ARGOSY, "export", "kubeconfig", "--merge")
        await asyncio.to_thread(_empty_shared_volumes, layout)
    except (UserError, ApiError, OSError) as error:
        raise Unfit(f"it could not be emptied: {describe_error(error)}") from None


async def drop_images(cluster: TemporaryCluster, given: GivenImages, local: Collection[str]) -> bool:
    """Remove the images that a new cluster would lack, and return whether all nodes have the given builds.

    That includes those that were pulled, because a registry may now have another build under the same tag. Raises
    UserError, OSError or Interrupted.
    """
    layout = Layout(cluster.name)
    found = await node_images.list_node_images(cluster_nodes.runtime_sockets(layout))
    ids = [{name: image.id for image in images for name in image.names} for images in found.values()]
    loaded = {name for name, entry in catalog.read_catalog(layout.loaded_images_dir).list_entries() if entry.archive}
    tags = {name for each in ids for name in each if "@" not in name} - set(builtin.image_names())
    if stale := sorted((tags | loaded) - {*given.names, *map(normalize_image_name, local)}):
        await cluster.run("remove the earlier images", *ARGOSY, "image", "remove", *stale)
    return all(each.get(name) == given.find_id(name) for each in ids for name in given.names)


def _empty_shared_volumes(layout: Layout) -> None:
    for each in Path(layout.shared_volumes_dir).glob("*/"):
        shutil.rmtree(each)


def _digest_config(cluster: str) -> str:
    return hashlib.sha256(Path(Layout(cluster).config_file).read_bytes()).hexdigest()
