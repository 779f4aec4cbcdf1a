"""The workload file of the small servers that can delete."""

from __future__ import annotations

from tests.small_servers.pod import exchange
from tests.small_servers.workload import check, read, write

__all__ = ["delete", "read", "write"]


async def delete(server, key: str, value: int) -> None:
    check(await exchange(server.host, {"op": "delete", "key": key, "value": value}))
