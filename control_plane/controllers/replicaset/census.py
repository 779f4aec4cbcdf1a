"""The pods that each set controls, in groups of those that count alike.

A set of a thousand pods hears of a change a thousand times. What it has to know then, how many are its own, active,
ready and available, follows from one pod of each group and the group's size, so that no change costs a look at all.
"""

from __future__ import annotations

from collections.abc import Collection, Hashable

from argosy.control_plane.controllers.common import pod_status
from argosy.informer import Informer
from argosy.objects import conditions, meta
from argosy.objects.types import JsonObject


class Alike:
    """Pods with the same controller and labels, as far in their lives, and ready since the same second if at all."""

    def __init__(self, likeness: Hashable) -> None:
        self.likeness = likeness
        self.pods: dict[str, JsonObject] = {}
        """By uid."""


class Census:
    """Of the pods whose controller is of `kind`; it follows the informer."""

    def __init__(self, pods: Informer, kind: str) -> None:
        self._kind = kind
        self._groups: dict[str, dict[Hashable, Alike]] = {}
        """By the controller's uid."""
        self._places: dict[str, tuple[str, Alike]] = {}
        """Each pod's controller and group, by its uid."""
        pods.add_handler(added=self._put, updated=lambda _old, new: self._put(new), deleted=self._remove)

    def of(self, owner: JsonObject) -> list[Collection[JsonObject]]:
        """None is empty. They change with the cache: count them before the next await."""
        groups = (group.pods.values() for group in self._groups.get(meta.uid(owner), {}).values())
        return [pods for pods in groups if meta.is_controlled_by(sample(pods), owner)]

    def _put(self, pod: JsonObject) -> None:
        self._remove(pod)
        owner = meta.controller_of(pod)
        if owner is None or owner.get("kind") != self._kind:
            return
        uid, likeness = meta.uid(pod), _likeness(pod, owner)
        groups = self._groups.setdefault(owner["uid"], {})
        if likeness not in groups:
            groups[likeness] = Alike(likeness)
        groups[likeness].pods[uid] = pod
        self._places[uid] = (owner["uid"], groups[likeness])

    def _remove(self, pod: JsonObject) -> None:
        uid = meta.uid(pod)
        if uid not in self._places:
            return
        owner_uid, group = self._places.pop(uid)
        del group.pods[uid]
        if not group.pods:
            del self._groups[owner_uid][group.likeness]
            if not self._groups[owner_uid]:
                del self._groups[owner_uid]


def sample(alike: Collection[JsonObject]) -> JsonObject:
    """One that stands for all."""
    return next(iter(alike))


def _likeness(pod: JsonObject, owner: JsonObject) -> Hashable:
    ready = conditions.get(pod, "Ready") or {}
    since = ready.get("lastTransitionTime", "") if ready.get("status") == "True" else None
    stage = pod_status.is_terminal(pod), meta.is_deleting(pod), since
    return meta.namespace(pod), owner.get("name"), *stage, *meta.labels(pod).items()
