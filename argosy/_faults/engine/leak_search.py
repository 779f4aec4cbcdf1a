"""Watches what has grown during a check until it levels off or proves to be a leak. `judges/leaks.py` decides that.

It takes no time if nothing has grown. Numbers that rise slowly are watched first, because more requests would fill
pools, which shrink again afterwards.
"""

import contextlib
import functools
from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from argosy._diagnosis.why.rules.phrases import format_list
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Request, trace_users
from argosy._faults.engine.judges.growth import Gauge, Resource
from argosy._faults.engine.judges.leaks import (
    LONG_S,
    LeakFacts,
    Suspect,
    Trend,
    Watch,
    choose_speedup,
    find_past_leak,
    find_trend,
    list_suspects,
)
from argosy._faults.engine.judges.requests import list_failed
from argosy._kube.objects import meta, storage

MAX_RATE: Final = 300.0
IN_FLIGHT: Final = 4
"""So few requests wait at a time that they overload no server."""
MAX_FAILED: Final = 50
"""A rate limit or an exhausted dependency rejects the requests, so that they show nothing."""
POLL_S: Final = 1.0
HEALTHY_S: Final = 3.0
SILENT_S: Final = 15.0
"""A gauge that has not been read for so long has lost its container."""


async def search_for_leaks(bench: Bench) -> LeakFacts:
    """Watch the suspects that no cluster has watched yet, and return what this one has seen. Raises Interrupted."""
    log = bench.usage
    history = [each for each in log.list_series() if _may_leak(bench, each.gauge)]
    for watch in filter(None, map(find_past_leak, history)):
        if (key := (watch.gauge.workload, watch.gauge.kind)) not in log.examined:
            log.examined |= {key, (watch.gauge.workload, Resource.DESCRIPTORS)}
            log.found = replace(log.found, watches=[*log.found.watches, watch])
    suspects = [
        each for each in list_suspects(history, log.is_calm) if (each.workload, each.kind) not in log.examined
    ]
    unwatched = list(_list_unread(bench))
    if suspects and (
        bench.application.list_problems() or list_failed(bench.traffic.list_since(bench.now() - HEALTHY_S))
    ):
        unwatched += (f"whether {each} would level off: the application no longer worked" for each in _name(suspects))
    else:
        log.examined.update((each.workload, each.kind) for each in suspects)
        begun_s, fast = bench.now(), [each for each in suspects if each.needs_requests]
        if slow := [each for each in suspects if not each.needs_requests]:
            await _examine(bench, slow, needs_requests=False)
            growing = {each.key for each in list_suspects(log.list_series(begun_s), lambda *_: True)}
            fast = [each for each in fast if each.key in growing]
        if fast:
            await _examine(bench, fast, needs_requests=True)
    return replace(log.found, unwatched=unwatched)


def _name(suspects: Sequence[Suspect]) -> list[str]:
    return list(dict.fromkeys(Gauge(each.workload, "", each.kind, each.name, 0).subject for each in suspects))


def _may_leak(bench: Bench, gauge: Gauge) -> bool:
    """Return whether growth would be the target's mistake. A PVC rightly keeps what the check's requests write."""
    if gauge.workload not in bench.topology.clients or gauge.workload not in bench.topology.targets:
        return False
    if gauge.kind is not Resource.VOLUME or len(bench.traffic.reads) == len(bench.traffic.services):
        return True
    volumes = ((pod, each) for pod in bench.list_pods(gauge.workload) for each in storage.used_volumes(pod))
    return not any(each["name"] == gauge.name and storage.pod_pvc_name(pod, each) for pod, each in volumes)


def _list_unread(bench: Bench) -> Iterator[str]:
    read = {each.gauge.workload for each in bench.usage.list_series() if each.gauge.kind is Resource.MEMORY}
    for workload in bench.topology.clients:
        if workload not in read and workload in bench.usage.asked:
            yield (
                f"leaks in {workload}: its node did not report what it uses, "
                "which takes cgroups, a kubelet of this release, and no sandboxing RuntimeClass"
            )
    for (workload, name), reason in bench.usage.unread.items():
        if workload in bench.topology.clients:
            yield f"whether the volume {name} of {workload} fills up: {reason}"


