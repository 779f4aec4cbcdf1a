"""Measures what the application spends on its requests, so that two versions can be compared."""

import asyncio
from collections import Counter
from typing import Final

from argosy._diagnosis.traffic.timelines import name_workload
from argosy._diagnosis.why.readers import fetch_container_metrics
from argosy._faults.engine.application.groups import list_statuses, node_of
from argosy._faults.engine.application.observer import NODE_TIMEOUT_S
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.judges.costs import Cost
from argosy._kube.objects import conditions, meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject

WINDOW_S: Final = 4.0
LATEST_S: Final = 60.0
"""How long before the window a request may have been sent that is answered in it."""
CPU: Final = "container_cpu_usage_seconds_total"
MEMORY: Final = "container_memory_rss"
PACKETS: Final = "container_network_receive_packets_total"


async def measure_costs(bench: Bench) -> dict[str, Cost]:
    """Return each workload's costs over a few seconds, or none if a node does not tell. Raises Interrupted."""
    workloads = {*bench.topology.clients, *(one for each in bench.topology.dependencies for one in each.workloads)}
    pods = bench.observer.list_pods(workloads)
    try:
        before, begun_s = await read_metrics(bench, pods), bench.now()
        await bench.sleep(WINDOW_S)
        after, ended_s = await read_metrics(bench, pods), bench.now()
    except ApiError, TimeoutError:
        return {}
    # A command's run stands for an unknown number of requests.
    sent = [each for each in bench.traffic.list_since(begun_s - LATEST_S) if begun_s <= each.ended_s <= ended_s]
    count = 0 if any(each.is_command for each in sent) else len(sent)
    costs = {}
    for workload in {name_workload(each) for each in pods}:
        own = [each for each in pods if name_workload(each) == workload]
        cpu_s, packets = (
            sum(after[meta.name(pod), kind] - before[meta.name(pod), kind] for pod in own) for kind in (CPU, PACKETS)
        )
        memory = max(after[meta.name(pod), MEMORY] for pod in own)
        costs[workload] = Cost(
            memory, min(map(_measure_start_s, own)), *(each / count if count else None for each in (cpu_s, packets))
        )
    return costs


async def read_metrics(bench: Bench, pods: list[JsonObject]) -> Counter[tuple[str, str]]:
    """Return the sums of some metrics, by pod and metric."""
    client, sums = bench.application.owners.client, Counter[tuple[str, str]]()
    nodes, wanted = {node_of(pod) for pod in pods} - {""}, (CPU, MEMORY, PACKETS)
    reads = (fetch_container_metrics(client, each, wanted, timeout_s=NODE_TIMEOUT_S) for each in nodes)
    for samples in await asyncio.gather(*reads):
        for sample in samples:
            # A pod's own cgroup would count its containers twice.
            if sample.labels["namespace"] == bench.settings.namespace and (
                sample.labels["container"] or sample.name == PACKETS
            ):
                sums[sample.labels["pod"], sample.name] += sample.value  # type: ignore[assignment]  # It takes floats too.
    return sums


def _measure_start_s(pod: JsonObject) -> float:
    """Return how long a pod took from the start of its last container until it was ready."""
    ready = (conditions.get(pod, "Ready") or {}).get("lastTransitionTime")
    starts = [
        at for each in list_statuses(pod) if (at := ((each.get("state") or {}).get("running") or {}).get("startedAt"))
    ]
    return parse_rfc3339(ready) - parse_rfc3339(max(starts)) if ready and starts else 0.0
