"""What KEDA's two controllers share: its resources, and giving way to its own operator.

The real KEDA may run beside: while its operator holds its lease, everything of its group is left to it.
"""

from __future__ import annotations

from typing import Final

from argosy.control_plane.autoscaler.event_driven.keda_crds import GROUP, VERSION
from argosy.controller import ResourceName
from argosy.host import Clock
from argosy.informer import Informer
from argosy.objects import meta
from argosy.objects.times import parse_rfc3339
from argosy.resource_names import LEASES

SCALED_OBJECTS: Final = ResourceName(GROUP, VERSION, "scaledobjects")
SCALED_JOBS: Final = ResourceName(GROUP, VERSION, "scaledjobs")
AUTHENTICATIONS: Final = ResourceName(GROUP, VERSION, "triggerauthentications")
CLUSTER_AUTHENTICATIONS: Final = ResourceName(GROUP, VERSION, "clustertriggerauthentications")
OPERATOR: Final = "operator.keda.sh"
OPERATORS: Final = ResourceName(*LEASES[:3], fields=f"metadata.name={OPERATOR}")
"""The lease of KEDA's operator, in whatever namespace."""
AWAY_AFTER_S: Final = 60.0
"""An operator that has not renewed its lease for so long is gone; its own leases last 15 s."""
BRIEFLY_S: Final = 0.5
"""Until the cache shows what was written."""


def is_there(operators: Informer, clock: Clock) -> bool:
    """Whether the real KEDA is at work."""
    for lease in operators.list():
        spec = meta.spec(lease)
        try:
            renewed_s = parse_rfc3339(str(spec.get("renewTime")))
        except ValueError:
            continue
        if spec.get("holderIdentity") and clock.now() < renewed_s + AWAY_AFTER_S:
            return True
    return False