def _list_requests(bench: Bench, workload: str) -> set[str]:
    """Return the requests that reach a workload, directly or through others."""
    way = {workload, *trace_users(bench.topology.dependencies, [workload])}
    return {name for name, serving in bench.topology.serving.items() if way.intersection(serving)}


def _choose_rate(bench: Bench, suspects: Sequence[Suspect]) -> float:
    by_key = {each.key: each for each in suspects}
    recent = ((by_key.get(each.gauge.key), each) for each in bench.usage.list_series(bench.now() - SILENT_S))
    rates = (bench.settings.rate * choose_speedup(suspect, series) for suspect, series in recent if suspect)
    return max(1.0, min([MAX_RATE, *rates]))


async def _examine(bench: Bench, suspects: Sequence[Suspect], *, needs_requests: bool) -> None:
    """Watch suspects, and add the readings to the usage log's findings."""
    bench.say(f"Watching whether {format_list(_name(suspects))} will level off")
    log, begun_s, more = bench.usage, bench.now(), list[Request]()
    reaching = {name for each in suspects for name in _list_requests(bench, each.workload)}
    names = reaching.intersection(bench.traffic.reads) if needs_requests else set()
    rate = _choose_rate(bench, suspects)
    senders = [functools.partial(bench.traffic.start_reads, names, rate, IN_FLIGHT, more.append)] if names else []
    with contextlib.ExitStack() as stack:
        log.is_watching = True
        stack.callback(setattr, log, "is_watching", False)
        async with bench.inject(*senders):
            watches = await _await_trends(
                bench, suspects, functools.partial(_build_watches, bench, bench.now(), names, more), more
            )
    log.found = replace(log.found, watches=[*log.found.watches, *watches])
    if names:
        if list_failed(bench.traffic.list_since(begun_s)) or bench.application.list_problems():
            await bench.recover(bench.now())
        log.found = replace(log.found, loaded=[*log.found.loaded, (begun_s, bench.now())])


async def _await_trends(
    bench: Bench, suspects: Sequence[Suspect], build: Callable[[Suspect], list[Watch]], more: Sequence[Request]
) -> list[Watch]:
    """Return each suspect's watches as they were when its trend became clear, or when they had to end."""
    watches, waiting, begun_s = dict[Suspect, list[Watch]](), list(suspects), bench.now()
    while waiting and bench.now() < begun_s + LONG_S + SILENT_S and len(list_failed(more)) < MAX_FAILED:
        await bench.sleep(POLL_S, "to see what levels off")
        for suspect in list(waiting):
            watches[suspect] = own = build(suspect)
            trends = {find_trend(each) for each in own if each.readings[-1].at_s > bench.now() - SILENT_S}
            if Trend.LEAKS in trends or (Trend.OPEN not in trends and (own or bench.now() > begun_s + SILENT_S)):
                waiting.remove(suspect)
        if any(each.is_full for own in watches.values() for each in own) and more:
            break
    return [each for own in watches.values() for each in own]


def _build_watches(
    bench: Bench, begun_s: float, repeated: set[str], more: Sequence[Request], suspect: Suspect
) -> list[Watch]:
    names, pods = _list_requests(bench, suspect.workload), set(map(meta.name, bench.list_pods(suspect.workload)))
    ends_s = sorted(each.ended_s for each in (*bench.traffic.list_since(begun_s), *more) if each.name in names)
    return [
        Watch(
            gauge,
            [each._replace(requests=bisect_left(ends_s, each.at_s) / len(pods)) for each in readings],
            bench.usage.find_first(gauge).used,
            suspect.pace,
            has_more_requests=bool(names & repeated),
        )
        for gauge, readings in bench.usage.list_series(begun_s)
        if gauge.pod in pods and gauge.key == suspect.key
    ]
