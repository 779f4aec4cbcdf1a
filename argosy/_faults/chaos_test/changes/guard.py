"""Keeps a change from destroying the only copy of a write, which no application could survive."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from typing import Final, Protocol

from argosy._faults.chaos_test.changes.change import Change, NoEffect, list_names
from argosy._kube.objects import meta, storage
from argosy._kube.objects.types import JsonObject

RETRY_S: Final = 1.0
CATCH_UP_S: Final = 30.0
"""The clients are held meanwhile, and the replicas have already had their time after the last fault."""


class Writes(Protocol):
    """The acknowledged writes of a test."""

    async def find_missing(self, pod: JsonObject) -> str:
        """Read from a pod, and say why it did not return all writes so far. Return an empty string if it did."""

    def hold(self) -> AbstractAsyncContextManager[object]:
        """Wait for the writes in flight, and start no others until the block ends."""

    async def judge(self) -> None:
        """Read everything back, and count what stays wrong against the target."""


def list_replicas(change: Change, pod: JsonObject) -> list[JsonObject]:
    """Return the other pods that may have their own copy of a pod's data.

    A proxy returns every write too, but from the pod that is about to go. So a replica has a PVC of its own if the
    pod has one, and otherwise the same owner.
    """
    claims, owners = set(storage.pod_pvc_names(pod)), _owner_uids(pod)
    return [
        other
        for other in change.target.select(change.application.pods())
        if meta.uid(other) != meta.uid(pod)
        and (set(storage.pod_pvc_names(other)) - claims if claims else _owner_uids(other) == owners)
    ]


async def wait_for_copies(change: Change, writes: Writes, pods: Sequence[JsonObject], count: int = 1) -> None:
    """Wait until `count` of the pods return every acknowledged write. Raises NoEffect or Interrupted."""
    if len(pods) < count:
        raise NoEffect("it was not run, because no other replica has a copy of the data")
    deadline_s = asyncio.get_running_loop().time() + min(change.timeout_s, CATCH_UP_S)
    while True:
        problems = list(filter(None, await asyncio.gather(*map(writes.find_missing, pods))))
        if len(pods) - len(problems) >= count:
            return
        if asyncio.get_running_loop().time() >= deadline_s:
            some = "none" if count == 1 else f"fewer than {count}"
            reason = f"{some} of {list_names(pods)} returned every acknowledged write ({problems[0]})"
            raise NoEffect(f"it was not run, because {reason}")
        await change.sleep(RETRY_S)


def _owner_uids(pod: JsonObject) -> set[str]:
    return {each["uid"] for each in meta.owner_references(pod)}
