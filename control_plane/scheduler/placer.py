"""Runs one profile for a pod, and returns a node or the preemption candidates. It writes nothing to the API."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace

import numpy as np

from argosy.control_plane.scheduler import preemption
from argosy.control_plane.scheduler.framework import cycle
from argosy.control_plane.scheduler.framework.plugins import Profile, ProfileSettings
from argosy.control_plane.scheduler.framework.plugins.dynamic_resources import DynamicResources
from argosy.control_plane.scheduler.framework.plugins.opinion import Opinion
from argosy.control_plane.scheduler.framework.pod_info import PodInfo
from argosy.control_plane.scheduler.framework.snapshot import Snapshot
from argosy.control_plane.scheduler.nominations import Nominations
from argosy.host import Rng


@dataclass(frozen=True)
class NoRoom:
    misfit: cycle.Misfit
    candidates: Sequence[preemption.Candidate] = ()
    why_none: str = ""
    """Why there are no preemption candidates. Empty if there are some, or if the profile does not preempt."""


class Placer:
    def __init__(
        self,
        settings: ProfileSettings,
        rules: Profile,
        snapshot: Snapshot,
        nominations: Nominations,
        budgets: preemption.Budgets,
        rng: Rng,
    ) -> None:
        self.name = settings.name
        self.rules = rules
        self.heeds_gates = "SchedulingGates" in settings.at("preEnqueue")
        self.binds_volumes = all("VolumeBinding" in settings.at(point) for point in ("filter", "reserve", "preBind"))
        self.volume_timeout_s: float | None = settings.arguments.get("VolumeBinding", {}).get("bindTimeoutSeconds")
        self.devices = next((rule for rule in rules.filters if isinstance(rule, DynamicResources)), None)
        self._preempts = "DefaultPreemption" in settings.at("postFilter")
        self._search = preemption.Search.of(settings.arguments.get("DefaultPreemption", {}))
        self._snapshot = snapshot
        self._nominations = nominations
        self._budgets = budgets
        self._rng = rng

    def decide(self, info: PodInfo, opinion: Opinion | None = None) -> cycle.Placement | NoRoom:
        """Choose a node, or else look for victims. The extenders' `opinion` is not used in the search for victims."""
        rules = self.rules
        if opinion is not None:
            rules = replace(rules, filters=(*rules.filters, opinion), scores=(*rules.scores, opinion))
        decision = self._find_node(info, rules)
        return decision if isinstance(decision, cycle.Placement) else self._find_room(info, decision)

    def _find_node(self, info: PodInfo, rules: Profile) -> cycle.Placement | cycle.Misfit:
        """Find a node that fits both with and without the nominated pods, since those may never arrive."""
        snapshot, nominated = self._snapshot, self._nominations.node_of(info)
        if not self._nominations.ahead_of(info):
            return cycle.decide(info, snapshot, rules, self._rng, nominated=nominated)
        fitting, ruled_out = cycle.feasible(info, snapshot, rules)
        with self._nominations.counted(info):
            decision = cycle.decide(info, snapshot, rules, self._rng, within=fitting, nominated=nominated)
        if isinstance(decision, cycle.Placement) or decision.outside is None or not len(decision.outside):
            return decision
        # These nodes fit only with the nominated pods present, so take the reasons from the first pass.
        missed = [(place, np.intersect1d(rows, decision.outside)) for place, rows in ruled_out]
        more = cycle.rejections(info, snapshot, rules, [(place, rows) for place, rows in missed if len(rows)])
        return cycle.Misfit(decision.nodes, decision.rejections + more)

    def _find_room(self, info: PodInfo, misfit: cycle.Misfit) -> NoRoom:
        if not self._preempts:
            return NoRoom(misfit)
        snapshot = self._snapshot
        nominated = self._nominations.node_of(info)
        if nominated and not preemption.could_help(nominated, misfit, snapshot):
            nominated = ""  # the node is gone or preemption cannot help there, so do not wait for it
        if reason := preemption.not_eligible(info, nominated, snapshot):
            return NoRoom(misfit, why_none=reason)
        with self._nominations.counted(info):
            found, reason = preemption.candidates(info, misfit, snapshot, self.rules, self._budgets, self._search)
        return NoRoom(misfit, found, reason)
