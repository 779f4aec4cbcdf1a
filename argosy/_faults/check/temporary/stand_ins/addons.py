"""Chooses the add-ons that act on the application's custom resources, so that those need no stand-in."""

from typing import Final

from argosy._faults.check.temporary.stand_ins.inventory import Inventory, group_of
from argosy._faults.check.temporary.stand_ins.kinds import CRD, read_defined_kind

KEDA_GROUP: Final = "keda.sh"
VPA_GROUP: Final = "autoscaling.k8s.io"
_FLAGS_BY_GROUP: Final = {
    KEDA_GROUP: ["autoscaler:--keda-scaling"],
    "scaling.argosy.io": ["autoscaler:--event-driven-scaling"],
    "snapshot.storage.k8s.io": ["controllers:--volume-snapshots"],
    # An eviction at a time of its own choice would count against whichever scenario runs then.
    VPA_GROUP: ["autoscaler:--vertical-pod-autoscaling", "autoscaler:--updater-interval=86400"],
}
"""Chaos Mesh is left out, because its experiments would mix their faults with those of the scenarios."""


def needs_addon(inventory: Inventory, group: str) -> bool:
    """Return whether the user has objects of an API group, but does not install its CRDs."""
    has_own_api = any(read_defined_kind(each)[0] == group for each in inventory.select(CRD))
    return not has_own_api and any(group_of(each) == group for each in inventory.objects)


def list_process_flags(inventory: Inventory) -> list[str]:
    """Return the flags of `argosy up` for these add-ons."""
    needed = (flags for group, flags in _FLAGS_BY_GROUP.items() if needs_addon(inventory, group))
    return [f"--flag={each}" for flags in needed for each in flags]
