"""Gets a CSI volume's usage from its driver. The filesystem itself is never read, since it might hang."""

from __future__ import annotations

from argosy.node_agent.pod.machine_interfaces import Space
from argosy.node_agent.volumes.csi.driver import Can, Driver
from argosy.node_agent.volumes.csi.layout import Place
from argosy.pb import csi_pb2 as pb


async def space_of(driver: Driver, place: Place) -> Space | None:
    """Return the volume's usage, or None if the driver reports none. Raises CsiError on failure."""
    if Can.GET_VOLUME_STATS not in await driver.abilities():
        return None
    request = pb.NodeGetVolumeStatsRequest(volume_id=place.handle, volume_path=place.target)
    usages = {item.unit: item for item in (await driver.call(request, pb.NodeGetVolumeStatsResponse)).usage}
    if not usages:
        return None
    size, inodes = (usages.get(unit, pb.VolumeUsage()) for unit in (pb.VolumeUsage.BYTES, pb.VolumeUsage.INODES))
    return Space(size.available, size.total, inodes.total, inodes.available, size.used, inodes.used)
