"""Gets a CSI volume's usage from its driver. The filesystem itself is never read, since it might hang."""

from __future__ import annotations

from argosy._base.pb import csi_pb2 as pb
from argosy.node_agent.pod.machine_interfaces import FilesystemStats
from argosy.node_agent.volumes.csi.driver import CsiNodeClient, NodeCapability
from argosy.node_agent.volumes.csi.layout import VolumePaths


async def get_volume_stats(driver: CsiNodeClient, paths: VolumePaths) -> FilesystemStats | None:
    """Return the volume's usage, or None if the driver reports none. Raises CsiError on failure."""
    if NodeCapability.GET_VOLUME_STATS not in await driver.get_capabilities():
        return None
    request = pb.NodeGetVolumeStatsRequest(volume_id=paths.volume_handle, volume_path=paths.target_path)
    usages = {item.unit: item for item in (await driver.call(request, pb.NodeGetVolumeStatsResponse)).usage}
    if not usages:
        return None
    size, inodes = (usages.get(unit, pb.VolumeUsage()) for unit in (pb.VolumeUsage.BYTES, pb.VolumeUsage.INODES))
    return FilesystemStats(size.available, size.total, inodes.total, inodes.available, size.used, inodes.used)
