"""What a recording adds to a cluster's processor time (aim: at most 3 %).

The same work is done with and without it in short turns, so that a slow moment meets both. Processor time is the
kernel's own count in nanoseconds, of all that `argosy status` lists but containerd.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import statistics
import time
from collections.abc import Callable, Iterator
from functools import partial

from argosy.deploy.lifecycle import recording
from argosy.deploy.spec.layout import Layout
from argosy.recording.part import FLUSH_S
from argosy.testing import Cluster
from tests.bench import usage
from tests.bench.bench import Bench
from tests.bench.table import Table

AIM_PERCENT = 3.0
NAMESPACE = "recording"
WRITES = 120
"""Of each turn; a third each creates, updates and deletes."""
CHATTER = ("sh", "-c", "trap exit TERM; while sleep 1 & wait; do echo a line of a log; done")


def measure(bench: Bench) -> Iterator[Table]:
    table = Table(
        "processor time with a recording", ("cluster", "work", "turns", "ms without", "ms with", "% more", "± (95 %)")
    )
    api_only = Cluster(f"{bench.name}-api", bench.folder / "api-only" / "kubeconfig", "kubectl")
    api_only.argosy("up", "--api-only", "--in-memory")
    try:
        api_only.kubectl("create", "namespace", NAMESPACE)
        for clients in (1, 8):
            work = partial(_write, api_only, clients)
            table.add("API only, in memory", f"writes, {clients} at once", *_compare(api_only, work, 40))
    finally:
        api_only.argosy("down")
    cluster = bench.cluster()
    kubectl = partial(cluster.kubectl, "-n", NAMESPACE)
    kubectl("create", "namespace", NAMESPACE)
    try:
        kubectl("create", "deployment", "web", "--image=busybox:1.35", "--replicas=6", "--", *CHATTER)
        kubectl("rollout", "status", "deployment/web")
        table.add("3 nodes", "writes, 8 at once", *_compare(cluster, partial(_write, cluster, 8), 20))
        table.add("3 nodes", "2 s at rest, 6 pods logging", *_compare(cluster, partial(time.sleep, 2.0), 10))
    finally:
        kubectl("delete", "namespace", NAMESPACE, timeout_s=120.0)
    table.notes.append(f"aim: at most {AIM_PERCENT:g} % more")
    yield table


def _compare(cluster: Cluster, work: Callable[[], None], turns: int) -> tuple[int, float, float, float, float]:
    """Turns, the means of a turn without and with, and the difference with its margin."""
    layout, processes = Layout(cluster.name), cluster.processes()
    root = (processes.get("supervisor") or processes["control-plane"]).pid
    own = {process.pid for process in processes.values() if "containerd" not in process.name}
    pids = [pid for pid in usage.tree(root) if pid in own]
    taken: dict[bool, list[float]] = {False: [], True: []}
    work()
    for turn in range(turns):
        for is_on in (turn % 2 == 0, turn % 2 == 1):
            (recording.start if is_on else recording.stop)(layout)
            before_ms = _cpu_ms(pids)
            work()
            time.sleep(1.2 * FLUSH_S)  # the last lines are written
            taken[is_on].append(_cpu_ms(pids) - before_ms)
    recording.stop(layout)
    without_ms, with_ms = statistics.mean(taken[False]), statistics.mean(taken[True])
    spread_ms = statistics.stdev(one - other for one, other in zip(taken[True], taken[False], strict=True))
    return turns, without_ms, with_ms, 100 * (with_ms / without_ms - 1), 100 * 2 * spread_ms / turns**0.5 / without_ms


def _cpu_ms(pids: list[int]) -> float:
    total_ns = 0
    for pid in pids:
        for thread in os.listdir(f"/proc/{pid}/task"):
            with contextlib.suppress(OSError), open(f"/proc/{pid}/task/{thread}/schedstat", encoding="ascii") as file:
                total_ns += int(file.read().split()[0])
    return total_ns / 1e6


def _write(cluster: Cluster, clients: int) -> None:
    async def write() -> None:
        async with cluster.client() as api:
            maps = api.resource("", "v1", "configmaps")

            async def one(client: int) -> None:
                metadata = {"name": f"map-{client}", "namespace": NAMESPACE}
                for _ in range(WRITES // 3 // clients):
                    made = await maps.create({"metadata": metadata, "data": {"key": "v" * 256}})
                    await maps.update({**made, "data": {"key": "w" * 256}})
                    await maps.delete(metadata["name"], namespace=NAMESPACE)

            await asyncio.gather(*map(one, range(clients)))

    asyncio.run(write())
