"""The attach-detach controller's metrics, named as in upstream's `pkg/controller/volume/attachdetach/metrics`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import Final

from argosy.control_plane.controllers.volume.attachments import Attachments, driver_of
from argosy.daemon.exposition import Lines, family, histogram
from argosy.informer import Informer
from argosy.objects import meta, storage
from argosy.wire.histogram import Histogram

SECONDS: Final = (0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600)


def _plugin(driver: str) -> str:
    return f"{storage.CSI_PLUGIN}:{driver}"


class AttachMetrics:
    def __init__(self, state: Attachments, attachments: Informer) -> None:
        self._state = state
        self._attachments = attachments
        self._took = Histogram(SECONDS, ("operation_name", "volume_plugin"))
        self.forced: Counter[tuple[str]] = Counter()
        """The number of forced detaches, by reason."""

    def took(self, operation: str, unique: str, seconds: float) -> None:
        self._took.observe(seconds, operation, _plugin(driver_of(unique)))

    def families(self) -> Iterator[Lines]:
        in_use: Counter[tuple[str, str]] = Counter()
        totals: Counter[tuple[str, str]] = Counter()
        for node in self._state.nodes_with_claims():
            for unique, want in self._state.wanted(node).items():
                in_use[node, _plugin(driver_of(unique))] += len(want.pods)
                totals[_plugin(driver_of(unique)), "desired_state_of_world"] += 1
        for attachment in self._attachments.list():
            totals[_plugin(meta.spec(attachment).get("attacher", "")), "actual_state_of_world"] += 1
        about = "Attachable volumes that pods use"
        yield family("gauge", "storage_count_attachable_volumes_in_use", about, in_use, ("node", "volume_plugin"))
        about = "Volumes in the desired and actual attachment state"
        yield family("gauge", "attachdetach_controller_total_volumes", about, totals, ("plugin_name", "state"))
        name = "attach_detach_controller_attachdetach_controller_forced_detaches"
        yield family("counter", name, "Volumes force-detached while still in use", self.forced, ("reason",))
        about = "Duration of attach and detach operations in seconds"
        further = {"migrated": "false", "status": "success"}
        yield histogram("storage_operation_duration_seconds", about, self._took, further)
