"""The kinds of fault. Each has its own file and an entry in `FAULT_KINDS`."""

from __future__ import annotations

from typing import Final

from argosy.deploy.chaos.fault import FaultError, FaultKind
from argosy.deploy.chaos.kinds.corrupt import CorruptFault
from argosy.deploy.chaos.kinds.delay import DelayFault
from argosy.deploy.chaos.kinds.fill_disk import FillDiskFault
from argosy.deploy.chaos.kinds.kill import KillFault
from argosy.deploy.chaos.kinds.loss import PacketLossFault
from argosy.deploy.chaos.kinds.partition import PartitionFault
from argosy.deploy.chaos.kinds.pause import PauseFault
from argosy.deploy.chaos.kinds.power_cut import PowerCutFault
from argosy.deploy.chaos.kinds.rate import RateLimitFault
from argosy.deploy.chaos.kinds.restart import RestartFault
from argosy.deploy.chaos.kinds.skew_clock import SkewClockFault
from argosy.deploy.chaos.kinds.slow_disk import SlowDiskFault
from argosy.deploy.chaos.vocabulary import KIND_ALIASES

FAULT_KINDS: Final[tuple[FaultKind, ...]] = (
    KillFault(),
    PowerCutFault(),
    PauseFault(),
    RestartFault(),
    PartitionFault(),
    PacketLossFault(),
    DelayFault(),
    RateLimitFault(),
    FillDiskFault(),
    SlowDiskFault(),
    CorruptFault(),
    SkewClockFault(),
)


def get_fault_kind(name: str) -> FaultKind:
    """Look up a kind of fault by name. Raises FaultError if it is unknown."""
    for kind in FAULT_KINDS:
        if kind.name == KIND_ALIASES.get(name, name):
            return kind
    raise FaultError(f"unknown fault kind {name!r}; valid kinds: {', '.join(kind.name for kind in FAULT_KINDS)}")
