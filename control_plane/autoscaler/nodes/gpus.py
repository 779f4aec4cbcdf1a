"""Which of a node's resources are GPUs. The names are those that upstream's utils/gpu knows."""

from __future__ import annotations

from typing import Final

from argosy.objects.types import JsonObject
from argosy.scheduling import resources

NAMES: Final = ("nvidia.com/gpu", "habana.ai/gaudi", "gpu.intel.com/xe", "amd.com/gpu", "microsoft.com/directx")


def resource(node: JsonObject) -> str:
    """What pods call its GPUs; empty when it offers none."""
    offered = resources.allocatable(node)
    return next((name for name in NAMES if offered.get(name, 0) > 0), "")
