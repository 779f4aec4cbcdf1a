"""One pod's share in a CSI volume: what the pod's worker and the volume's keeper tell each other."""

from __future__ import annotations

import asyncio
from dataclasses import dataclass, field

from argosy.node_agent.pod.machine_interfaces import Space, VolumeError
from argosy.node_agent.volumes.csi.layout import Place
from argosy.node_agent.volumes.csi.use import Use


@dataclass
class Publication:
    place: Place
    asked_at_s: float
    use: Use | None = None
    """As the pod last asked for it; None for one that a former agent left, until its pod asks again."""
    is_wanted: bool = True
    is_touched: bool = False
    """The driver has it, or may have: it must be unpublished."""
    is_live: bool = False
    """Containers may be given it."""
    is_confirmed: bool = False
    """This agent has seen it published."""
    is_gone: bool = False
    is_due: bool = False
    """The pod has asked since the keeper last came to an end with it."""
    error: VolumeError | None = None
    """Why it is not live, or not gone."""
    news: asyncio.Event = field(default_factory=asyncio.Event)
    """It is live, or gone, or has an error."""
    space: Space | None = None
    measured_at_s: float | None = None
