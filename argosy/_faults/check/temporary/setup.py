"""Runs the commands of `--setup`, and reads the values that they hand over."""

import asyncio
import contextlib
import functools
import math
import re
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from argosy._base.config_file.documents import read_text
from argosy._base.tasks import background
from argosy._diagnosis.given_values import GivenValues
from argosy._faults.check.options.handed_over import OUTPUT_VARIABLE
from argosy._faults.check.temporary.cluster import TemporaryCluster
from argosy._faults.engine.changes.commands import UserCommand
from argosy._faults.engine.interrupt import poll
from argosy._faults.engine.traffic.network.commands import run_in_cluster_network
from argosy.deploy.faults.fault import FaultError

TIMEOUT_S: Final = 1800.0
_LINE: Final = re.compile(r"\s*(\w+)\s*=(.*)")


async def run_setups(
    stack: contextlib.AsyncExitStack, cluster: TemporaryCluster, namespace: str, commands: Sequence[UserCommand]
) -> dict[str, str]:
    """Run the commands in order, and return their values. What they leave behind may serve until `stack` closes.

    Raises UserError or Interrupted.
    """
    (file := cluster.directory / "setup-output").touch()
    values: dict[str, str] = {}
    for command in commands:
        cluster.progress.say(f"Running {command}")
        run = run_in_cluster_network(cluster.name, namespace, command.words, {OUTPUT_VARIABLE: str(file)})
        running = asyncio.ensure_future(stack.enter_async_context(run))
        show = functools.partial(cluster.progress.show, f"  waiting for {command} to end")
        try:
            if not await poll(running.done, TIMEOUT_S, cluster.stop.is_set, show):
                raise FaultError(f"--setup {command} has not ended after {math.ceil(TIMEOUT_S / 60)} minutes")
        finally:
            await background.cancel_and_wait(running)
        values |= read_values(file)  # Even a command that has failed may have printed them.
        if failure := running.result():
            raise FaultError(f"--setup {command} failed: {failure}")
    return values


def read_values(file: Path) -> dict[str, str]:
    """Return the values in a command's file, and keep them out of all output. Raises UserError or OSError."""
    values, given = {}, GivenValues()
    for number, line in enumerate(read_text(str(file)).splitlines(), 1):
        if match := _LINE.fullmatch(line):
            values[match[1]] = match[2].strip()
            given.hide_secret(values[match[1]])
        elif line.strip():
            raise FaultError(f"line {number} of ${OUTPUT_VARIABLE} from --setup is not NAME=VALUE")
    given.remember()
    return values
