"""Follows the application's logs during a change, and keeps the lines that no pod had logged before it."""

import asyncio
import contextlib
import re
from collections.abc import AsyncIterator
from dataclasses import replace
from typing import Final

from argosy._base.tasks import background
from argosy._diagnosis.traffic.timelines import name_workload
from argosy._diagnosis.why.explanation import sanitize_line
from argosy._faults.engine.application.groups import list_statuses
from argosy._faults.engine.bench import Bench
from argosy._faults.engine.evidence import Evidence, LogLine
from argosy._kube.objects import meta
from argosy._kube.objects.errors import ApiError
from argosy._kube.objects.times import parse_rfc3339
from argosy._kube.objects.types import JsonObject

EARLIER_LINES: Final = 2000
MAX_SHAPES: Final = 5000
MAX_CONTAINERS: Final = 60
MAX_LINES: Final = 10_000
"""The most that is read of one container, so that a talkative one cannot keep the check busy."""
MAX_KEPT: Final = 200
MAX_CHARS: Final = 240
POLL_S: Final = 0.5
_VARYING: Final = re.compile(r"[\w-]*\d[\w-]*")
"""Matches the words with a digit, such as times, addresses, IDs and the names of pods."""


class Shapes:
    """The first line of each shape that each workload has logged. This is pure."""

    def __init__(self) -> None:
        self._first: dict[tuple[str, str], LogLine] = {}

    def add(self, workload: str, at_s: float, text: str) -> None:
        """Count a line. The lines of different pods may come in any order."""
        key, line = (workload, _VARYING.sub("0", text[:MAX_CHARS])), LogLine(workload, at_s, text.strip()[:MAX_CHARS])
        if known := self._first.get(key):
            self._first[key] = replace(line if at_s < known.at_s else known, count=known.count + 1)
        elif line.text and len(self._first) < MAX_SHAPES:
            self._first[key] = line

    def list_since(self, since_s: float) -> list[LogLine]:
        """Return the most frequent lines that first came after a time, in their order."""
        new = sorted((each for each in self._first.values() if each.at_s >= since_s), key=lambda each: -each.count)
        return [
            replace(each, text=sanitize_line(each.text, MAX_CHARS))
            for each in sorted(new[:MAX_KEPT], key=lambda each: each.at_s)
        ]


@contextlib.asynccontextmanager
async def watch_logs(bench: Bench, evidence: Evidence) -> AsyncIterator[None]:
    """Follow the namespace's pods during a block, since old ones are gone by its end, and fill in `new_lines`."""
    shapes, tasks = Shapes(), dict[str, asyncio.Task[None]]()

    async def follow(pod: JsonObject, container: str) -> None:
        where = {"namespace": meta.namespace(pod), "container": container}
        lines = bench.application.owners.client.pods.logs(
            meta.name(pod),
            follow=True,
            timestamps=True,
            tail_lines=EARLIER_LINES,
            **where,  # type: ignore[arg-type]
        )
        count = 0
        with contextlib.suppress(ApiError):  # The lines only add to a cause.
            async with contextlib.aclosing(lines):  # type: ignore[type-var]
                async for line in lines:
                    stamp, _, text = line.partition(" ")
                    with contextlib.suppress(ValueError):  # A notice of lost lines has no time.
                        shapes.add(name_workload(pod), parse_rfc3339(stamp), text)
                    if (count := count + 1) > MAX_LINES:
                        return

    async def watch() -> None:
        while True:
            for pod in bench.application.all_pods():
                for status in list_statuses(pod, with_init=True):
                    has_room = sum(not each.done() for each in tasks.values()) < MAX_CONTAINERS
                    if (key := status.get("containerID")) and key not in tasks and has_room:
                        tasks[key] = background.spawn(follow(pod, status["name"]), "log")
            await asyncio.sleep(POLL_S)

    watching = background.spawn(watch(), "logs")
    try:
        yield
    finally:
        await background.cancel_and_wait(watching, *tasks.values())
        evidence.new_lines = shapes.list_since(evidence.fault_s)
