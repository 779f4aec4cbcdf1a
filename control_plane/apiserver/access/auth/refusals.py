"""Remembers which requests of pods the authorizers have denied, so that `argosy why` can name a missing permission.

A pod is known by its ServiceAccount token, which is bound to it. Each API server counts its own refusals in memory,
and copies them to an expiring etcd key of its own, from which the other servers read them. An allowed request never
comes here, and however many requests are denied, a server writes at most once in `PUBLISH_PERIOD_S`.
"""

import asyncio
import contextlib
from collections.abc import Callable
from dataclasses import replace
from typing import Final, NamedTuple

import msgspec

from argosy._base import logs
from argosy._base.host import Host
from argosy._diagnosis.refusals import Permission, Refusals, add_up
from argosy._kube.objects.errors import ApiError
from argosy.control_plane.apiserver.access.auth.attributes import AuthzAttributes, AuthzDecision
from argosy.control_plane.apiserver.access.auth.tokens import (
    POD_UID_KEY,
    SERVICE_ACCOUNT_USER_PREFIX,
    service_account_user,
)
from argosy.control_plane.apiserver.state.request import User
from argosy.control_plane.apiserver.state.storage.keys import REFUSALS_PREFIX
from argosy.control_plane.apiserver.state.storage.store import EtcdStorage, RevisionConflict

MAX_PER_POD: Final = 16
MAX_REMEMBERED: Final = 256
MAX_FIELD_CHARS: Final = 253
"""No valid name is longer, but the path of a denied request need not be valid."""
PUBLISH_PERIOD_S: Final = 2.0
READ_TIMEOUT_S: Final = 1.0
log = logs.get("apiserver.access.auth.refusals")


class _Entry(NamedTuple):
    pod_uid: str
    name: str
    """The object that was last requested. It is never reported, because a program may take it from a Secret."""
    refusals: Refusals


def find_pod_uid(user: User) -> str:
    """Return the UID of the pod to which a user's token is bound, or an empty string."""
    return (
        next(iter(user.extra.get(POD_UID_KEY, ())), "") if user.name.startswith(SERVICE_ACCOUNT_USER_PREFIX) else ""
    )


class RefusalLog:
    """One API server's record of the requests that it has denied to pods."""

    def __init__(self, store: EtcdStorage, host: Host) -> None:
        self._store, self._host = store, host
        self._entries: dict[tuple[str, Permission], _Entry] = {}
        """The entries by pod UID and permission, the least recently refused first."""
        self._has_changed = asyncio.Event()
        self._key = ""
        """This server's etcd key, once it has one. It differs between runs, so that a restart loses nothing."""
        self._revision = 0

    def add(self, action: AuthzAttributes) -> None:
        """Count a denied request if a pod has made it."""
        uid = find_pod_uid(action.user)
        # Constrained impersonation tries verbs such as `impersonate:user-info` in turn, and needs only one.
        if not uid or ":" in action.verb:
            return
        fields = action.verb, action.group, action.resource, action.subresource, action.namespace, action.path
        permission, now_s = Permission(*(each[:MAX_FIELD_CHARS] for each in fields)), self._host.clock.now()
        if known := self._entries.pop((uid, permission), None):
            refusals = replace(known.refusals, count=known.refusals.count + 1, last_s=now_s)
        else:
            refusals = Refusals(permission, 1, now_s)
            self._make_room(uid)
        self._entries[uid, permission] = _Entry(uid, action.name[:MAX_FIELD_CHARS], refusals)
        self._has_changed.set()

    def _make_room(self, pod_uid: str) -> None:
        own = [key for key in self._entries if key[0] == pod_uid]
        if len(own) >= MAX_PER_POD:
            del self._entries[own[0]]
        elif len(self._entries) >= MAX_REMEMBERED:
            del self._entries[next(iter(self._entries))]

    async def run(self) -> None:
        """Copy the refusals to etcd whenever they have changed, until cancelled."""
        while True:
            await self._has_changed.wait()
            self._has_changed.clear()
            self._key = self._key or REFUSALS_PREFIX + self._host.rng.uuid()
            try:
                value = msgspec.json.encode(list(self._entries.values()))
                self._revision = await self._store.replace(self._key, value, self._revision)
            except RevisionConflict as found:  # The key has expired, or the response to a write was lost.
                self._revision = found.current.revision if found.current else 0
                self._has_changed.set()
            except ApiError as error:
                log.warning("cannot share the refused requests of pods", error=error.message)
                self._has_changed.set()
            await asyncio.sleep(PUBLISH_PERIOD_S)

    async def report(
        self, pod_uid: str, namespace: str, account: str, authorize: Callable[[AuthzAttributes], AuthzDecision]
    ) -> tuple[Refusals, ...]:
        """Return what all API servers have refused a pod, except what its ServiceAccount has been granted since."""
        user, found = service_account_user(namespace, account), []
        for entry in [*self._entries.values(), *await self._read_others()]:
            if entry.pod_uid == pod_uid:
                action = AuthzAttributes(user, name=entry.name, **vars(entry.refusals.permission))
                found += [] if authorize(action).allowed else [entry.refusals]
        return add_up(found)[:MAX_PER_POD]

    async def _read_others(self) -> list[_Entry]:
        found: list[_Entry] = []
        # Without etcd, this server's own refusals and the kubelet's facts are still worth reporting.
        with contextlib.suppress(ApiError, TimeoutError):
            async with asyncio.timeout(READ_TIMEOUT_S):
                async for page in self._store.iter_pages(REFUSALS_PREFIX):
                    for item in page.items:
                        with contextlib.suppress(ValueError):  # Another release may have written it.
                            found += [] if item.key == self._key else _DECODER.decode(item.value)
        return found


_DECODER: Final = msgspec.json.Decoder(list[_Entry])
