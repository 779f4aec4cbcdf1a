"""The InterPodAffinity plugin, which applies the pod affinity and anti-affinity of new and existing pods."""

from __future__ import annotations

import numpy as np

from argosy.control_plane.scheduler.framework.columns import Ints, Mask, Rows
from argosy.control_plane.scheduler.framework.plugins.base import MAX_SCORE, Reason, Reasons, at_domain, per_domain
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import HeldTerm, Snapshot
from argosy.objects.types import JsonObject
from argosy.scheduling.pod_affinity import AffinityTerm

EXISTING = Reason("node(s) didn't satisfy existing pods anti-affinity rules", evictable=True)
ANTI_AFFINITY = Reason("node(s) didn't match pod anti-affinity rules", evictable=True)
AFFINITY = Reason("node(s) didn't match pod affinity rules", evictable=False)
HARD_AFFINITY_WEIGHT = 1
"""The default score that an existing pod's required affinity term adds for the pods that it matches."""


def _near(term: AffinityTerm, counts: Ints, snapshot: Snapshot) -> Ints:
    """Return, for each row, the number of counted pods in its topology domain."""
    ids = snapshot.labels.ids(term.topology_key)
    return at_domain(per_domain(ids, counts, snapshot.labels.count(term.topology_key)), ids)


class InterPodAffinity:
    name = "InterPodAffinity"
    weight = 2

    def __init__(self, arguments: JsonObject) -> None:
        self._hard_weight: int = arguments.get("hardPodAffinityWeight", HARD_AFFINITY_WEIGHT)
        self._own_wishes_first = bool(arguments.get("ignorePreferredTermsOfExistingPods"))
        """Whether existing pods' terms are scored only for pods that have preferred terms of their own."""

    def _terms_of_others(self, info: PodInfo, snapshot: Snapshot) -> list[HeldTerm]:
        """Return the affinity terms of existing pods that match this pod."""
        return snapshot.held_terms.matching(info.pod)

    def _existing(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        mask: Mask | None = None
        for held in self._terms_of_others(info, snapshot):
            if held.sort == "required_anti":
                own = _near(held.term, snapshot.held_counts(held), snapshot) == 0
                mask = own if mask is None else mask & own
        return mask

    def _anti(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        mask: Mask | None = None
        for term in info.terms.required_anti:
            counts = snapshot.group_counts(term.group, with_deleting=True)
            own = _near(term, counts, snapshot) == 0
            mask = own if mask is None else mask & own
        return mask

    def _affinity(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        terms = info.terms.required
        if not terms:
            return None
        counts = snapshot.group_counts(*(term.group for term in terms), with_deleting=True)
        with_keys: Mask = np.ones(snapshot.columns.capacity, np.bool_)
        near = with_keys.copy()
        anywhere = False
        for term in terms:
            with_keys &= snapshot.labels.ids(term.topology_key) >= 0
            found = _near(term, counts, snapshot)
            anywhere = anywhere or bool(found.any())
            near &= found > 0
        if not anywhere and all(term.group.matches(info.pod, snapshot.namespace_labels) for term in terms):
            # The first pod of a group with affinity to itself must be allowed to start somewhere.
            return with_keys
        return near & with_keys

    def filter(self, info: PodInfo, snapshot: Snapshot) -> Mask | None:
        mask: Mask | None = None
        for own in (self._affinity(info, snapshot), self._anti(info, snapshot), self._existing(info, snapshot)):
            if own is not None:
                mask = own if mask is None else mask & own
        return mask

    def explain(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Reasons:
        found: Reasons = []
        undecided: Mask = np.ones(len(rows), np.bool_)
        for reason, mask in (
            (AFFINITY, self._affinity(info, snapshot)),
            (ANTI_AFFINITY, self._anti(info, snapshot)),
            (EXISTING, self._existing(info, snapshot)),
        ):
            if mask is not None:
                failed = undecided & ~mask[rows]
                if failed.any():
                    found.append((reason, rows[failed]))
                undecided &= ~failed
        return found

    def score(self, info: PodInfo, snapshot: Snapshot, rows: Rows) -> Ints | None:
        if self._own_wishes_first and not info.terms.preferred and not info.terms.preferred_anti:
            return None
        total: Ints | None = None
        wishes: list[tuple[AffinityTerm, Ints, int]] = []
        for sign, terms in ((1, info.terms.preferred), (-1, info.terms.preferred_anti)):
            for term in terms:
                wishes.append((term, snapshot.group_counts(term.group, with_deleting=True), sign * term.weight))
        for held in self._terms_of_others(info, snapshot):
            weight = {
                "required": self._hard_weight,
                "preferred": held.term.weight,
                "preferred_anti": -held.term.weight,
            }.get(held.sort, 0)
            if weight:
                wishes.append((held.term, snapshot.held_counts(held), weight))
        for term, counts, weight in wishes:
            own = _near(term, counts, snapshot)[rows] * weight
            total = own if total is None else total + own
        if total is None:
            return None
        low, high = int(total.min()), int(total.max())
        if low == high:
            return None
        return (total - low) * MAX_SCORE // (high - low)
