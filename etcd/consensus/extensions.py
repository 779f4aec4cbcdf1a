"""Checks that all members support the command kinds that older releases skip (argosy.etcd.state.machine)."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from argosy.etcd import errors
from argosy.etcd.errors import EtcdError

PROBE_REQUEST: Final = "extensions"
"""The peer request that probes for support. Older releases reject it."""
PROBE_PATIENCE_S: Final = 3.0
"""How long a member may take to confirm. One that has just started may not be connected yet."""
PROBE_RETRY_DELAY_S: Final = 0.1


async def require_extension_support(names: Iterable[str], probe: Callable[[str], Awaitable[int]]) -> None:
    """Check that the etcd members in `names` can apply the newer kinds of Raft log command, which older Argosy
    releases skip.

    `probe` asks one member, and raises EtcdError if that member does not confirm its support. It is retried for
    `PROBE_PATIENCE_S`. This function then raises an EtcdError that names the first member that did not confirm.
    """
    others = list(names)
    found = await asyncio.gather(*(_probe_with_retries(name, probe) for name in others), return_exceptions=True)
    for name, answer in zip(others, found, strict=True):
        if isinstance(answer, EtcdError):
            raise errors.member_support_unconfirmed(name)
        if isinstance(answer, BaseException):
            raise answer


async def _probe_with_retries(name: str, probe: Callable[[str], Awaitable[int]]) -> int:
    loop = asyncio.get_running_loop()
    deadline = loop.time() + PROBE_PATIENCE_S
    while True:
        try:
            return await probe(name)
        except EtcdError:
            if loop.time() >= deadline:
                raise
        await asyncio.sleep(PROBE_RETRY_DELAY_S)
