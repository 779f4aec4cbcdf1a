"""Reconciles one CSI volume on this node with what its pods need, in a task that makes one driver call at a time.

Pod workers only state what they need, and wait. So deleting a pod interrupts no call, a hung driver blocks only its
volume, and staging never overlaps unstaging. A failed call counts as having taken effect until it is undone, unless
its error was final (`CsiError.is_final`).
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from argosy import logs
from argosy.base.errors import message_of
from argosy.node_agent.machine.machine import NodeLinks
from argosy.node_agent.pod.machine_interfaces import VolumeError
from argosy.node_agent.runtime.agent_metrics import AgentMetrics
from argosy.node_agent.volumes.csi import attachment
from argosy.node_agent.volumes.csi.driver import Can, CsiError, Driver
from argosy.node_agent.volumes.csi.drivers import Drivers
from argosy.node_agent.volumes.csi.expansion import Expansion
from argosy.node_agent.volumes.csi.in_use import VolumesInUse
from argosy.node_agent.volumes.csi.layout import Place
from argosy.node_agent.volumes.csi.publication import Publication
from argosy.node_agent.volumes.csi.use import ONE_POD, Offer, Use
from argosy.node_agent.volumes.ownership import give_to_group
from argosy.objects import meta, storage
from argosy.objects.types import JsonObject
from argosy.pb import csi_pb2 as pb

log = logs.get("node_agent.volumes.csi.keeper")

RETRY_MIN_S: Final = 0.5
RETRY_MAX_S: Final = 30.0
ATTACH_QUIETLY_S: Final = 15.0
ATTACH_S: Final = 123.0
"""The wait before rejecting a pod whose volume exceeds the attach limit (upstream `podAttachAndMountTimeout`)."""
STEPS: Final = {
    "attach": ("MountVolume.WaitForAttach", "MapVolume.WaitForAttach"),
    "stage": ("MountVolume.MountDevice", "MapVolume.SetUpDevice"),
    "publish": ("MountVolume.SetUp", "MapVolume.MapPodDevice"),
    "expand": ("MountVolume.NodeExpandVolume", "MapVolume.NodeExpandVolume"),
    "unpublish": ("UnmountVolume.TearDown", "UnmapVolume.UnmapPodDevice"),
    "unstage": ("UnmountDevice", "UnmapDevice"),
}
"""The steps' names in upstream's events, for a filesystem and for a block volume."""


@dataclass(frozen=True)
class Shared:
    """The dependencies that all of a node's CSI volume reconcilers share."""

    links: NodeLinks
    drivers: Drivers
    in_use: VolumesInUse
    metrics: AgentMetrics


