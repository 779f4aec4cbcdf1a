"""Decompresses gzipped request messages, within the message size limit."""

from __future__ import annotations

import zlib
from typing import Final

from argosy.wire.rpc import Code, RpcError

_GZIP: Final = 16 + zlib.MAX_WBITS


def decompress_message(data: bytes, max_bytes: int) -> bytes:
    """Decompress a message. Raises RpcError if it is invalid, truncated or larger than `max_bytes`."""
    unpacker = zlib.decompressobj(_GZIP)
    try:
        content = unpacker.decompress(data, max_bytes + 1)
    except zlib.error as error:
        raise RpcError(Code.INTERNAL, f"the message is not valid gzip: {error}") from None
    if len(content) > max_bytes:
        text = f"Received message larger than max ({len(content)} or more vs. {max_bytes})"
        raise RpcError(Code.RESOURCE_EXHAUSTED, text)
    if not unpacker.eof:
        raise RpcError(Code.INTERNAL, "the gzip message is truncated")
    return content
