"""Assigns a local-path PVC whose data source is a VolumeSnapshot to the node that holds the snapshot."""

from __future__ import annotations

from argosy.control_plane.controllers.base import Context
from argosy.control_plane.controllers.common.holding import follow
from argosy.control_plane.controllers.common.snapshot_resources import SNAPSHOT_CONTENTS, SNAPSHOTS
from argosy.control_plane.controllers.local_path.copies import Copies, NoRestores, Unavailable
from argosy.objects import meta, snapshots, storage
from argosy.objects.types import JsonObject


class LocalPathRestores(Copies):
    """Handles restores from snapshots. The snapshot controller protects the snapshot while it is being restored."""

    name = NoRestores.name
    watches = (*NoRestores.watches, SNAPSHOTS, SNAPSHOT_CONTENTS)
    kind = snapshots.FROM_SNAPSHOT

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        follow(self.informer(SNAPSHOTS), lambda snapshot: self.source_changed(meta.key(snapshot)))
        follow(self.informer(SNAPSHOT_CONTENTS), lambda content: self.source_changed(snapshots.snapshot_key(content)))

    def original(self, key: str, claim: JsonObject) -> tuple[str, str]:
        snapshot, name = self.informer(SNAPSHOTS).get(key), meta.split_key(key)[1]
        if snapshot is None:
            raise Unavailable(f'volumesnapshots.{snapshots.GROUP} "{name}" not found')
        content = self.informer(SNAPSHOT_CONTENTS).get(snapshots.content_name(snapshot))
        if content is None or not snapshots.is_bound_to(content, snapshot):
            raise Unavailable(f"snapshot {name} is not bound")
        if not snapshots.is_local(content):
            driver = meta.spec(content)["driver"]
            raise Unavailable(
                f"snapshot {name} belongs to the driver {driver}, not to {storage.LOCAL_PATH_PROVISIONER}"
            )
        if snapshots.is_released(content):
            raise Unavailable(f"snapshot {name} is currently being deleted")
        if not snapshots.is_ready(content) or not snapshots.local_node(content):
            raise Unavailable(f"snapshot {name} is not Ready")
        asked, least = storage.claim_bytes(claim), meta.status(content).get("restoreSize", 0)
        if asked < least:
            raise Unavailable(
                f"requested volume size {asked} is less than the size {least} for the source snapshot {name}"
            )
        return snapshots.local_node(content), meta.name(content)
