"""A unit keeps trying to start its process, with a backoff, whatever fails."""

import asyncio
import errno
import signal

from argosy.deploy.linux.children import RunningProcess
from argosy.deploy.supervisor.unit import BACKOFF_RESET_S, Unit, UnitHooks
from tests.support.scene import scene, virtual_time


@scene(virtual_time)
async def test_failed_starts_back_off_and_a_failing_hook_does_not_end_the_unit() -> None:
    hook_failures = [RuntimeError("a bug")]

    async def start() -> RunningProcess:
        raise OSError(errno.ENOSPC, "No space left on device")

    def held() -> bool:
        if hook_failures:
            raise hook_failures.pop()
        return False

    await asyncio.sleep(BACKOFF_RESET_S)
    unit = Unit("node-1", 0, UnitHooks(start, lambda: asyncio.sleep(0), held), lambda: None)
    unit.start()
    await asyncio.sleep(60)
    assert unit.restarts == 11
    assert unit.last_exit == "not started: [Errno 28] No space left on device"
    await unit.stop(signal.SIGTERM, 1)
