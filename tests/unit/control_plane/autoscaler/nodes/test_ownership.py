"""Tests for the evidence on which the guard deletes a machine without a Node, or lowers a target size."""

import asyncio
from collections.abc import Sequence
from dataclasses import replace
from types import SimpleNamespace

import pytest

from argosy.control_plane.autoscaler.nodes.guard import ClusterReader, DeletionGuard
from argosy.control_plane.autoscaler.nodes.provider import (
    Instance,
    InstanceErrorClass,
    ProviderError,
    ProviderSnapshot,
)
from tests.support.scene import scene, virtual_time
from tests.unit.control_plane.autoscaler.nodes_world import SETTINGS, group, node, pod

MACHINE = Instance("m")
FAILED = replace(MACHINE, error_class=InstanceErrorClass.OTHER, may_have_run=True)
RECLAIMED = replace(FAILED, error_class=InstanceErrorClass.OUT_OF_RESOURCES)


class Scans:
    """A guard that is shown one group and the cluster's Nodes, scan by scan. Its provider accepts everything."""

    def __init__(self, *, is_discovered: bool = False) -> None:
        self.pods = []
        self._nodes = []
        self._group = replace(group("g"), is_discovered=is_discovered)
        provider = SimpleNamespace(delete_nodes=self._accept, decrease_target_size=self._accept)
        reader = ClusterReader(
            lambda: asyncio.sleep(0, self._nodes), lambda _: asyncio.sleep(0, self.pods), lambda: asyncio.sleep(0, ())
        )
        self.guard = DeletionGuard(provider, reader, SETTINGS, SimpleNamespace(now=lambda: 1e9))

    async def _accept(self, *_: object) -> None:
        pass

    async def scan(self, target_size: int, instances: Sequence[Instance] = (), *nodes: dict) -> None:
        self._nodes = list(nodes)
        groups = {"g": replace(self._group, target_size=target_size)}
        await self.guard.observe(ProviderSnapshot(groups, {"g": tuple(instances)}))

    async def refusal(self, name: str = "") -> str:
        """Return why the guard refuses to delete a machine, or without a name to lower the size, or else ""."""
        try:
            await (self.guard.delete_machines("g", [name]) if name else self.guard.lower_size("g", 1))
        except ProviderError as error:
            return error.message
        return ""


@pytest.mark.parametrize(("target_size", "is_ours"), [(1, True), (2, True), (3, False)])
@scene(virtual_time)
async def test_a_discovered_groups_machine_is_ours_only_within_the_size_that_we_requested(
    *, target_size: int, is_ours: bool
) -> None:
    scans = Scans(is_discovered=True)
    await scans.scan(0)
    scans.guard.record_request("g", 2)
    await scans.scan(0)  # The request outlasts a provider's list that lags.
    await scans.scan(target_size, [MACHINE])
    assert ("may belong to another cluster" not in await scans.refusal("m")) == is_ours


@pytest.mark.parametrize(
    ("has_joined", "instance", "may_be_it"),
    [
        (False, MACHINE, True),
        (False, FAILED, True),
        (False, replace(FAILED, may_have_run=False), False),
        (True, MACHINE, True),
        (True, FAILED, False),
    ],
)
@scene(virtual_time)
async def test_an_unmatched_node_protects_a_machine_that_may_be_it(
    *, has_joined: bool, instance: Instance, may_be_it: bool
) -> None:
    scans = Scans()
    if has_joined:
        await scans.scan(1, [MACHINE], node("m"))
    await scans.scan(1, [instance], node("stranger"))
    assert ("may be Node stranger" in await scans.refusal("m")) == may_be_it


@pytest.mark.parametrize(
    ("instance", "has_node", "is_kept"), [(MACHINE, False, True), (RECLAIMED, True, True), (RECLAIMED, False, False)]
)
@scene(virtual_time)
async def test_pods_protect_a_machine_unless_it_was_reclaimed_and_its_node_is_gone(
    *, instance: Instance, has_node: bool, is_kept: bool
) -> None:
    scans = Scans()
    scans.pods = [pod("web")]
    await scans.scan(1, [MACHINE], node("m"))
    await scans.scan(1, [instance], *[node("m")] * has_node)
    assert ("it runs pod default/web" in await scans.refusal("m")) == is_kept


@scene(virtual_time)
async def test_the_size_is_not_lowered_while_a_new_ready_node_may_be_the_missing_machine() -> None:
    scans = Scans()
    await scans.scan(0, [], node("older"))
    await scans.scan(1, [], node("older"), node("new", ready=False))
    assert await scans.refusal() == ""
    await scans.scan(1, [], node("older"), node("new"))
    assert "Node new may be one of its machines" in await scans.refusal()
