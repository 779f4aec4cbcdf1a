"""A snapshot of a running cluster's store, asked for as `etcdctl snapshot save` does."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from typing import Final

from argosy.base.errors import UserError
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Channel, Network, RpcError, Tls

SAVE_STORE: Final = "save-store"
"""What the process of an API only is asked for, as its store is within it."""
ANSWER_S: Final = 10.0
PIECE_S: Final = 60.0


class StoreAway(UserError):
    """No member of the store answers, or none has a majority; the message says what the last one said."""


async def pieces(network: Network, addresses: Sequence[str], tls: Tls) -> AsyncIterator[tuple[int, bytes]]:
    """The whole file's size and a piece of it, from a member that has all that was acknowledged before this call.

    Raises StoreAway.
    """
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
        raise StoreAway(f"{address}: nothing more came within {PIECE_S:g} s") from None
    finally:
        await channel.close()


async def _answering(network: Network, addresses: Sequence[str], tls: Tls) -> tuple[Channel, str]:
    """The first member that answers a consistent read. Raises StoreAway."""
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
    raise StoreAway(f"the store does not answer: {problem}")
