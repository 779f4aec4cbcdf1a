"""Saves the recording of a failed run, with the scenario's steps, the fault and the programs' output."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from argosy.deploy.lifecycle import recording
from argosy.explore.core.findings import Failure
from argosy.explore.core.points import Point, describe_point
from argosy.explore.run.world import World
from argosy.host import RealClock
from argosy.objects.types import JsonObject
from argosy.recording import file, private_files
from argosy.ui import page


def save_recording(
    world: World, path: str, point: Point, failure: Failure, fired_s: float, step_times: Sequence[float]
) -> str:
    """Save a failed run's recording as `PATH.jsonl.gz` and `PATH.html`, and return the path of the HTML file.

    `fired_s` is when the fault fired and `step_times` when each step began, in Unix seconds. Raises UserError or
    OSError.
    """
    labels = [str(step) for step in world.trace.steps]
    fault = describe_point(point, labels + ["not reached"] * (max(point.step, point.until) + 1))
    extra = [*_describe_steps(labels, step_times), *_describe_fault(fault, failure, fired_s or step_times[-1])]
    for program in world.programs:
        extra += [{"type": "log", "t": t, "source": program.name, "text": text} for t, text in program.lines]
    lines = list(recording.read_recording(world.sandbox.layout, title=str(point), extra_lines=extra))
    os.makedirs(os.path.dirname(os.path.dirname(path)), exist_ok=True)
    private_files.make_private_directory(os.path.dirname(path))
    file.write_recording(f"{path}.jsonl.gz", lines)
    page.write_recording_html(lines, f"{path}.html")
    return f"{path}.html"


def _describe_steps(labels: Sequence[str], times: Sequence[float]) -> Iterator[JsonObject]:
    for index, (label, began_s, ended_s) in enumerate(
        zip(labels, times, [*times[1:], RealClock.now()], strict=False)
    ):
        step = {"type": "step", "id": index, "name": f"step {index}: {label}"}
        yield {**step, "t": began_s, "state": "begun"}
        yield {**step, "t": ended_s, "state": "passed"}


def _describe_fault(fault: str, failure: Failure, fired_s: float) -> Iterator[JsonObject]:
    """Yield the recording lines that show the injected fault.

    They include a failed step at the time of the fault, because the web UI opens at the first failed step.
    """
    yield {"type": "fault", "t": fired_s, "id": "explore", "state": "begun", "text": fault, "targets": []}
    yield {"type": "fault", "t": fired_s, "id": "explore", "state": "healed", "text": fault}
    details = "\n".join([*failure.list_differences(), *failure.output])
    message = f"When {fault}, {failure.summarize()}."
    step = {"type": "step", "t": fired_s, "id": "fault", "name": fault}
    yield {**step, "state": "begun"}
    yield {**step, "state": "failed", "message": message, "details": details}
