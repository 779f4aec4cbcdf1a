"""Measures the memory, descriptors and threads of a pod's containers, in which `argosy check` looks for leaks."""

import asyncio
import contextlib
import os
import re
from collections.abc import Awaitable, Callable, Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from argosy._diagnosis.pod_facts import PodFacts, Usage
from argosy._kube.objects import meta
from argosy._kube.objects.pod_qos import qos_class
from argosy._kube.objects.types import JsonObject
from argosy.node_agent.machine.cgroups import NodeCgroups
from argosy.node_agent.pod.worker import PodWorker


async def report_with_usage(
    report: Callable[[JsonObject], Awaitable[PodFacts]],
    cgroups: NodeCgroups,
    workers: Mapping[str, PodWorker],
    pod: JsonObject,
) -> PodFacts:
    """Return a pod's facts with its usage. Recordings go without that, because it differs in each report."""
    facts, worker = await report(pod), workers.get(meta.uid(pod))
    # The processes that the node sees of a sandboxed pod are those of its runtime.
    if (
        worker is None
        or not cgroups.is_mounted
        or (meta.spec(pod).get("runtimeClassName") and "sockets" in facts.lacking)
    ):
        return facts
    running, parent = (
        worker.observer.last_state.running_containers(),
        cgroups.pod_cgroup_path(worker.uid, qos_class(pod)),
    )

    def measure() -> dict[str, Usage]:
        found = {}
        for each in running:
            group = f"{parent}/{each.id}"
            with contextlib.suppress(OSError, ValueError, KeyError):  # It may end at any time.
                memory_bytes = cgroups.reader.read(group).rss_bytes
                found[each.name] = measure_processes(each.id, memory_bytes, cgroups.reader.list_pids(group))
        return found

    return replace(facts, usage=await asyncio.to_thread(measure))


def measure_processes(run: str, memory_bytes: int, pids: Iterable[int]) -> Usage:
    """Return the usage of a container with these processes. Raises OSError if the node may not inspect them."""
    mapped_bytes = threads = descriptors = limit = 0
    for pid in pids:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            status = Path(f"/proc/{pid}/status").read_bytes()
            mapped_bytes += _find_number(rb"VmData:", status) << 10
            threads += _find_number(rb"Threads:", status)
            if (count := len(os.listdir(f"/proc/{pid}/fd"))) > descriptors:
                descriptors, limit = count, _find_number(rb"Max open files", Path(f"/proc/{pid}/limits").read_bytes())
    return Usage(run, memory_bytes, mapped_bytes, threads, descriptors, limit)


def _find_number(label: bytes, text: bytes) -> int:
    found = re.search(rb"^%b\s+(\d+)" % label, text, re.MULTILINE)
    return int(found[1]) if found else 0
