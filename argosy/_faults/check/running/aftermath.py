"""Watches the application after a scenario's action, so that no scenario passes and leaves it broken."""

import asyncio
import contextlib
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from argosy._faults.engine.application.observer import NODE_TIMEOUT_S
from argosy._faults.engine.application.patience import measure_start_s
from argosy._faults.engine.audit import audit_writes
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Evidence, Exchange, PodTimeline
from argosy._faults.engine.exchanges import KEPT_S, MAX_PAUSE_S, await_exchanges
from argosy._faults.engine.judges.crashes import list_broken_additions
from argosy._faults.engine.judges.workers import list_silent, list_thinned
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError

MAX_QUOTED: Final = 200


async def await_recovery(bench: Bench, evidence: Evidence, calm_s: float, *, is_new_version: bool) -> None:
    """Wait until the application is healthy, uses its dependencies and has all writes, and record if not.

    `calm_s` is since when nothing had disturbed it before the scenario. Raises Interrupted.
    """
    if evidence.stuck:  # The scenario is decided, and the change has been waited for.
        return
    if not evidence.has_recovered or not await bench.recover(bench.calm_s):
        evidence.trouble = bench.describe_trouble()
    elif is_new_version:
        evidence.trouble = await _await_additions(bench, evidence.fault_s)
    if evidence.trouble:
        evidence.last_words = await read_last_words(bench, evidence.fault_s)
    elif evidence.exchanges:
        evidence.resumed = await _await_resumption(bench, evidence)
        if evidence.resumed is None:
            evidence.doubt = evidence.doubt or "a node did not say whether its pods use their dependencies again"
    await bench.read_facts(evidence)
    if bench.traffic.ledgers and not evidence.trouble:
        evidence.ended_s = evidence.ended_s or bench.now()  # The audit's own requests may slow the others down.
        if (writes := await audit_writes(bench, calm_s)) is None:
            evidence.doubt = evidence.doubt or "the backlog of --eventually did not end; lower --rate"
        evidence.writes = writes or ()


async def _await_resumption(bench: Bench, evidence: Evidence) -> list[Exchange] | None:
    present = replace(evidence, pods=bench.observer.timelines.build(bench.now()))  # Pods may have been replaced.
    deadline_s = bench.now() + KEPT_S + MAX_PAUSE_S

    def is_enough(found: Sequence[Exchange]) -> bool:
        is_growing = bench.now() < deadline_s and list_thinned(evidence.exchanges, found)
        return not list_silent(present, found) and not is_growing

    return await await_exchanges(bench, is_enough)


async def _await_additions(bench: Bench, since_s: float) -> str | None:
    """Wait for the workloads and Jobs that a step has added, which the target may lack. Say which do not work."""

    def list_own() -> list[PodTimeline]:
        above = bench.application.owners.above
        pods = bench.observer.timelines.build(since_s)
        return [each for each in pods if not any(one.resource.kind == "CronJob" for one in above(each.pod))]

    def is_decided() -> bool:
        return not list_broken_additions(list_own(), since_s, bench.now(), is_final=False)

    start_s = measure_start_s(each.pod for each in list_own())
    await bench.wait(is_decided, bench.settings.recovery_timeout_s + start_s, "for what the step has added")
    broken = list_broken_additions(list_own(), since_s, bench.now(), is_final=True)
    return (
        f"the step added {', '.join(broken)}, which {'keeps' if len(broken) == 1 else 'keep'} failing"
        if broken
        else None
    )


async def read_last_words(bench: Bench, since_s: float) -> dict[str, str]:
    """Return the last line of a container that has crashed since a time, by the name of its pod."""
    client, found = bench.application.owners.client, {}
    for pod in bench.observer.timelines.build(bench.now()):
        crashes = [each for each in pod.exits if each.at_s >= since_s and each.code]
        if pod.deleted_s or not crashes:
            continue
        namespace, container = meta.namespace(pod.pod), crashes[-1].container
        with contextlib.suppress(ApiError, TimeoutError):
            async with asyncio.timeout(NODE_TIMEOUT_S):
                async for line in client.pods.logs(
                    pod.name, previous=True, tail_lines=1, namespace=namespace, container=container
                ):
                    found[pod.name] = line[:MAX_QUOTED]
    return found
