"""Streams a snapshot of a running cluster's etcd, as `etcdctl snapshot save` does."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Sequence
from typing import Final

from argosy.base.errors import UserError
from argosy.pb import etcd_pb2 as pb
from argosy.wire.rpc import Channel, Network, RpcError, Tls

SAVE_SNAPSHOT_OPERATION: Final = "save-store"
"""The control socket operation that saves an API-only cluster's in-process etcd."""
RESPONSE_TIMEOUT_S: Final = 10.0
CHUNK_TIMEOUT_S: Final = 60.0


class EtcdUnavailableError(UserError):
    """No etcd member responds with a quorum. The message includes the last error."""


async def stream_snapshot(
    network: Network, addresses: Sequence[str], tls: Tls, *, as_is: bool = False
) -> AsyncIterator[tuple[int, bytes]]:
    """Yield the snapshot's total size with each chunk. Raises EtcdUnavailableError.

    It includes all acknowledged writes. With `as_is`, it is whatever the first member holds, which needs no quorum.
    """
    if as_is:
        channel, address = network.dial(addresses[0], tls), addresses[0]
    else:
        channel, address = await _connect_to_healthy_member(network, addresses, tls)
    size_bytes = 0
    request = pb.SnapshotRequest().SerializeToString()
    responses = aiter(channel.stream("/etcdserverpb.Maintenance/Snapshot", request))
    try:
        while (data := await asyncio.wait_for(anext(responses, None), CHUNK_TIMEOUT_S)) is not None:
            response = pb.SnapshotResponse.FromString(data)
            size_bytes = size_bytes or response.remaining_bytes + len(response.blob)
            yield size_bytes, response.blob
    except RpcError as error:
        raise EtcdUnavailableError(f"{address}: {error.message}") from None
    except TimeoutError:
        raise EtcdUnavailableError(f"{address}: no more data arrived within {CHUNK_TIMEOUT_S:g} s") from None
    finally:
        await channel.close()


async def _connect_to_healthy_member(network: Network, addresses: Sequence[str], tls: Tls) -> tuple[Channel, str]:
    """Connect to the first member that serves a linearizable read. Raises EtcdUnavailableError if none does."""
    problem = "it has no members"
    request = pb.RangeRequest(key=b"\0", count_only=True).SerializeToString()
    for address in addresses:
        channel = network.dial(address, tls)
        try:
            await channel.unary("/etcdserverpb.KV/Range", request, timeout_s=RESPONSE_TIMEOUT_S)
        except RpcError as error:
            problem = f"{address}: {error.message}"
            await channel.close()
            continue
        return channel, address
    raise EtcdUnavailableError(f"etcd does not respond: {problem}")
