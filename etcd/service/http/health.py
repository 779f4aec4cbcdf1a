"""etcd's health endpoints: `/health`, `/livez` and `/readyz` (upstream server/etcdserver/api/etcdhttp/health.go).

`/livez` checks only this member, because a liveness probe must not fail for problems that a restart cannot fix, such
as lost peers or a full disk. `/readyz` checks whether the member can serve clients.
"""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Mapping
from typing import Final
from urllib.parse import parse_qs

from argosy.etcd import errors
from argosy.etcd.errors import StoreError
from argosy.etcd.service.http.port_mux import HttpAnswer
from argosy.etcd.service.store import Store, alarm_name, has_alarm
from argosy.pb import etcd_pb2 as pb

_TEXT: Final = "text/plain; charset=utf-8"

Check = Callable[[Store], Awaitable[None]]
"""A health check, which raises StoreError if it fails."""


async def _read_here(store: Store) -> None:
    store.machine.range(pb.RangeRequest(key=b"\0"))


async def _read_anywhere(store: Store) -> None:
    if not store.leader_id():
        raise errors.no_leader()
    await store.read_barrier()


async def _no_corruption(store: Store) -> None:
    if has_alarm(store, pb.CORRUPT):
        raise errors.corrupt()


async def _no_learner(store: Store) -> None:
    if store.is_learner():
        raise errors.not_for_learners()


_CHECKS: Final[Mapping[str, Mapping[str, Check]]] = {
    "/livez": {"serializable_read": _read_here},
    "/readyz": {
        "data_corruption": _no_corruption,
        "serializable_read": _read_here,
        "linearizable_read": _read_anywhere,
        "non_learner": _no_learner,
    },
}


async def answer(store: Store, target: str) -> HttpAnswer | None:
    """Respond to a GET of `target` (path and query), or return None if it is not a health endpoint."""
    path, _, query = target.partition("?")
    asked = parse_qs(query, keep_blank_values=True)
    if path == "/health":
        return await _health(store, asked)
    if path in _CHECKS:
        excluded = asked.get("exclude", [])
        checks = {name: check for name, check in _CHECKS[path].items() if name not in excluded}
    else:
        folder, _, name = path.rpartition("/")
        if name not in _CHECKS.get(folder, {}):
            return None
        checks = {name: _CHECKS[folder][name]}
    return await _checked(store, checks, "verbose" in asked)


async def _checked(store: Store, checks: Mapping[str, Check], verbose: bool) -> HttpAnswer:
    """Run the checks and build the response. It lists the results if `verbose` is set or any check fails."""
    lines, status = [], 200
    for name, check in checks.items():
        try:
            await check(store)
        except StoreError as error:
            lines.append(f"[-]{name} failed: {error.message}\n")
            status = 503
        else:
            lines.append(f"[+]{name} ok\n")
    return status, _TEXT, "".join(lines if verbose or status != 200 else []) + ("ok\n" if status == 200 else "")


async def _health(store: Store, asked: Mapping[str, list[str]]) -> HttpAnswer:
    """Serve `/health`. `serializable=true` checks only this member, and `exclude` names alarms to ignore."""
    reason = ""
    for _, kind in store.machine.alarms:
        if alarm_name(kind) not in asked.get("exclude", []):
            reason = reason or f"ALARM {alarm_name(kind)}"
    if not reason:
        try:
            await (_read_here if asked.get("serializable") == ["true"] else _read_anywhere)(store)
        except StoreError as error:
            reason = "RAFT NO LEADER" if not store.leader_id() else f"RANGE ERROR:{error.message}"
    body = json.dumps({"health": "false" if reason else "true", "reason": reason}, separators=(",", ":"))
    return (503 if reason else 200), "application/json", body
