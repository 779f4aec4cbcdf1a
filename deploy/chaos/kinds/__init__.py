"""The kinds of fault. Each has its own file and an entry in `ALL`."""

from __future__ import annotations

from typing import Final

from argosy.deploy.chaos.fault import FaultError, Kind
from argosy.deploy.chaos.kinds.delay import Delay
from argosy.deploy.chaos.kinds.fill_disk import FillDisk
from argosy.deploy.chaos.kinds.kill import Kill
from argosy.deploy.chaos.kinds.loss import Loss
from argosy.deploy.chaos.kinds.partition import Partition
from argosy.deploy.chaos.kinds.pause import Pause
from argosy.deploy.chaos.kinds.rate import Rate
from argosy.deploy.chaos.kinds.restart import Restart
from argosy.deploy.chaos.kinds.skew_clock import SkewClock
from argosy.deploy.chaos.kinds.slow_disk import SlowDisk

ALL: Final[tuple[Kind, ...]] = (
    Kill(),
    Pause(),
    Restart(),
    Partition(),
    Loss(),
    Delay(),
    Rate(),
    FillDisk(),
    SlowDisk(),
    SkewClock(),
)


def kind_of(name: str) -> Kind:
    """Look up a kind of fault by name. Raises FaultError if it is unknown."""
    for kind in ALL:
        if kind.name == name:
            return kind
    raise FaultError(f"unknown fault kind {name!r}; valid kinds: {', '.join(kind.name for kind in ALL)}")
