"""Sends the requests straight to a pod when an outage has left no pod of its workload ready.

If they succeed there, it is only the readiness probe that keeps them from being served.
"""

import asyncio
import contextlib
from typing import Final

from argosy._diagnosis.traffic.scene import shorten
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Evidence, Request
from argosy._kube.objects import conditions, meta
from argosy.deploy.faults.fault import FaultError

COUNT: Final = 5
"""How often each request is sent, so that it meets several of a server's workers and pooled connections."""


async def try_unready_pods(bench: Bench, evidence: Evidence) -> None:
    """Add to the evidence what one pod of each such workload makes of its requests. Raises Interrupted."""
    if (
        not evidence.dependency or evidence.dependency.is_optional
    ):  # Any failed request counts against an optional one.
        return
    serving, direct = bench.topology.serving, list[Request]()
    for workload in sorted({each for own in serving.values() for each in own}):
        pods = [each for each in bench.list_pods(workload) if meta.name(each) in evidence.hit]
        # Nothing says where a command's requests go, so they may be this workload's.
        names = [name for name, own in serving.items() if workload in own or not own]
        if not pods or any(conditions.is_true(each, "Ready") for each in bench.list_pods(workload)):
            continue
        if all(map(bench.traffic.may_go_to_pod, names)):
            bench.say(f"  no pod of {shorten(workload)} is ready; sending its requests to {meta.name(pods[0])}")
            for tried in await asyncio.gather(*(_send(bench, name, meta.key(pods[0])) for name in names)):
                direct += tried
    evidence.direct, evidence.has_guessed_requests = direct, not bench.settings.names_requests


async def _send(bench: Bench, name: str, pod: str) -> list[Request]:
    with contextlib.suppress(FaultError):  # Without a way to the pod, nothing is claimed.
        return await asyncio.to_thread(bench.traffic.send_to_pod, name, pod, COUNT)
    return []
