"""Tracks things with a duration: test steps, faults, process lifetimes and gaps in the recording.

A span has an `id`, a start `t`, an end `until` (None while it is open), a `text` and a `tone`. When a span ends it is
sent to the web UI again and replaces the one with the same id.
"""

import re
from typing import Any, Final

import msgspec

from argosy._diagnosis.recording.file_format import RecordingLine
from argosy._diagnosis.why.step_references import StepReference
from argosy._kube.objects.types import JsonObject

SPAN_GROUPS: Final = ("steps", "faults", "processes", "gaps")
_FAILURE_FIELDS: Final = ("message", "place", "details")
_OWN_CLASS: Final = re.compile(r"^argosy\.[\w.]+: ")
"""Matches the class name of an Argosy exception, which means nothing to the user."""

Span = JsonObject


class SpanTracker:
    """Builds the time spans on the web UI's timeline (test steps, faults, process lifetimes and gaps) from recording
    lines.
    """

    def __init__(self) -> None:
        self.by_group: dict[str, list[Span]] = {group: [] for group in SPAN_GROUPS}
        self._updated: dict[str, dict[int, Span]] = {group: {} for group in SPAN_GROUPS}
        self._latest: dict[tuple[str, object], Span] = {}
        """The latest span for each group and id or name in the recording."""
        self._failures: dict[int, RecordingLine] = {}
        self._references: dict[int, list[StepReference]] = {}
        """The objects that each step is about, by the ID of its span."""

    def take_updates(self) -> dict[str, list[Span]]:
        """Return the spans that began or ended since the last call, by group such as `steps` or `faults`."""
        updated, self._updated = self._updated, {group: {} for group in SPAN_GROUPS}
        return {group: list(spans.values()) for group, spans in updated.items()}

    def record_step(self, t: float, line: RecordingLine) -> None:
        """Begin or end a test step's span on the timeline from a recording's `step` line, and remember a failure."""
        if line["state"] == "begun" or ("steps", line["id"]) not in self._latest:
            parent = self._latest.get(("steps", line.get("parent")))
            place = {"parent": parent["id"], "depth": parent["depth"] + 1} if parent else {"depth": 0}
            self._begin("steps", line["id"], t, text=line.get("name", ""), tone="busy", **place)
            references = msgspec.convert(line.get("references", []), list[StepReference])
            self._references[self._latest["steps", line["id"]]["id"]] = references
        if line["state"] != "begun":
            self._end("steps", line["id"], t, tone="bad" if line["state"] == "failed" else "ok")
        if line["state"] == "failed":
            self._failures[self._latest["steps", line["id"]]["id"]] = line

    def record_fault(self, t: float, line: RecordingLine) -> None:
        """Begin or end an injected fault's span on the timeline from a recording's `fault` line."""
        if line["state"] != "healed":
            self._begin("faults", line.get("id"), t, text=line.get("text", ""), tone="fault", targets=line["targets"])
        if line["state"] != "begun":
            self._end("faults", line.get("id"), t)

    def record_process(self, t: float, line: RecordingLine) -> Span | None:
        """Add a process's start or exit to the timeline. For a restart, return the span of its previous lifetime,
        otherwise None.
        """
        name = line["name"]
        before = self._latest.get(("processes", name))
        if line["state"] == "running":
            self._end("processes", name, t)
        if line["state"] == "running" or before is None:
            self._begin("processes", name, t, name=name, node=line.get("node", False), text="exited")
        if line["state"] == "running":
            return before
        self._end("processes", name, t, text=f"exited: {line['exit']}" if line.get("exit") else "exited")
        if line.get("removed"):
            span = self._latest["processes", name]
            span["removed"] = t
            self._updated["processes"][span["id"]] = span
        return None

    def record_gap(self, since: float, t: float, line: RecordingLine) -> None:
        """Add a span to the timeline for the time from `since` to `t`, in which recorded data is missing."""
        self._begin("gaps", None, since, text=line.get("text", ""), tone="idle", what=line.get("what"))
        self._end("gaps", None, t)

    def record_outage(self, t: float, reason: str) -> None:
        """Keep a gap open for as long as there is a `reason` why a live cluster's API does not work."""
        span = self._latest.get(("gaps", "outage"))
        if reason != (span["text"] if span and span["until"] is None else ""):
            self._end("gaps", "outage", t)
            if reason:
                self._begin("gaps", "outage", t, text=reason, tone="bad", what="objects")

    def first_failure(self) -> JsonObject | None:
        """Return the error details of the first test that failed in the recording, or None.

        Failed steps within a passing test are ignored, because they were expected to fail.
        """
        if not (path := self._find_failed_steps()):
            return None
        lines = [self._failures[step["id"]] for step in path]
        failure_fields: JsonObject = {
            name: next(filter(None, (line.get(name) for line in lines)), "") for name in _FAILURE_FIELDS
        }
        failure_fields["message"] = _OWN_CLASS.sub("", failure_fields["message"])
        if isinstance(cause := lines[0].get("cause"), dict):
            failure_fields["cause"] = cause
        if lines[0].get("programming_error"):
            failure_fields["programming_error"] = True
        return {"t": path[-1]["until"], "since": path[0]["t"], **failure_fields}

    def list_references(self, since: float) -> list[StepReference]:
        """Return the references of all steps since a time."""
        return [
            each for step in self.by_group["steps"] if step["t"] >= since for each in self._references[step["id"]]
        ]

    def list_awaited(self) -> list[StepReference]:
        """Return the references of the step that ended the first failed test, if a step did."""
        return [each for step in self._find_failed_steps() for each in self._references[step["id"]]]

    def _find_failed_steps(self) -> list[Span]:
        """Return the first failed test, its last step if that has failed, and so on."""
        path = [step for step in self.by_group["steps"] if step["depth"] == 0 and step["tone"] == "bad"][:1]
        while path and (last := self._last_within(path[-1])) and last["tone"] == "bad":
            path.append(last)
        return path

    def _last_within(self, parent: Span) -> Span | None:
        return next((step for step in reversed(self.by_group["steps"]) if step.get("parent") == parent["id"]), None)

    def _begin(self, group: str, key: object, t: float, /, **fields: Any) -> None:
        span: Span = {"id": len(self.by_group[group]), "t": t, "until": None, **fields}
        self.by_group[group].append(span)
        self._latest[group, key] = self._updated[group][span["id"]] = span

    def _end(self, group: str, key: object, t: float, **fields: Any) -> None:
        span = self._latest.get((group, key))
        if span is not None and span["until"] is None:
            span.update(fields, until=t)
            self._updated[group][span["id"]] = span
