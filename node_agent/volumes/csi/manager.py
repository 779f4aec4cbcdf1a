"""Manages the CSI volumes of a node's pods with one `Keeper` each, like upstream's volume manager.

It starts from previous kubelets' checkpoints and treats them all as uncertain. Such a volume is staged and published
again when its pod needs it, and unpublished when its pod has ended or is gone.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from collections.abc import Coroutine
from typing import Any, Final

from argosy import logs
from argosy.node_agent.machine.machine import NodeLinks
from argosy.node_agent.pod.machine_interfaces import VolumePlace, Warn
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.node_agent.volumes import mounts
from argosy.node_agent.volumes.csi import layout
from argosy.node_agent.volumes.csi.driver import CsiError
from argosy.node_agent.volumes.csi.drivers import Drivers
from argosy.node_agent.volumes.csi.in_use import VolumesInUse
from argosy.node_agent.volumes.csi.keeper import Keeper, Shared
from argosy.node_agent.volumes.csi.publication import Publication
from argosy.node_agent.volumes.csi.source import OWN_FOLDER
from argosy.node_agent.volumes.csi.usage import space_of
from argosy.node_agent.volumes.csi.use import Use
from argosy.node_agent.volumes.source import Setting
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.tasks import background
from argosy.wire.rpc import Network

log = logs.get("node_agent.volumes.csi.manager")

UNSTAGE_S: Final = 2.0
"""How long a pod's termination waits for its volumes to be unstaged. Unstaging continues regardless."""
MEASURED_S: Final = 60.0
MEASURE_S: Final = 2.0
"""How long a stats request waits for drivers. Later results are kept for the next request."""


