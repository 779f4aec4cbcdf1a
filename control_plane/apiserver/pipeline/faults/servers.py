"""Keeps the list of API servers that must confirm an ApiFault before it is ready.

Each server adds a key to etcd when it starts and removes it when it stops. The keys are not renewed, so they cost
nothing while no fault exists. The key of a server that crashed is removed when it fails to confirm a fault.
"""

from __future__ import annotations

import contextlib
from typing import Final

from argosy.control_plane.apiserver.state.storage.keys import REGISTRY_PREFIX
from argosy.control_plane.apiserver.state.storage.store import EtcdStorage, RevisionConflict

PREFIX: Final = REGISTRY_PREFIX + "argosy/fault-injectors/"


async def register(store: EtcdStorage, server: str) -> None:
    """Add an API server to the list in etcd of those that must confirm ApiFaults. Raises ApiError if etcd is
    unavailable.
    """
    with contextlib.suppress(RevisionConflict):
        await store.create(PREFIX + server, b"1")


async def unregister(store: EtcdStorage, server: str) -> None:
    """Remove an API server, if present, from the list in etcd of those that must confirm ApiFaults.

    Raises ApiError if etcd is unavailable.
    """
    if stored := await store.read(PREFIX + server):
        with contextlib.suppress(RevisionConflict):
            await store.remove(stored.key, stored.revision)


async def list_registered(store: EtcdStorage) -> set[str]:
    """Return the names of the API servers that must confirm ApiFaults. Raises ApiError if etcd is unavailable."""
    return {item.key.removeprefix(PREFIX) async for page in store.iter_pages(PREFIX) for item in page.items}
