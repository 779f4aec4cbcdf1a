"""Converts between Kubernetes' protobuf encoding and JSON objects, for request bodies and responses."""

from argosy._kube.api_types.messages import supports_protobuf
from argosy.control_plane.apiserver.types.protobuf.decoder import decode_envelope
from argosy.control_plane.apiserver.types.protobuf.encoder import (
    encode,
    encode_list_parts,
    encode_raw,
    encode_watch_event,
    unwrap_list_item,
    wrap_in_envelope,
    wrap_list_item,
)
from argosy.control_plane.apiserver.types.protobuf.errors import ProtobufError
from argosy.control_plane.apiserver.types.protobuf.wire import MAGIC_PREFIX, MEDIA_TYPE

__all__ = [
    "MAGIC_PREFIX",
    "MEDIA_TYPE",
    "ProtobufError",
    "decode_envelope",
    "encode",
    "encode_list_parts",
    "encode_raw",
    "encode_watch_event",
    "supports_protobuf",
    "unwrap_list_item",
    "wrap_in_envelope",
    "wrap_list_item",
]
