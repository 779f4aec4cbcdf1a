"""Imports loaded images into one running node, and checks that its kubelet then finds them.

containerd is sent only the large blobs that it neither has nor can link from the image store, and it unpacks only the
layers that are left in the same way. That is only an optimization: whatever goes wrong with it, containerd gets and
unpacks what is missing.
"""

import contextlib
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from argosy._base import logs
from argosy._base.errors import UserError
from argosy._wire.rpc import Code, RpcError
from argosy.deploy.images import containerd_api
from argosy.deploy.images.archive_contents import ArchivedImage, normalize_image_name
from argosy.deploy.images.containerd_api import Connection
from argosy.deploy.images.ctr import Ctr, CtrError, RuntimeUnavailable, read_images
from argosy.deploy.images.store import containerd_files, imports
from argosy.deploy.linux import time_limits
from argosy.deploy.linux.polling import wait_until

LISTING_TIMEOUT_S: Final = 30.0
"""How long containerd's CRI plugin may take to handle the event of a new image."""

log = logs.get("deploy.image_store")


def import_loaded_images(ctr: Ctr, archive: str, names: Collection[str]) -> None:
    """Give a node the images of an archive that have these names, also under their digests. Raises CtrError."""
    named = read_images(archive, names)
    pinned = [replace(image, name=name) for image in named for name in image.pinned_names]
    # The digests come first, so that a node which has an image's own name has all the others too.
    images = list({image.name: image for image in (*pinned, *named)}.values())
    try:
        _import_images(ctr, archive, images)
    except RuntimeUnavailable:
        raise
    except CtrError:
        # containerd creates the names before it unpacks. The next sync repairs only those that the catalog has.
        if left := {image.name for image in pinned} & ctr.list_image_names():
            ctr.remove_images(left)
        raise


def _import_images(ctr: Ctr, archive: str, images: Sequence[ArchivedImage]) -> None:
    blobs = {blob.digest: blob for image in images for blob in image.build.blobs}
    large = [blob for blob in blobs.values() if blob.size >= containerd_files.MIN_BLOB_BYTES]
    with containerd_api.connect(ctr.socket) as connection:
        with contextlib.ExitStack() as stack:
            shared, linked, present = None, set(), set()
            with _ignoring_failure(archive):
                stack.enter_context(connection.leasing())
                if shared := stack.enter_context(imports.open_shared_import(ctr, connection, archive)):
                    shared.link_layers([layer for image in images for layer in image.build.layers])
                    linked = shared.link_blobs(large)
                present = {blob.digest for blob in large if connection.lease_blob(blob, is_linked=blob in linked)}
            ctr.send_images(images, without=present)
            if shared is not None:
                with _ignoring_failure(archive):
                    shared.add_to_store()
        _wait_until_listed(connection, images)


@contextlib.contextmanager
def _ignoring_failure(archive: str) -> Iterator[None]:
    try:
        yield
    except (OSError, ValueError, UserError, RpcError) as error:
        log.info("cannot share an archive's layers", archive=archive, error=error)


def _wait_until_listed(connection: Connection, images: Sequence[ArchivedImage]) -> None:
    """Wait until the kubelet would find each image. containerd also accepts some that its CRI plugin rejects."""
    # An existing catalog may have a name that is not normalized, by which no pod finds an image.
    missing = [image for image in images if image.name == normalize_image_name(image.name)]

    def are_listed() -> bool:
        missing[:] = [image for image in missing if connection.find_image_id(image.name) != image.build.id]
        return not missing

    try:
        if not wait_until(are_listed, time_limits.step_timeout_s(LISTING_TIMEOUT_S)):
            raise CtrError(f"containerd took {missing[0].name}, but does not list it for pods; its log says why")
    except RpcError as error:
        if error.code is not Code.UNIMPLEMENTED:  # Without the CRI plugin, the import is all there is.
            raise RuntimeUnavailable(error.message) from None
