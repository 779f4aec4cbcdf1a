"""Lists the images on nodes by querying their containerd through CRI."""

import asyncio
from collections.abc import Collection, Mapping
from dataclasses import dataclass, replace
from typing import Final

from argosy._base.errors import UserError
from argosy._base.pb import cri_pb2 as pb
from argosy._wire.grpc_network import GrpcNetwork
from argosy._wire.rpc import RpcError

LIST_IMAGES_METHOD: Final = "/runtime.v1.ImageService/ListImages"
LIST_TIMEOUT_S: Final = 15.0
SHORT_ID_LENGTH: Final = 12


class ListingError(UserError):
    """A node's images could not be listed. The message names the node."""


@dataclass(frozen=True)
class NodeImage:
    """A container image that a node's containerd holds, with its ID, names and size."""

    id: str
    """The image ID, starting with `sha256:`."""
    names: tuple[str, ...]
    """The image's tags, or its digests if it has none."""
    size_bytes: int
    digests: tuple[str, ...] = ()
    """`REPOSITORY@DIGEST` for each repository from which the image was pulled."""
    loaded_digests: tuple[str, ...] = ()
    """`REPOSITORY@DIGEST` for each name that it was loaded with."""

    def separate_loaded(self, loaded: Collection[str]) -> NodeImage:
        """Return a copy that has the digests which are in `loaded` as its `loaded_digests`."""
        pulled = tuple(each for each in self.digests if each not in loaded)
        return replace(self, digests=pulled, loaded_digests=tuple(each for each in self.digests if each in loaded))

    @property
    def short_id(self) -> str:
        """The abbreviated image ID, without its `sha256:` prefix."""
        return self.id.removeprefix("sha256:")[:SHORT_ID_LENGTH]


async def list_node_images(sockets: Mapping[str, str]) -> dict[str, list[NodeImage]]:
    """Return each node's images, given its containerd socket by node name. Raises ListingError."""
    found = await asyncio.gather(*(_images(node, path) for node, path in sockets.items()))
    return dict(zip(sockets, found, strict=True))


async def _images(node: str, path: str) -> list[NodeImage]:
    channel = GrpcNetwork().dial(f"unix:{path}")
    try:
        response = await channel.unary(
            LIST_IMAGES_METHOD, pb.ListImagesRequest().SerializeToString(), timeout_s=LIST_TIMEOUT_S
        )
    except RpcError as error:
        raise ListingError(f"{node}: cannot list containerd's images: {error.message}") from None
    finally:
        await channel.close()
    listed = pb.ListImagesResponse.FromString(response).images
    made = [
        NodeImage(item.id, tuple(sorted(item.repo_tags or item.repo_digests)), item.size, tuple(item.repo_digests))
        for item in listed
    ]
    return sorted(made, key=lambda image: image.names)