class Keeper:
    def __init__(self, shared: Shared, place: Place) -> None:
        self._shared = shared
        self._links = shared.links
        self.driver = place.driver
        self.publications: dict[str, Publication] = {}
        """The publications by target path."""
        self.attaches = False
        self.staged: Place | None = None
        """Where the volume is, or may be, staged."""
        self._is_staged = False
        """Whether this kubelet has staged the volume and not yet tried to unstage it."""
        self._expansion = Expansion(shared.links)
        self._asked = asyncio.Event()
        self._urged = asyncio.Event()

    def ask(self, *, urgently: bool = False) -> None:
        """Trigger a reconcile. `urgently` also skips the current backoff."""
        self._asked.set()
        if urgently:
            self._urged.set()

    async def run(self) -> None:
        """Reconcile until the volume is neither published nor staged."""
        pause_s = RETRY_MIN_S
        while self.publications or self.staged is not None:
            self._asked.clear()
            self._urged.clear()
            if await self._round():
                pause_s = RETRY_MIN_S
                if self.publications:
                    await self._asked.wait()
                continue
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._urged.wait()
            pause_s = min(RETRY_MAX_S, pause_s * 2)

    async def _round(self) -> bool:
        """Reconcile once and return whether all succeeded. Unpublish first, as the next pod may need exclusive
        access.
        """
        worked = True
        for publication in sorted(self.publications.values(), key=lambda item: item.is_wanted):
            try:
                if not publication.is_wanted:
                    await self._unpublish(publication)
                elif publication.is_due and publication.use is not None:
                    publication.is_due = False
                    await self._provide(publication, publication.use)
            except VolumeError as error:
                worked, publication.is_due = False, True
                self._failed(publication, error)
        if not self.publications and self.staged is not None:
            try:
                await self._unstage(self.staged)
            except VolumeError as error:
                log.warning("cannot unstage volume, will retry", error=error.told())
                return False
        return worked

    def _failed(self, publication: Publication, error: VolumeError) -> None:
        if publication.is_live and publication.use is not None:
            self._links.recorder.event(publication.use.setting.pod, "Warning", error.reason, error.told())
        elif not error.quiet:
            publication.error = error
            publication.news.set()
            if error.rejection:
                self._links.wake(publication.place.pod_uid)

    async def _provide(self, publication: Publication, use: Use) -> None:
        """Mount the volume for a pod and expand it if due. Raises VolumeError on failure."""
        place = publication.place
        described = await self._shared.drivers.described(self.driver)
        if not publication.is_confirmed or meta.spec(described or {}).get("requiresRepublish"):
            with self._timed("volume_mount"):
                await self._mount(publication, use, described)
        if self._expansion.is_due(use):
            reason = "VolumeResizeFailed" if publication.is_live else ""
            with _step("expand", place, reason), self._timed("volume_fs_resize"):
                await self._expansion.grow(use, place, self._staging(), self._shared.drivers.get(self.driver))
            publication.measured_at_s = None
        if not publication.is_live and publication.is_wanted:
            if publication.error is not None:
                self._links.wake(place.pod_uid)
            publication.is_live, publication.error = True, None
            publication.news.set()

    async def _mount(self, publication: Publication, use: Use, described: JsonObject | None) -> None:
        place = publication.place
        with _step("publish", place):
            use.check(described)
            others = [item for item in self.publications.values() if item is not publication and item.is_touched]
            if use.modes == [ONE_POD] and others and not publication.is_live:
                raise CsiError("volume uses the ReadWriteOncePod access mode and is already in use by another pod")
        context = await self._attached(publication, described)
        with _step("publish" if place.is_inline else "stage", place):
            driver = self._shared.drivers.get(self.driver)
            offer = Offer(await driver.abilities(), meta.spec(described or {}), context)
            if Can.STAGE_UNSTAGE_VOLUME in offer.abilities and not place.is_inline and not self._is_staged:
                await self._stage(self.staged or place, use, driver, offer)
        with _step("publish", place):
            await self._publish(publication, use, driver, offer)

    async def _attached(self, publication: Publication, described: JsonObject | None) -> dict[str, str]:
        """Return the volume's publish context. Raises VolumeError if it is not attached yet."""
        place, in_use = publication.place, self._shared.in_use
        if place.is_inline or not storage.needs_attachment(described):
            return {}
        if not self.attaches:
            self.attaches = True
            in_use.changed()
        if in_use.is_attached(place.unique_name):
            with _step("attach", place):
                return await attachment.publish_context(self._links, place)
        waited_s = self._links.host.clock.monotonic() - publication.asked_at_s
        step = STEPS["attach"][place.is_block]
        may_shrink = meta.spec(described or {}).get("nodeAllocatableUpdatePeriodSeconds")
        if waited_s >= ATTACH_S and may_shrink and await attachment.is_over_the_limit(self._links, place):
            with contextlib.suppress(CsiError):  # The periodic update retries.
                await self._shared.drivers.tell_of(self._shared.drivers.get(self.driver))
            message = (
                f"Node has reached its volume attachment limit, rejecting pod. unattached volumes=[{place.name}]"
            )
            raise VolumeError(place.name, message, step=step, rejection="VolumeAttachmentLimitExceeded")
        raise VolumeError(place.name, attachment.NOT_YET, step=step, quiet=waited_s < ATTACH_QUIETLY_S)

    async def _stage(self, place: Place, use: Use, driver: Driver, offer: Offer) -> None:
        request, was_touched = await use.to_stage(place, offer), self.staged is not None
        await asyncio.to_thread(place.before_staging, self._links.node_name)
        self.staged = place
        try:
            await driver.call(request, pb.NodeStageVolumeResponse)
        except CsiError as error:
            if error.is_final and not was_touched:
                self.staged = None
                with contextlib.suppress(OSError):  # Report the driver's error, not this one.
                    await asyncio.to_thread(place.after_unstaging)
            raise
        self._is_staged = True

    async def _publish(self, publication: Publication, use: Use, driver: Driver, offer: Offer) -> None:
        place, was_touched = publication.place, publication.is_touched
        request = await use.to_publish(place, self._staging(), offer)
        await asyncio.to_thread(place.before_publishing, self._links.node_name)
        publication.is_touched = True
        if place.is_block:
            self.staged = self.staged or place  # Its checkpoint is stored and removed with staging's.
        try:
            await driver.call(request, pb.NodePublishVolumeResponse)
        except CsiError as error:
            if error.is_final and not was_touched:
                with contextlib.suppress(OSError):  # On failure, it must still be unpublished.
                    await asyncio.to_thread(place.after_unpublishing)
                    publication.is_touched = False
            raise
        group = use.group_to_own(offer)
        # Skip a volume that a previous kubelet gave to a running pod, which may have changed its modes since.
        if group is not None and (publication.is_confirmed or not publication.is_live):
            with self._timed("volume_apply_access_control"):
                await give_to_group(use.setting, place.target, group)
        publication.is_confirmed = True

    async def _unpublish(self, publication: Publication) -> None:
        place = publication.place
        publication.is_confirmed = False
        if publication.is_touched:
            with _step("unpublish", place, "FailedUnMount"), self._timed("volume_unmount"):
                request = pb.NodeUnpublishVolumeRequest(volume_id=place.handle, target_path=place.target)
                await self._shared.drivers.get(self.driver).undo(request, pb.NodeUnpublishVolumeResponse)
                await asyncio.to_thread(place.after_unpublishing)
            publication.is_touched = False
        if not publication.is_wanted:
            del self.publications[place.target]
            publication.is_gone, publication.error = True, None
            publication.news.set()

    async def _unstage(self, place: Place) -> None:
        self._is_staged = False
        with _step("unstage", place), self._timed("unmount_device"):
            driver = self._shared.drivers.get(self.driver)
            if Can.STAGE_UNSTAGE_VOLUME in await driver.abilities():
                request = pb.NodeUnstageVolumeRequest(volume_id=place.handle, staging_target_path=place.staging)
                await driver.undo(request, pb.NodeUnstageVolumeResponse)
            await asyncio.to_thread(place.after_unstaging)
        self.staged, self._expansion = None, Expansion(self._links)

    def _staging(self) -> str:
        return self.staged.staging if self.staged is not None and self._is_staged else ""

    @contextlib.contextmanager
    def _timed(self, operation: str) -> Iterator[None]:
        clock = self._links.host.clock
        begun_s, status = clock.monotonic(), "fail-unknown"
        try:
            yield
            status = "success"
        except VolumeError as error:
            status = "" if error.quiet else status
            raise
        finally:
            if status:
                plugin = f"{storage.CSI_PLUGIN}:{self.driver}"
                self._shared.metrics.volumes.observe(clock.monotonic() - begun_s, "false", operation, status, plugin)


@contextlib.contextmanager
def _step(name: str, place: Place, reason: str = "") -> Iterator[None]:
    """Convert any exception in the block into the VolumeError reported to the pod."""
    try:
        yield
    except Exception as error:
        if not isinstance(error, CsiError | OSError):
            log.exception("unexpected error in volume operation", volume=place.name, step=name)
        reason = reason or ("FailedMapVolume" if place.is_block else "FailedMount")
        raise VolumeError(place.name, message_of(error), step=STEPS[name][place.is_block], reason=reason) from None
