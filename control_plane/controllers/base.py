"""The controller manager's controllers: the generic ones with its configuration, and the resources they name."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Protocol, runtime_checkable

from argosy import controller
from argosy.control_plane.controllers.config import Config
from argosy.controller import (
    CONTROLLER_INDEX,
    LABEL_INDEX,
    NODE_INDEX,
    ORPHAN_INDEX,
    Loop,
    ResourceName,
    by_controller,
    by_labels,
    by_node,
    by_orphanhood,
)
from argosy.daemon.exposition import Lines

__all__ = (
    "CONTROLLER_INDEX",
    "LABEL_INDEX",
    "NODE_INDEX",
    "ORPHAN_INDEX",
    "PAUSE_S",
    "Context",
    "Controller",
    "Loop",
    "Measured",
    "ResourceName",
    "by_controller",
    "by_labels",
    "by_node",
    "by_orphanhood",
)

PAUSE_S = 0.05
"""Between two reconciles of a busy key by controllers that count pods: many that change at about the same time cost
few writes of what is counted. Upstream's wait for their client's rate limit, as many requests a second."""


Context = controller.Context[Config]
Controller = controller.Controller[Config]


@runtime_checkable
class Measured(Protocol):
    """A controller that has metrics beyond those of its queue."""

    def metrics(self) -> Iterator[Lines]: ...
