"""Runs a command where it reaches nothing, to learn whether it notices. One that does not can never fail a check.

It gets an empty network namespace, so the application and its other clients are not disturbed.
"""

import os
import shutil
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor

from argosy._faults.engine.changes.running import start_command
from argosy.deploy.faults.fault import FaultError
from argosy.deploy.linux import netns


async def passes_without_network(words: Sequence[str], environment: Mapping[str, str], timeout_s: float) -> bool:
    """Return whether a command succeeds in time with only a loopback device. Raises FaultError or CommandError."""
    if (nsenter := shutil.which("nsenter")) is None:
        raise FaultError("cannot cut the command off from the application, because nsenter is not installed")
    with ThreadPoolExecutor(1) as pool:  # Its thread stays in the new namespace, so nothing else may use it.
        descriptor = pool.submit(_create_namespace).result()
    try:
        prefix = [nsenter, f"--net=/proc/{os.getpid()}/fd/{descriptor}", "--"]
        # If entering failed, that would look like the command's own failure.
        netns.run_command([*prefix, "ip", "link", "set", "lo", "up"])
        async with start_command([*prefix, *words], environment, timeout_s=timeout_s) as ended:
            return ended.failure is None
    finally:
        os.close(descriptor)


def _create_namespace() -> int:
    os.unshare(os.CLONE_NEWNET)
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)
