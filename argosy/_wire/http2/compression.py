"""Decompresses gzipped request messages, within the message size limit."""

from __future__ import annotations

import gzip
import io
import zlib

from argosy._wire.rpc import Code, RpcError


def decompress_message(data: bytes, max_bytes: int) -> bytes:
    """Decompress a message. Raises RpcError if it is invalid, truncated or larger than `max_bytes`."""
    try:
        with gzip.GzipFile(fileobj=io.BytesIO(data)) as file:  # Unlike zlib, this reads all of several members.
            content = file.read(max_bytes + 1)
    except EOFError:
        raise RpcError(Code.INTERNAL, "the gzip message is truncated") from None
    except (zlib.error, gzip.BadGzipFile) as error:
        raise RpcError(Code.INTERNAL, f"the message is not valid gzip: {error}") from None
    if len(content) > max_bytes:
        text = f"Received message larger than max ({len(content)} or more vs. {max_bytes})"
        raise RpcError(Code.RESOURCE_EXHAUSTED, text)
    return content