class CsiManager:
    def __init__(self, root_dir: str, links: NodeLinks, network: Network, metrics: AgentMetrics) -> None:
        """Recover the volumes from their checkpoints. Raises OSError if the CSI directory cannot be created."""
        self._root = root_dir
        self._clock = links.host.clock
        self.drivers = Drivers(links, network, metrics, self._driver_changed)
        self._in_use = VolumesInUse(links, self._attaching, self._attached)
        self._shared = Shared(links, self.drivers, self._in_use, metrics)
        self._keepers: dict[str, Keeper] = {}
        """The volume reconcilers by unique volume name."""
        self._keeping: dict[str, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._named: dict[tuple[str, str], Publication] = {}
        """The publications by pod UID and the volume's name in the pod."""
        os.makedirs(os.path.join(root_dir, OWN_FOLDER), mode=0o750, exist_ok=True)
        for place in layout.staged(root_dir):
            self._keepers.setdefault(place.unique_name, Keeper(self._shared, place)).staged = place
        for place in layout.published(root_dir):
            keeper = self._keepers.setdefault(place.unique_name, Keeper(self._shared, place))
            keeper.publications[place.target] = Publication(place, self._clock.monotonic(), is_touched=True)

    async def run(self) -> None:
        """Run until cancelled. Nothing is unpublished on exit, because containers keep running."""
        try:
            for name in self._keepers:
                self._keep(name)
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self.drivers.run(), name="CSI drivers")
                tasks.create_task(self._in_use.run(), name="volumes in use")
        finally:
            for task in self._tasks:
                task.cancel()
            await asyncio.gather(*self._tasks, return_exceptions=True)

    async def set_up(self, setting: Setting, claim: JsonObject | None, volume: JsonObject | None) -> str:
        """Publish a volume and return its path. A live one is refreshed in the background. May raise VolumeError."""
        key = (meta.uid(setting.pod), setting.name)
        use = Use(setting, claim, volume)
        place = use.place(self._root)
        keeper = self._keepers.setdefault(place.unique_name, Keeper(self._shared, place))
        publication = keeper.publications.setdefault(place.target, Publication(place, self._clock.monotonic()))
        is_first = publication.use is None or not publication.is_wanted
        if is_first:
            # After a reboot the bare directory still exists, and must not be mistaken for the volume.
            was_given = publication.is_wanted and publication.is_touched and not setting.is_new
            publication.is_live, publication.error = was_given and mounts.is_mounted(place.target), None
        self._named[key] = publication
        publication.use, publication.is_wanted, publication.is_due = use, True, True
        keeper.ask(urgently=is_first)
        self._keep(place.unique_name)
        while not publication.is_live:
            if publication.error is not None:
                raise publication.error.with_traceback(None)
            publication.news.clear()
            await publication.news.wait()
        return place.target

    def place(self, pod_uid: str, name: str) -> VolumePlace | None:
        """Return the location and usage of a pod's volume, or None if it is not a CSI volume."""
        publication = self._named.get((pod_uid, name))
        if publication is None:
            return None
        plugin, path = f"{storage.CSI_PLUGIN}:{publication.place.driver}", publication.place.target
        return VolumePlace(name, plugin, path if publication.is_live else "", True, publication.space)

    async def measure(self) -> None:
        """Refresh the usage that `place` reports."""
        now_s, measuring = self._clock.monotonic(), []
        for item in self._named.values():
            if item.is_live and (item.measured_at_s is None or now_s - item.measured_at_s >= MEASURED_S):
                item.measured_at_s = now_s
                measuring.append(self._start(self._measure(item), "measure a volume"))
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(MEASURE_S):
                await asyncio.shield(asyncio.gather(*measuring, return_exceptions=True))

    async def _measure(self, publication: Publication) -> None:
        place = publication.place
        try:
            publication.space = await space_of(self.drivers.get(place.driver), place)
        except CsiError as error:
            publication.space = None
            log.info("a volume was not measured", volume=place.name, error=error)

    def let_go(self, pod_uid: str) -> list[Publication]:
        """Start unpublishing a pod's volumes, and return the publications that remain."""
        for key in [key for key in self._named if key[0] == pod_uid]:
            del self._named[key]
        found = []
        for keeper in self._keepers.values():
            for publication in keeper.publications.values():
                if publication.place.pod_uid == pod_uid:
                    found.append(publication)
                    if publication.is_wanted:
                        publication.is_wanted, publication.is_live, publication.error = False, False, None
                        keeper.ask(urgently=True)
        return found

    async def release(self, pod_uid: str, warn: Warn) -> None:
        """Unpublish a pod's volumes and wait for that, however long their drivers take."""
        publications = self.let_go(pod_uid)
        names = [publication.place.unique_name for publication in publications]
        for publication in publications:
            while not publication.is_gone:
                publication.news.clear()
                await publication.news.wait()
                if publication.error is not None:
                    warn(publication.error.reason, publication.error.told())
        ending = [
            self._keeping[name] for name in names if name in self._keeping and not self._keepers[name].publications
        ]
        if names:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(UNSTAGE_S):
                    await asyncio.shield(asyncio.gather(*ending, return_exceptions=True))
                    await self._in_use.written()

    def _keep(self, name: str) -> None:
        if name not in self._keeping:
            self._keeping[name] = self._start(self._run_keeper(name), f"volume {name}")

    async def _run_keeper(self, name: str) -> None:
        await background.restarting(self._keepers[name].run, f"volume {name}")
        del self._keepers[name], self._keeping[name]
        self._in_use.changed()

    def _start(self, work: Coroutine[Any, Any, None], name: str) -> asyncio.Task[None]:
        task = background.spawn(work, name)
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def _attaching(self) -> dict[str, bool]:
        return {name: keeper.attaches for name, keeper in self._keepers.items()}

    def _attached(self, name: str) -> None:
        if name in self._keepers:
            self._keepers[name].ask(urgently=True)

    def _driver_changed(self, driver: str) -> None:
        for keeper in self._keepers.values():
            if keeper.driver == driver:
                keeper.ask(urgently=True)
