"""Saves a simulation as a recording: `python -m tests.sim 17 --recording FILE`.

Recording sets no timers and draws no random numbers, so it does not change the run.
"""

from __future__ import annotations

import asyncio
import itertools
from collections.abc import Awaitable, Mapping

from argosy.recording import file, follower, recording_dir
from argosy.recording.part import PartWriter
from tests.sim.virtual import EPOCH_S, VirtualClock

NO_LIMIT_BYTES = 1 << 40


class Recording:
    """The API servers write their parts into the folder `path`; all else is taken from the trace."""

    def __init__(self, path: str, seed: int) -> None:
        self._path = path
        self._title = f"seed {seed}"
        self._lines: list[file.RecordingLine] = []
        self._ids = itertools.count(1)
        self._running: set[str] = set()
        recording_dir.start_recording(path, recording_dir.RecordingSettings("simulation", EPOCH_S, NO_LIMIT_BYTES))

    def part(self, name: str) -> PartWriter:
        """With a clock of its own, which no fault skews."""
        return PartWriter(f"{self._path}/{name}", VirtualClock(asyncio.get_running_loop()), flush_s=0)

    def process(self, name: str, ended: str = "") -> None:
        if ended and name not in self._running:
            return
        (self._running.discard if ended else self._running.add)(name)
        state = {"state": "ended", "exit": ended} if ended else {"state": "running"}
        self._add("process", name=name, node=name.startswith("node-"), **state)

    async def fault(self, kind: str, breaking: Awaitable[None]) -> None:
        said = {"id": str(next(self._ids)), "kind": kind, "targets": [], "text": kind.replace("_", " ")}
        self._add("fault", state="begun", **said)
        await breaking
        self._add("fault", state="healed", **said)

    def add_trace_line(self, what: str, pairs: Mapping[str, object]) -> None:
        """A line of the trace."""
        text = what + "".join(f" {key}={value}" for key, value in pairs.items())
        self._add("log", source="simulator", text=text)
        if what.startswith("VIOLATION "):
            step = {"id": str(next(self._ids)), "name": "check"}
            self._add("step", state="begun", **step)
            self._add("step", state="failed", message=what.removeprefix("VIOLATION "), **step)

    def save(self, target: str, virtual_s: float) -> None:
        settings = recording_dir.RecordingSettings("simulation", EPOCH_S, NO_LIMIT_BYTES, ended_s=EPOCH_S + virtual_s)
        file.write_recording(
            target, follower.read_merged_recording(self._path, settings, title=self._title, extra_lines=self._lines)
        )

    def _add(self, type_: str, **fields: object) -> None:
        self._lines.append({"type": type_, "t": EPOCH_S + asyncio.get_running_loop().time(), **fields})
