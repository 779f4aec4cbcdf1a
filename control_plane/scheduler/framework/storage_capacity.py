"""Where a driver has room for a new volume, by the CSIStorageCapacity objects that its provisioner publishes.

Upstream: hasEnoughCapacity in pkg/scheduler/framework/plugins/volumebinding. Nothing is subtracted for volumes that
are being made: where the room is gone after all, the provisioner has the scheduler choose anew.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass

import numpy as np

from argosy.client import Client
from argosy.control_plane.scheduler.framework.columns import Mask
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.informer import InformerFactory
from argosy.objects import meta, quantity
from argosy.objects.types import JsonObject


@dataclass(frozen=True)
class _Room:
    largest_bytes: int
    labels: tuple[tuple[str, str], ...]
    expressions: tuple[JsonObject, ...]


class StorageCapacity:
    """`changed` is called when a volume may fit where it did not."""

    def __init__(self, factory: InformerFactory, client: Client, changed: Callable[[], None]) -> None:
        self._changed = changed
        self._rooms: dict[str, dict[str, _Room]] = {}
        """By class, then by the object's key."""
        self._drivers = factory.of(client.csidrivers)
        self._drivers.add_handler(updated=lambda _old, _new: changed(), deleted=lambda _old: changed())
        factory.of(client.csistoragecapacities).add_handler(
            added=self._put, updated=lambda _old, new: self._put(new), deleted=self._remove
        )

    def _put(self, capacity: JsonObject) -> None:
        topology = capacity.get("nodeTopology")
        size = capacity.get("maximumVolumeSize") or capacity.get("capacity")
        if topology is None or size is None:
            self._remove(capacity)
            return
        labels, expressions = topology.get("matchLabels") or {}, topology.get("matchExpressions") or ()
        room = _Room(quantity.value(size), tuple(labels.items()), tuple(expressions))
        self._rooms.setdefault(capacity["storageClassName"], {})[meta.key(capacity)] = room
        self._changed()

    def _remove(self, capacity: JsonObject) -> None:
        rooms = self._rooms.get(capacity["storageClassName"], {})
        rooms.pop(meta.key(capacity), None)
        if not rooms:
            self._rooms.pop(capacity["storageClassName"], None)

    def rows(self, storage_class: JsonObject, size_bytes: int, snapshot: Snapshot) -> Mask | None:
        """Rows where the class can make a volume of that size; None when its driver does not say."""
        driver = self._drivers.get(storage_class.get("provisioner", ""))
        if driver is None or not meta.spec(driver).get("storageCapacity"):
            return None
        found: Mask = np.zeros(snapshot.columns.capacity, np.bool_)
        # Drivers of local disks publish one object for each node: those cost one vector operation together.
        values: dict[str, list[str]] = defaultdict(list)
        for room in self._rooms.get(meta.name(storage_class), {}).values():
            if room.largest_bytes < size_bytes:
                continue
            if len(room.labels) == 1 and not room.expressions:
                values[room.labels[0][0]].append(room.labels[0][1])
                continue
            masks = [snapshot.labels.equals(*label) for label in room.labels]
            found |= np.all([snapshot.alive, *masks, *map(snapshot.labels.expression, room.expressions)], axis=0)
        for key, some in values.items():
            found |= snapshot.labels.expression({"key": key, "operator": "In", "values": some})
        return found
