"""Tests that the scheduler logs each decision, with reasons at debug level, in few lines for any cluster size."""

import asyncio
import logging

import pytest

from argosy._base.host import Host
from argosy.control_plane.scheduler.scheduler import MAX_LOGGED_NODES, Scheduler
from tests.support.scene import scene
from tests.unit.control_plane.scheduler.world import FakeApi, node, pod, run


async def scheduling_log_lines(api: FakeApi, caplog: pytest.LogCaptureFixture, level: int, cpu: str) -> list[str]:
    """Schedule one pod and return its log lines. Of 30 nodes, 20 have under one CPU and one is much larger."""
    caplog.set_level(level, "scheduler.scheduler")
    for number in range(30):
        api.put("nodes", node(f"n{number}", cpu="500m" if number < 20 else "64" if number == 25 else "2"))
    api.put("pods", pod("web", cpu))
    await asyncio.sleep(0.5)
    return [message for message in caplog.messages if "pod=default/web" in message]


@scene(run)
async def test_binding_is_logged_in_one_line(
    api: FakeApi, _: Scheduler, _host: Host, *, caplog: pytest.LogCaptureFixture
) -> None:
    assert await scheduling_log_lines(api, caplog, logging.INFO, "1") == [
        "bound pod=default/web node=n25 evaluated=30 feasible=10"
    ]


@scene(run)
async def test_unschedulable_pod_is_logged_with_the_reason(
    api: FakeApi, _: Scheduler, _host: Host, *, caplog: pytest.LogCaptureFixture
) -> None:
    (line,) = await scheduling_log_lines(api, caplog, logging.INFO, "100")
    assert line.startswith(
        'pod is unschedulable pod=default/web evaluated=30 reason="0/30 nodes are available: 30 Insufficient'
    )


@scene(run)
async def test_debug_log_shows_filter_results_and_scores(
    api: FakeApi, _: Scheduler, _host: Host, *, caplog: pytest.LogCaptureFixture
) -> None:
    ruled_out, *scored, _bound = await scheduling_log_lines(api, caplog, logging.DEBUG, "1")
    assert ruled_out == "ruled out pod=default/web filter=NodeResourcesFit count=20 nodes=n0,n1,n2,n3,n4"
    pairs = [dict(word.split("=") for word in line.split()[2:]) for line in scored]
    nodes, totals = [each.pop("node") for each in pairs], [int(each.pop("total")) for each in pairs]
    assert nodes[0] == "n25" and len(set(nodes)) == MAX_LOGGED_NODES
    assert totals[0] > totals[1] and totals == [sum(map(int, each.values())) for each in pairs]
    assert int(pairs[0]["NodeResourcesFit"]) > int(pairs[1]["NodeResourcesFit"])
