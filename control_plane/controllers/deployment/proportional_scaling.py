"""Pure functions that spread a mid-rollout change of `spec.replicas` proportionally over the ReplicaSets.

They return `Scale` steps, which the controller writes. Upstream: `scale` in `pkg/controller/deployment/sync.go`.
"""

from __future__ import annotations

from collections.abc import Sequence

from argosy.control_plane.controllers.common.workloads import wanted_replicas
from argosy.control_plane.controllers.deployment.replica_sets import (
    DESIRED_REPLICAS,
    MAX_REPLICAS,
    Scale,
    active,
    annotated_replicas,
    available,
    by_creation,
    total_wanted,
)
from argosy.control_plane.controllers.deployment.strategy import is_rolling, limits
from argosy.objects import meta
from argosy.objects.types import JsonObject


def is_saturated(deployment: JsonObject, new: JsonObject | None) -> bool:
    """Return whether the new ReplicaSet has all the desired replicas and they are all available."""
    target = wanted_replicas(deployment)
    return (
        new is not None
        and wanted_replicas(new) == target
        and annotated_replicas(new, DESIRED_REPLICAS) == target
        and available(new) == target
    )


def is_scaling_event(deployment: JsonObject, sets: Sequence[JsonObject]) -> bool:
    """Return whether spec.replicas has changed since the ReplicaSets were last scaled.

    This is false for a Recreate Deployment with several active ReplicaSets, as left by an interrupted rolling update,
    because the old ones are scaled to zero anyway. Upstream gets stuck in that case.
    """
    target, alive = wanted_replicas(deployment), active(sets)
    if len(alive) > 1 and not is_rolling(deployment):
        return False
    desired = [annotated_replicas(each, DESIRED_REPLICAS) for each in alive]
    return any(value is not None and value != target for value in desired)


def rescale(deployment: JsonObject, new: JsonObject | None, old: Sequence[JsonObject]) -> list[Scale]:
    """Return the scaling steps for a change of spec.replicas. During a rollout the change is shared proportionally.

    Steps that leave the size unchanged are included, because the annotations must record the new desired count.
    """
    target = wanted_replicas(deployment)
    sets = [*old, new] if new is not None else list(old)
    alive = active(sets)
    if len(alive) <= 1:
        only = alive[0] if alive else new or (by_creation(old)[-1] if old else None)
        return [] if only is None else [Scale(only, target)]
    if is_saturated(deployment, new):
        return [Scale(each, 0) for each in by_creation(active(old))]
    if not is_rolling(deployment):
        return []
    return _proportionally(deployment, alive)


def _proportionally(deployment: JsonObject, alive: Sequence[JsonObject]) -> list[Scale]:
    target = wanted_replicas(deployment)
    allowed = target + limits(deployment)[0] if target > 0 else 0
    to_add = allowed - total_wanted(alive)
    newest_first = by_creation(alive)
    if to_add > 0:
        newest_first.reverse()
    ordered = sorted(newest_first, key=lambda each: -wanted_replicas(each))
    sizes: list[int] = []
    added = 0
    for each in ordered:
        share = _share(deployment, each, to_add - added) if to_add else 0
        sizes.append(wanted_replicas(each) + share)
        added += share
    if to_add:
        sizes[0] = max(0, sizes[0] + to_add - added)
    return [Scale(each, size) for each, size in zip(ordered, sizes, strict=True)]


def _share(deployment: JsonObject, replica_set: JsonObject, rest: int) -> int:
    """Return how much of `rest` goes to this ReplicaSet, based on its share of the Deployment before the change."""
    size, target = wanted_replicas(replica_set), wanted_replicas(deployment)
    if not size or not rest:
        return 0
    if not target:
        fraction = -size
    else:
        before = (
            annotated_replicas(replica_set, MAX_REPLICAS) or int(meta.status(deployment).get("replicas", 0)) or size
        )
        after = target + limits(deployment)[0]
        fraction = _round_half_up(size * after, before) - size
    return min(fraction, rest) if rest > 0 else max(fraction, rest)


def _round_half_up(numerator: int, denominator: int) -> int:
    """Divide two positive integers, rounding halves up."""
    return (2 * numerator + denominator) // (2 * denominator)
