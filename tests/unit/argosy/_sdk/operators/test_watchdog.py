"""The watchdog ends only an operator whose work stays overdue."""

import asyncio

from argosy._base.tasks import background
from argosy._sdk.operators.watchdog import Watchdog
from tests.support.clock import ManualClock
from tests.support.scene import scene, virtual_time


@scene(virtual_time)
async def test_it_aborts_once_after_two_failed_checks_in_a_row() -> None:
    reasons = ["late", "", "late", "", "late", "late", "late"]
    unchecked_at_abort = []
    watchdog = Watchdog(ManualClock(), lambda: reasons.pop(0), lambda: unchecked_at_abort.append(len(reasons)))
    await background.wait_first(watchdog.enforce(), asyncio.sleep(1.5))
    assert (unchecked_at_abort, reasons) == ([1], [])
