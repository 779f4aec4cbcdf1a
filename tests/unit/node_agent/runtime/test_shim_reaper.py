"""Tests for which containerd shims are reaped and which never are."""

import asyncio
from collections.abc import Collection
from dataclasses import dataclass, field

from argosy.node_agent.runtime.interface import RuntimeFailure
from argosy.node_agent.runtime.shim_reaper import CHECK_INTERVAL_S, CHECKS_BEFORE_KILL, reap_shims
from argosy.node_agent.runtime.shims import Shim, ShimManager
from tests.support.scene import scene, virtual_time


@dataclass
class FakeShims(ShimManager):
    """A fake shim manager with shims by sandbox ID, and a runtime that can be down."""

    shims: dict[str, Shim]
    lost: dict[str, int] = field(default_factory=dict)
    """The pids of containers whose state is lost."""
    is_up: bool = True

    def list_running(self) -> list[Shim]:
        return list(self.shims.values())

    def has_lost_state(self, container_id: str) -> bool:
        return container_id in self.lost

    def init_pid(self, container_id: str) -> int:
        return self.lost[container_id]

    def kill(self, sandbox_ids: Collection[str], reason: str) -> None:
        for sandbox_id in sandbox_ids:
            del self.shims[sandbox_id]

    async def version(self) -> None:
        if not self.is_up:
            raise RuntimeFailure("down")


@scene(virtual_time)
async def test_only_shims_that_stay_idle_or_stuck_while_containerd_runs_are_killed() -> None:
    children = {"live": True, "starting": False, "orphan": False, "stuck": True, "lost but alive": True}
    node = FakeShims(
        {name: Shim(pid, name, has) for pid, (name, has) in enumerate(children.items())}, {"a": 0, "b": 7}, False
    )
    reaping = asyncio.create_task(reap_shims(node, node, lambda: {"a": "stuck", "b": "lost but alive", "c": "live"}))
    await asyncio.sleep(10.5 * CHECK_INTERVAL_S)
    node.is_up = True
    await asyncio.sleep((CHECKS_BEFORE_KILL - 1) * CHECK_INTERVAL_S)
    assert list(node.shims) == list(children)
    node.shims["starting"] = Shim(1, "starting", True)
    await asyncio.sleep(10 * CHECK_INTERVAL_S)
    assert list(node.shims) == ["live", "starting", "lost but alive"]
    reaping.cancel()
