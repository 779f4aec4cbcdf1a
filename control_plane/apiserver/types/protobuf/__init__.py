"""Converts between Kubernetes' protobuf encoding and JSON objects, for request bodies and responses."""

from argosy.api_types.messages import has_form
from argosy.control_plane.apiserver.types.protobuf.decoder import decode_envelope
from argosy.control_plane.apiserver.types.protobuf.encoder import (
    encode,
    encode_event,
    encode_raw,
    envelope,
    list_item,
    list_parts,
    out_of_list,
)
from argosy.control_plane.apiserver.types.protobuf.errors import ProtobufError
from argosy.control_plane.apiserver.types.protobuf.wire import MAGIC, MEDIA_TYPE

__all__ = [
    "MAGIC",
    "MEDIA_TYPE",
    "ProtobufError",
    "decode_envelope",
    "encode",
    "encode_event",
    "encode_raw",
    "envelope",
    "has_form",
    "list_item",
    "list_parts",
    "out_of_list",
]
