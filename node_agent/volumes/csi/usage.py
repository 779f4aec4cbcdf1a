"""How full a CSI volume is. Only its driver is asked: the file system may be one that does not answer."""

from __future__ import annotations

from argosy.node_agent.pod.machine_interfaces import Space
from argosy.node_agent.volumes.csi.driver import Can, Driver
from argosy.node_agent.volumes.csi.layout import Place
from argosy.pb import csi_pb2 as pb


async def space_of(driver: Driver, place: Place) -> Space | None:
    """None where the driver does not tell. Raises CsiError."""
    if Can.GET_VOLUME_STATS not in await driver.abilities():
        return None
    request = pb.NodeGetVolumeStatsRequest(volume_id=place.handle, volume_path=place.target)
    usages = {item.unit: item for item in (await driver.call(request, pb.NodeGetVolumeStatsResponse)).usage}
    if not usages:
        return None
    size, inodes = (usages.get(unit, pb.VolumeUsage()) for unit in (pb.VolumeUsage.BYTES, pb.VolumeUsage.INODES))
    return Space(size.available, size.total, inodes.total, inodes.available, size.used, inodes.used)
