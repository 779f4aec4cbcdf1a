"""Keeps a traffic probe on a node that faults spare.

A probe inside a fault measures the wrong thing: on an isolated node it still reaches that node's pods, and on a dead
one it loses requests that every other client would have had answered.
"""

from __future__ import annotations

import contextlib
import enum
import os
from collections.abc import Iterable, Sequence
from typing import Final

from argosy.deploy.faults import journal, links
from argosy.deploy.faults.components import LocalCluster
from argosy.deploy.faults.fault import Fault, FaultError
from argosy.deploy.linux import netns

_HARMLESS_KINDS: Final = ("fill-disk", "skew-clock", "slow-disk")


class Exposure(enum.IntEnum):
    """How much the active faults disturb the requests that a node sends."""

    SPARED = 0
    PEER = 1
    """Its traffic with a fault's targets is affected."""
    TARGET = 2
    DOWN = 3


def find_exposure(node: str, faults: Iterable[Fault]) -> Exposure:
    """Return how much these faults disturb a running node's requests."""
    return max((_exposure_to(node, fault) for fault in faults), default=Exposure.SPARED)


def _exposure_to(node: str, fault: Fault) -> Exposure:
    settings = fault.settings
    if fault.kind == links.PARTITION:
        targets, *others = settings["groups"]
        peers = [] if settings.get("isolates") else [member for group in others for member in group]
    elif fault.kind in links.LINK_FAULT_KINDS:
        targets, peers = settings["members"], settings.get("others") or []
    else:
        targets, peers = [] if fault.kind in _HARMLESS_KINDS else fault.targets, []
    if node in targets or f"{node}/proxy" in targets:
        return Exposure.TARGET
    return Exposure.PEER if node in peers else Exposure.SPARED


class NodeSource:
    """Holds the calling thread in the network namespace of the least exposed of some nodes, until `close`."""

    def __init__(self, cluster: LocalCluster, nodes: Sequence[str]) -> None:
        self.node = ""
        self.exposure = Exposure.SPARED
        self._cluster = cluster
        self._nodes = nodes
        self._inode = 0
        self._entered = contextlib.ExitStack()

    def update(self) -> None:
        """Move to a less exposed node, or into the namespace of a node that has rebooted.

        It never moves back, because a node that has just recovered may lack the rules of Services. Raises FaultError
        if no node is running at the first call.
        """
        faults = journal.list_faults(self._cluster.layout)
        node, exposure = self.node, self._measure(self.node, faults) if self.node else Exposure.DOWN
        for other in self._nodes:
            if exposure is Exposure.SPARED:
                break
            if (found := self._measure(other, faults)) < exposure:
                node, exposure = other, found
        if not node:
            raise FaultError(f"cannot start the probe: {' and '.join(self._nodes)} must be running to send from")
        path = self._cluster.layout.netns_path(node)
        with contextlib.suppress(OSError):  # The node may die at any moment.
            if exposure is not Exposure.DOWN and (inode := os.stat(path).st_ino) != self._inode:
                self._entered.close()
                self._inode = 0
                self._entered.enter_context(netns.enter_namespace(path))
                self._inode = inode
        self.node, self.exposure = node, exposure if self._inode else Exposure.DOWN

    @property
    def is_entered(self) -> bool:
        """Whether the thread is in a node's namespace. If not, a request would leave from this machine."""
        return bool(self._inode)

    def close(self) -> None:
        """Return the thread to its own network namespace."""
        self._entered.close()

    def _measure(self, node: str, faults: Sequence[Fault]) -> Exposure:
        try:
            self._cluster.find_process(node)
        except FaultError:
            return Exposure.DOWN
        return find_exposure(node, faults)
