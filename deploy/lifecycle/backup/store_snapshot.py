"""Streams a snapshot of a running cluster's etcd, as `etcdctl snapshot save` does."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from typing import Final

from argosy.base.errors import UserError
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Channel, Network, RpcError, Tls

SAVE_STORE: Final = "save-store"
"""The control socket operation that saves an API-only cluster's in-process etcd."""
ANSWER_S: Final = 10.0
PIECE_S: Final = 60.0


class StoreAway(UserError):
    """No etcd member responds with a quorum. The message includes the last error."""


async def pieces(network: Network, addresses: Sequence[str], tls: Tls) -> AsyncIterator[tuple[int, bytes]]:
    """Yield the snapshot's total size with each chunk. It includes all acknowledged writes. Raises StoreAway."""
    channel, address = await _answering(network, addresses, tls)
    size_bytes = 0
    request = pb.SnapshotRequest().SerializeToString()
    answers = aiter(channel.stream("/etcdserverpb.Maintenance/Snapshot", request))
    try:
        while (data := await asyncio.wait_for(anext(answers, None), PIECE_S)) is not None:
            answer = pb.SnapshotResponse.FromString(data)
            size_bytes = size_bytes or answer.remaining_bytes + len(answer.blob)
            yield size_bytes, answer.blob
    except RpcError as error:
        raise StoreAway(f"{address}: {error.message}") from None
    except TimeoutError:
        raise StoreAway(f"{address}: no more data arrived within {PIECE_S:g} s") from None
    finally:
        await channel.close()


async def _answering(network: Network, addresses: Sequence[str], tls: Tls) -> tuple[Channel, str]:
    """Connect to the first member that serves a linearizable read. Raises StoreAway if none does."""
    problem = "it has no members"
    request = pb.RangeRequest(key=b"\0", count_only=True).SerializeToString()
    for address in addresses:
        channel = network.dial(address, tls)
        try:
            await channel.unary("/etcdserverpb.KV/Range", request, timeout_s=ANSWER_S)
        except RpcError as error:
            problem = f"{address}: {error.message}"
            await channel.close()
            continue
        return channel, address
    raise StoreAway(f"etcd does not respond: {problem}")
