"""Chooses how many temporary clusters a check begins with, and when there is room for one more or one fewer."""

import asyncio
import functools
import math
import re
import statistics
from collections import deque
from collections.abc import Callable, Sequence
from enum import Enum, auto
from pathlib import Path
from typing import Final

from argosy._diagnosis.why.rules.phrases import pluralize
from argosy._faults.engine.application.observer import read_cpu_times
from argosy._faults.engine.bench import Bench

MAX_DEFAULT_JOBS: Final = 6
SCENARIOS_PER_JOB: Final = 3
"""A further cluster takes about as long to start as a scenario does to run."""
MAX_CPU_USE: Final = 0.5
"""The share of the CPUs that all clusters may use without faults. The rest is for starting pods."""
MEMORY_MARGIN: Final = 2.0
"""A rollout may double an application's pods."""
MIN_MEMORY_BYTES: Final = 512 << 20
MEASURING_S: Final = 2.0
SAMPLE_S: Final = 5.0
SAMPLES_TO_ADD: Final = 3
SAMPLES_TO_RETIRE: Final = 6
"""A rollout takes all CPUs for some seconds, and a cluster that was retired is costly to get back."""
MAX_USE_AFTER_ADDING: Final = 0.7
"""The share of the CPUs that the clusters may use on average, with their scenarios, once there is one more."""
MIN_USE_TO_RETIRE: Final = 0.95


class Move(Enum):
    """A change of the number of clusters."""

    ADD = auto()
    RETIRE = auto()


def read_free_bytes() -> int:
    """Return how much memory programs could still get, within the limit of a container. Raises OSError."""
    found = re.search(r"MemAvailable:\s*(\d+) kB", Path("/proc/meminfo").read_text(encoding="ascii"))
    free = [int(found[1]) << 10 if found else 0]
    for limit, used in (
        ("memory.max", "memory.current"),
        ("memory/memory.limit_in_bytes", "memory/memory.usage_in_bytes"),
    ):
        if Path("/sys/fs/cgroup", limit).exists():
            texts = [Path("/sys/fs/cgroup", name).read_text(encoding="ascii").strip() for name in (limit, used)]
            free += [int(texts[0]) - int(texts[1])] if texts[0].isdecimal() else []
    return min(free)


async def count_clusters(bench: Bench, wanted: int, scenarios: int, free_bytes: int, *, is_repeatable: bool) -> int:
    """Return the number of clusters, if need be by measuring the first. `free_bytes` was free before that started."""
    if wanted or not is_repeatable:
        jobs = max(1, min(wanted, scenarios))
    else:
        free_now, before = read_free_bytes(), read_cpu_times()
        choose = functools.partial(choose_jobs, scenarios, used_bytes=free_bytes - free_now, free_bytes=free_now)
        if (jobs := choose(0.0)) != choose(1.0):
            await bench.sleep(MEASURING_S)
            jobs = choose(read_cpu_times().measure_use(before))
    if jobs > 1:
        bench.say(f"Starting up to {pluralize(jobs - 1, 'further cluster')}, to run scenarios side by side")
    return jobs


def choose_jobs(scenarios: int, cpu_use: float, used_bytes: int, free_bytes: int) -> int:
    """Return how many there is room for. `cpu_use` is the share of the CPUs that the first one's requests use."""
    by_cpu = int(MAX_CPU_USE / max(cpu_use, 0.01))
    by_memory = 1 + int(free_bytes / (MEMORY_MARGIN * max(used_bytes, MIN_MEMORY_BYTES)))
    return max(1, min(MAX_DEFAULT_JOBS, math.ceil(scenarios / SCENARIOS_PER_JOB), by_cpu, by_memory))


async def await_move(count_now: Callable[[], int | None], used_bytes: int) -> Move:
    """Wait until this machine calls for another number of clusters, each of which takes `used_bytes`.

    `count_now` returns their number, or None while one starts or is removed, which says nothing about the rest.
    """
    uses, before = deque[float](maxlen=SAMPLES_TO_RETIRE), read_cpu_times()
    while True:
        await asyncio.sleep(SAMPLE_S)
        uses.append((now := read_cpu_times()).measure_use(before))
        before = now
        if (clusters := count_now()) is None:
            uses.clear()
        elif move := choose_move([*uses], clusters, used_bytes, read_free_bytes()):
            return move


def choose_move(uses: Sequence[float], clusters: int, used_bytes: int, free_bytes: int) -> Move | None:
    """Return what to do, given the latest samples of the share of the CPUs that was in use."""
    is_saturated = len(uses) >= SAMPLES_TO_RETIRE and statistics.fmean(uses) > MIN_USE_TO_RETIRE
    if is_saturated or free_bytes < MIN_MEMORY_BYTES:
        return Move.RETIRE if clusters > 1 else None
    if len(uses) < SAMPLES_TO_ADD or clusters >= MAX_DEFAULT_JOBS:
        return None
    # All use is taken for that of the clusters, which errs towards fewer.
    has_cpu = statistics.fmean(uses[-SAMPLES_TO_ADD:]) * (clusters + 1) / clusters <= MAX_USE_AFTER_ADDING
    return Move.ADD if has_cpu and free_bytes >= MEMORY_MARGIN * max(used_bytes, MIN_MEMORY_BYTES) else None
