"""The control plane side of local-path snapshots: assigns VolumeSnapshotContents to nodes and releases them.

A kubelet watches its VolumeSnapshotContents only while its node has the `argosy.io/has-snapshots` annotation, and
writes only their status (`node_agent/volumes/local/contents.py`). This controller maintains the annotation, and
handles the contents of nodes that no longer exist.
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.controllers.base import Context, Controller
from argosy.control_plane.controllers.common.holding import follow, with_finalizers
from argosy.control_plane.controllers.common.snapshot_resources import SNAPSHOT_CONTENTS
from argosy.lookup.resource_names import NODES
from argosy.objects import meta, names, snapshots, storage
from argosy.objects.times import rfc3339
from argosy.objects.types import JsonObject

NODE: Final = "node:"
BY_NODE: Final = "local-node"


class LocalPathContents(Controller):
    name = "local-path-snapshots"
    event_source = storage.LOCAL_PATH_PROVISIONER
    watches = (SNAPSHOT_CONTENTS, NODES)
    writes = (SNAPSHOT_CONTENTS, NODES)

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._contents, self._nodes = self.informer(SNAPSHOT_CONTENTS), self.informer(NODES)
        self._contents.add_index(BY_NODE, lambda content: filter(None, [snapshots.local_node(content)]))
        follow(self._contents, self._content_changed)
        self._nodes.add_handler(added=self._node_came, updated=self._node_changed, deleted=self._node_came)

    def _content_changed(self, content: JsonObject) -> None:
        if snapshots.is_local(content):
            self.enqueue(content)
            self.queue.add(NODE + snapshots.local_node(content))

    def _node_came(self, node: JsonObject) -> None:
        """Enqueue the contents of a node that was added or deleted, and check its annotation."""
        self._node_changed(node, node)
        for content in self._contents.by_index(BY_NODE, meta.name(node)):
            self.enqueue(content)

    def _node_changed(self, _old: JsonObject, node: JsonObject) -> None:
        if self._is_marked_wrongly(node):
            self.queue.add(NODE + meta.name(node))

    def _is_marked_wrongly(self, node: JsonObject) -> bool:
        is_marked = snapshots.HAS_SNAPSHOTS in meta.annotations(node)
        return is_marked != self._contents.is_indexed(BY_NODE, meta.name(node))

    async def reconcile(self, key: str) -> float | None:
        if key.startswith(NODE):
            node = self._nodes.get(key.removeprefix(NODE))
            if node is not None and self._is_marked_wrongly(node):
                mark = None if snapshots.HAS_SNAPSHOTS in meta.annotations(node) else "true"
                patch = {"metadata": {"annotations": {snapshots.HAS_SNAPSHOTS: mark}}}
                await self.writer(NODES).patch(meta.name(node), patch)
        elif (content := self._contents.get(key)) is not None and snapshots.is_local(content):
            await self._sync(content)
        return None

    async def _sync(self, content: JsonObject) -> None:
        writer, node = self.writer(SNAPSHOT_CONTENTS), snapshots.local_node(content)
        is_there = self._nodes.get(node) is not None
        if snapshots.is_released(content):
            has_data = is_there and bool(meta.status(content).get("snapshotHandle"))
            if meta.spec(content)["deletionPolicy"] == "Retain" or not has_data:
                await with_finalizers(writer, content, remove=[snapshots.CONTENT_PROTECTION])
        elif node:
            if not is_there:
                await self._fail(content, f"The snapshot's data is on node {node}, which is not in the cluster")
        else:
            node, _, folder = snapshots.handle(content).partition("/")
            if node and folder and not names.check_label_value(node):
                patch = {"metadata": {"uid": meta.uid(content), "labels": {snapshots.MANAGED_BY: node}}}
                await writer.patch(meta.name(content), patch)
            else:
                await self._fail(content, "A local-path snapshotHandle must have the form NODE/DIRECTORY")

    async def _fail(self, content: JsonObject, message: str) -> None:
        if snapshots.error_message(content) != message:
            self.events.event(content, "Warning", "SnapshotContentCheckandUpdateFailed", message)
            error = {"message": message, "time": rfc3339(self.host.clock.now())}
            status = {**meta.status(content), "readyToUse": False, "error": error}
            await self.writer(SNAPSHOT_CONTENTS).update_status({**content, "status": status})
