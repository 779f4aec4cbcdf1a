"""Test which downtime counts against `--max-downtime`."""

from __future__ import annotations

import asyncio

from argosy._faults.chaos_test.availability import Outage
from argosy._faults.chaos_test.changes.downtime import check_downtime
from argosy._faults.chaos_test.result import ChaosTestResult, FaultRun
from argosy._faults.chaos_test.traffic.gate import Gate
from tests.support.scene import scene, virtual_time


def judge(*faults: FaultRun) -> ChaosTestResult:
    check_downtime(result := ChaosTestResult("sts/db", "etcd", 1, "argosy_1", faults=list(faults)), 5)
    return result


def test_only_a_planned_change_that_ran_alone_is_judged() -> None:
    kill, drain = FaultRun(1, "kill", "", 0, downtime_s=60), FaultRun(2, "drain", "", 0, downtime_s=6)
    assert [each.text for each in judge(kill, drain).anomalies] == [
        "fault 2 (drain) caused 6.0 s of downtime, more than --max-downtime 5s"
    ]
    short = judge(kill, FaultRun(2, "drain", "", 0, downtime_s=5))
    assert not short.anomalies and not short.doubts
    shared = judge(drain, FaultRun(3, "kill", "", 0, overlaps=2))
    assert not shared.anomalies and "was not tested" in shared.doubts[0]


@scene(virtual_time)
async def test_a_hold_waits_for_operations_and_is_no_downtime() -> None:
    now_s, ended_s = asyncio.get_running_loop().time, []
    gate = Gate(now_s)

    async def operate(at_s: float) -> None:
        await asyncio.sleep(at_s)
        async with gate.enter():
            await asyncio.sleep(2)
        ended_s.append(now_s())

    async def hold() -> None:
        await asyncio.sleep(1)
        async with gate.hold():
            await asyncio.sleep(10)

    await asyncio.gather(operate(0), hold(), operate(1.5))
    assert ended_s == [2, 14]
    assert gate.subtract_holds([Outage(2, 14), Outage(20, 30)]) == [Outage(12, 14), Outage(20, 30)]
