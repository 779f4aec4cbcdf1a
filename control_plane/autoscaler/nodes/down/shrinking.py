"""Carry out scale-down: mark unneeded nodes, start their removal when it is due, and track removals in progress."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from typing import Final

from argosy import logs
from argosy.control_plane.autoscaler.config import Config
from argosy.control_plane.autoscaler.nodes import status
from argosy.control_plane.autoscaler.nodes.down import scale_down
from argosy.control_plane.autoscaler.nodes.down.drain import Budgets
from argosy.control_plane.autoscaler.nodes.down.removal import Removal, remove
from argosy.control_plane.autoscaler.nodes.down.scale_down import Going, ScaleDownVerdict, Unneeded, Waiting
from argosy.control_plane.autoscaler.nodes.look import Look
from argosy.control_plane.autoscaler.nodes.provider import NodeProvider, Offer
from argosy.control_plane.autoscaler.nodes.taints import DELETION_CANDIDATE, TO_BE_DELETED, has_taint, set_taint
from argosy.control_plane.autoscaler.nodes.totals import Totals
from argosy.control_plane.autoscaler.nodes.up.scale_up import left_over
from argosy.controller import NODE_INDEX, Controller
from argosy.lookup.resource_names import DISRUPTION_BUDGETS, NODES, PODS
from argosy.objects import meta
from argosy.objects.errors import ApiError
from argosy.objects.types import JsonObject
from argosy.tasks import background

log = logs.get("autoscaler.nodes.shrinking")

FORGET_REMOVED_S: Final = 900.0
"""A node that still exists this long after the provider accepted its deletion is treated as a normal node again."""


class Shrinking:
    def __init__(self, owner: Controller[Config], provider: NodeProvider) -> None:
        """Use the informers, writers and event recorder of the `owner` controller."""
        self._owner = owner
        self._settings = owner.config
        self._provider = provider
        self._waiting = Waiting(owner.config)
        self._going: dict[str, Unneeded] = {}
        """The nodes that are being removed, or were deleted but are still listed."""
        self._removals: dict[str, asyncio.Task[bool]] = {}
        """The task that drains and removes each node. Its result is true on success."""
        self._removed_s: dict[str, float] = {}
        """The nodes in `_going` whose deletion the provider accepted, with the time when it did."""
        self._pause_ends_s: dict[str, float] = {}
        """The time until which scale-down is paused, by group. The key "" pauses all groups."""

    def is_going(self, node: str) -> bool:
        return node in self._going

    def going_instances(self) -> dict[str, bool]:
        """Return the instances that are being removed, each with whether the provider has accepted its deletion."""
        return {item.instance: name in self._removed_s for name, item in self._going.items()}

    def start_over(self) -> None:
        """Reset the timers of all unneeded nodes."""
        self._waiting.look({}, 0.0)

    def pause(self, groups: Iterable[str], until_s: float) -> None:
        for group in groups:
            key = group if self._settings.scale_down_delay_type_local else ""
            self._pause_ends_s[key] = max(until_s, self._pause_ends_s.get(key, until_s))

    async def tidy(self) -> None:
        """Remove the taints left by removals that a previous leader did not finish."""
        for node in list(self._owner.informer(NODES).list()):
            if has_taint(node, TO_BE_DELETED):
                try:
                    await set_taint(self._owner.writer(NODES), meta.name(node), TO_BE_DELETED, None, "")
                except ApiError as error:
                    log.warning("cannot remove taint", node=meta.name(node), error=error.message)

    async def close(self) -> None:
        for task in self._removals.values():
            task.cancel()
        await asyncio.gather(*self._removals.values(), return_exceptions=True)

    def collect(self, offer: Offer, now_s: float) -> None:
        """Process finished removal tasks, and forget the removed nodes that are no longer listed."""
        for name in [name for name, task in self._removals.items() if task.done()]:
            task, group = self._removals.pop(name), self._going[name].group
            if not task.cancelled() and task.exception() is None and task.result():
                self.pause([group], now_s + self._settings.scale_down_delay_after_delete)
                self._removed_s[name] = now_s
            else:
                self.pause([group], now_s + self._settings.scale_down_delay_after_failure)
                del self._going[name]
        shown = {instance.name for instances in offer.instances.values() for instance in instances}
        for name, at_s in list(self._removed_s.items()):
            is_gone = self._going[name].instance not in shown and self._owner.informer(NODES).get(name) is None
            if is_gone or now_s - at_s > FORGET_REMOVED_S:
                del self._removed_s[name], self._going[name]

    async def shrink(self, look: Look) -> ScaleDownVerdict:
        has_nodes = any(state.registered_nodes for state in look.states.values())
        verdict = self._judge(look) if has_nodes else ScaleDownVerdict()
        self._waiting.look(verdict.unneeded, look.now_s)
        paused = self._pause_ends_s = {key: end for key, end in self._pause_ends_s.items() if look.now_s < end}
        if verdict.unneeded and "" not in paused:
            states = {name: state for name, state in look.states.items() if name not in paused}
            going = Going(sum(not self._going[name].move.empty for name in self._removals), len(self._removals))
            totals = Totals(self._settings, look.gpu_label, look.nodes)
            for batch in self._waiting.due(verdict, states, going, totals, look.now_s):
                self._remove(batch)
        await self._mark(verdict, look)
        return verdict

    def _judge(self, look: Look) -> ScaleDownVerdict:
        simulation = look.simulate()
        # Pods that are about to be scheduled need room, and keep their node, just as running pods do.
        left_over(look.pods, simulation)
        waiting = {info.uid for info in look.pods}
        names = [meta.name(node) for state in look.states.values() for node in state.registered_nodes]
        pods_on = {
            name: [*self._pods_on(name), *(info.pod for info in simulation.pods_on(name) if info.uid in waiting)]
            for name in names
        }
        return scale_down.judge(look.states, pods_on, self._budgets(), simulation, self._settings, look.now_s)

    def _pods_on(self, node: str) -> Sequence[JsonObject]:
        return self._owner.informer(PODS).by_index(NODE_INDEX, node)

    def _budgets(self) -> Budgets:
        return Budgets(self._owner.informer(DISRUPTION_BUDGETS).list())

    def _remove(self, batch: Sequence[Unneeded]) -> None:
        removals = [
            Removal(
                item,
                nodes=self._owner.writer(NODES),
                pods=self._owner.writer(PODS),
                pods_on=self._pods_on,
                budgets=self._budgets,
                recorder=self._owner.events,
                log_object=status.reference(self._settings.status_config_map_name),
                host=self._owner.host,
                settings=self._settings,
            )
            for item in batch
        ]
        task = background.spawn(remove(removals, self._provider), f"remove {batch[0].name}")
        for item in batch:
            self._going[item.name], self._removals[item.name] = item, task

    async def _mark(self, verdict: ScaleDownVerdict, look: Look) -> None:
        """Taint unneeded nodes PreferNoSchedule so that the scheduler avoids them, and untaint the rest."""
        left = self._settings.max_bulk_soft_taint_count
        for state in look.states.values():
            for node in state.registered_nodes:
                name = meta.name(node)
                wanted = name in verdict.unneeded
                if has_taint(node, DELETION_CANDIDATE) == wanted or name in self._going or left <= 0:
                    continue
                left -= 1
                value = str(int(look.now_s)) if wanted else None
                try:
                    await set_taint(self._owner.writer(NODES), name, DELETION_CANDIDATE, value, "PreferNoSchedule")
                except ApiError as error:
                    log.warning("cannot update the deletion candidate taint", node=name, error=error.message)
