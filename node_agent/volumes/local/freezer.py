"""Stops the pods that use a claim for as long as its volume is copied, so that the copy is of one moment.

Their processes notice nothing but the time, and their probes do not count meanwhile.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import os
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Final

from argosy.objects import meta, storage
from argosy.objects.types import JsonObject

FREEZE_S: Final = 30.0
"""A process that waits for a disk freezes once that has answered."""
POLL_S: Final = 0.005


@dataclass(frozen=True)
class _Interface:
    """The freezer's files in one version of cgroups."""

    switch: str
    frozen: str
    thawed: str
    report: str
    done: str


_V2: Final = _Interface("cgroup.freeze", "1", "0", "cgroup.events", "frozen 1")
_V1: Final = _Interface("freezer.state", "FROZEN", "THAWED", "freezer.state", "FROZEN")


@dataclass(frozen=True)
class Freezer:
    pods: Callable[[], Iterable[JsonObject]]
    """The node's."""
    group_uids: Callable[[], Iterable[str]]
    """Of the pods that have cgroups."""
    groups: Callable[[str], list[str]]
    """A pod's cgroups in every hierarchy, by its uid."""
    excuse: Callable[[str], AbstractContextManager[None]]
    """Keeps a pod's probes from counting."""

    @contextlib.asynccontextmanager
    async def users_frozen(self, claim_key: str) -> AsyncIterator[None]:
        """Raises OSError, also at the end where a pod has begun meanwhile and may have written."""
        users = self._users(claim_key)
        with contextlib.ExitStack() as stack:
            for uid, (folder, interface) in users.items():
                stack.enter_context(self.excuse(uid))
                stack.callback(_write, folder, interface.switch, interface.thawed)
                _write(folder, interface.switch, interface.frozen)
            try:
                async with asyncio.timeout(FREEZE_S):
                    while not all(_is_frozen(*group) for group in users.values()):  # noqa: ASYNC110  # v1 tells nobody
                        await asyncio.sleep(POLL_S)
            except TimeoutError:
                raise OSError(errno.EBUSY, f"the pods that use {claim_key} cannot be paused") from None
            yield
            if self._users(claim_key).keys() - users.keys():
                raise OSError(errno.EAGAIN, f"a pod began to use {claim_key} during the copy")

    def thaw_all(self) -> None:
        """What an agent that died has left frozen. Raises OSError."""
        for uid in self.group_uids():
            for folder in self.groups(uid):
                for interface in (_V2, _V1):
                    if os.path.exists(f"{folder}/{interface.switch}"):
                        _write(folder, interface.switch, interface.thawed)

    def _users(self, claim_key: str) -> dict[str, tuple[str, _Interface]]:
        """By uid, the group to freeze of each that has processes."""
        space, name = meta.split_key(claim_key)
        uids = [
            meta.uid(pod)
            for pod in self.pods()
            if meta.namespace(pod) == space and name in storage.pod_claim_names(pod)
        ]
        return {uid: found for uid in uids if (found := _freezable(self.groups(uid))) is not None}


def _freezable(folders: list[str]) -> tuple[str, _Interface] | None:
    """Version 2 where the runtime uses both: what version 1 has frozen cannot even be killed. Raises OSError."""
    used = [folder for folder in folders if _has_processes(folder)]
    for interface in (_V2, _V1):
        for folder in used:
            if os.path.exists(f"{folder}/{interface.switch}"):
                return folder, interface
    if used:
        raise OSError(errno.ENOTSUP, "this node has no cgroup freezer to pause the volume's pods with")
    return None


def _has_processes(folder: str) -> bool:
    return any(_read(path, "cgroup.procs") for path, _, _ in os.walk(folder))


def _is_frozen(folder: str, interface: _Interface) -> bool:
    said = _read(folder, interface.report)
    return not said or interface.done in said.splitlines()


def _read(folder: str, name: str) -> str:
    """Empty once the group is gone."""
    with contextlib.suppress(OSError), open(f"{folder}/{name}", encoding="ascii") as file:
        return file.read()
    return ""


def _write(folder: str, name: str, value: str) -> None:
    try:
        with open(f"{folder}/{name}", "w", encoding="ascii") as file:
            file.write(value)
    except OSError as error:
        if error.errno not in (errno.ENOENT, errno.ENODEV):  # the pod has ended
            raise
