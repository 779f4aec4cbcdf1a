"""Converts a recording to the timeline data that the web UI loads, in parts: one for a file, or a series for a live
cluster.
Times are seconds since the recording's start. The browser's side is argosy/_diagnosis/ui/web/src/model/story.js.
"""

import bisect
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from operator import attrgetter, itemgetter
from typing import Any, Final

import msgspec

from argosy._diagnosis.recording.exits import describe_exit_code
from argosy._diagnosis.recording.file_format import RecordingLine
from argosy._diagnosis.recording.history import History
from argosy._diagnosis.recording.system_users import is_system_user
from argosy._diagnosis.traffic.samples import decode_samples
from argosy._diagnosis.ui.story import ages, causes, edits, lost_requests, packs, unhealthy
from argosy._diagnosis.ui.story.display_status import DisplayStatus, compute_display_status
from argosy._diagnosis.ui.story.requests import build_request_entry
from argosy._diagnosis.ui.story.spans import SpanTracker
from argosy._diagnosis.ui.story.suspects import Evidence, HistoryWindow, LikelyCause
from argosy._diagnosis.ui.story.tracks import ObjectChange, ObjectTracker, TrackedObject
from argosy._diagnosis.why.snapshot import Snapshot, last_event_timestamp, to_unix_seconds
from argosy._diagnosis.why.step_references import StepReference, find_referenced
from argosy._kube.kinds import columns
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MIN_TIME_STEP_S: Final = 1e-6
LIVE_WINDOW_S: Final = 60.0
"""How much of a live cluster's recent history is searched for problems."""
LIVE_SAMPLE_PERIOD_S: Final = 5.0
"""How often a live cluster is diagnosed while nothing changes, because some problems show only as time passes."""
SETTLE_S: Final = 10.0
"""How long after a test's failure the problem of an object that was still starting may show. pytest sees it too."""
_LISTS: Final = (
    "objects",
    "looks",
    "texts",
    "packs",
    "changes",
    "events",
    "logs",
    "refusals",
    "warnings",
    "restarts",
    "usage",
    "probed",
    "losses",
    "waits",
)
_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m")

TimelinePart = JsonObject


class TimelineBuilder:
    """Converts the lines of a recording, batch by batch, into the timeline data that the web UI draws."""

    def __init__(self, *, is_live: bool = False) -> None:
        self._metadata: JsonObject = {"live": is_live, "truncated": not is_live, "most_pods": 0}
        self._t = 0.0
        self._tracks = ObjectTracker()
        self._spans = SpanTracker()
        self._history = History()
        self._part: dict[str, list[Any]] = defaultdict(list)
        self._numbers: dict[str, dict[str | bytes, int]] = {"looks": {}, "texts": {}}
        self._packs = 0
        self._display_statuses: dict[TrackedObject, DisplayStatus] = {}
        self._computed_statuses: dict[tuple[int, int], DisplayStatus] = {}
        """What `_find_failures` computed for `_add_rows`, by track ID and `id` of an object in the current part."""
        self._pods_on: Counter[int] = Counter()
        self._changes: list[ObjectChange] = []
        self._retained: dict[str, list[JsonObject]] = {"logs": [], "refusals": [], "warnings": [], "exits": []}
        self._samples: list[tuple[float, list[unhealthy.UnhealthyObject]]] = []
        self._last_waits: JsonObject = {}
        self._sampled_t = 0.0

    def build_part(self, lines: Iterable[RecordingLine], until_s: float = 0.0, outage: str = "") -> TimelinePart:
        """Convert new recording lines to the next part of the timeline, which extends at least to `until_s`. `lines`
        must come from `history.resolve_patches`. `outage` says why a live cluster's API does not work now.
        """
        timed = [(self._time(line), line) for line in lines]
        known, changes = len(self._tracks.all), len(self._changes)
        for _, line in timed:
            if "object" in line and not _is_event(line):
                self._tracks.register(line["key"], line["object"])
        times = sorted({t for t, line in timed if _may_matter(line) or line["type"] == "facts"})
        # Later parts cover only a fraction of a second each.
        moments = set(times[-1:]) if known else unhealthy.choose_sample_times(times, len(self._tracks.all))
        if not known and len(moments) < len(times):
            moments |= unhealthy.choose_failure_times(self._find_failures(timed), len(self._tracks.all))
        moments |= {t for t, line in timed if line["type"] == "step" and line["state"] == "failed"}
        for at, (t, line) in enumerate(timed, start=1):
            self._take(t, line)
            if t in moments and (at == len(timed) or timed[at][0] > t):
                self._sample_unhealthy(t)
        self._t = max(self._t, round(until_s - self._metadata["began"], 3))
        self._spans.record_outage(self._t, outage)
        # The problem of a ready pod ends with time alone.
        may_pass = self._metadata["live"] or any(wait.looks_ready for wait in self._waits_at(self._t))
        if may_pass and self._t - self._sampled_t >= LIVE_SAMPLE_PERIOD_S:
            self._sample_unhealthy(self._t)
        self._part["objects"] = [track.as_json() for track in self._tracks.all[known:]]
        self._add_rows(self._changes[changes:])
        lists, self._part = self._part, defaultdict(list)
        for name, kept in self._retained.items():
            kept += lists[name]
        failure = self._spans.first_failure()
        return {
            **{name: lists[name] for name in _LISTS},
            "about": self._metadata,
            "end": self._t,
            "spans": self._spans.take_updates(),
            "failure": failure,
            "findings": self._findings(failure),
        }

    def _find_failures(self, timed: Iterable[tuple[float, RecordingLine]]) -> Iterator[tuple[float, str]]:
        """Yield the time and kind of each change that makes an object fail or recover."""
        failed: set[TrackedObject] = set()
        for t, line in timed:
            if _may_matter(line) and (track := self._tracks.by_key.get(line["key"])):
                has_failed = False
                if (obj := line.get("object")) is not None:
                    display_status = compute_display_status(track, obj, self._tracks)
                    self._computed_statuses[track.id, id(obj)] = display_status
                    has_failed = display_status["tone"] == "bad"
                if has_failed != (track in failed):
                    failed ^= {track}
                    yield t, track.kind

    def _time(self, line: RecordingLine) -> float:
        """Return a line's time in seconds since the recording began.

        Each object change gets a slightly later time than the line before it, so that the UI can show every change
        separately.
        """
        if line["type"] == "recording":
            self._metadata |= {"began": line["t"], "title": line.get("title") or line.get("cluster", "")}
        least = self._t + MIN_TIME_STEP_S if line["type"] == "change" else self._t
        self._t = round(max(line["t"] - self._metadata["began"], least), 6)
        return self._t

    def _take(self, t: float, line: RecordingLine) -> None:
        # Drop the patch, so that snapshots do not apply it a second time.
        self._history.add({name: value for name, value in line.items() if name != "patch"})
        match line["type"]:
            case "object" | "change" if _is_event(line):
                self._take_event(t, line)
            case "object" | "change":
                if change := self._tracks.apply_change(t, line):
                    self._changes.append(change)
            case "log":
                self._take_log(t, line)
            case "refusal":
                self._take_refusal(t, line)
            case "warning":
                self._part["warnings"].append(build_request_entry(t, line, self._tracks))
            case "exit":
                self._part["exits"].append({**line, "t": t})
                self._part["restarts"].append(
                    {"t": t, "text": f"{line['source']} {describe_exit_code(line['code'])}"}
                )
            case "step":
                self._spans.record_step(t, line)
            case "fault":
                self._spans.record_fault(t, line)
            case "process":
                if before := self._spans.record_process(t, line):
                    self._part["restarts"].append({"t": t, "text": f"{line['name']} restarted ({before['text']})"})
            case "gap":
                self._spans.record_gap(max(0.0, line["since"] - self._metadata["began"]), t, line)
            case "usage":
                self._part["usage"].append({"t": t, "nodes": line["nodes"]})
            case "requests":
                self._take_requests(t, line)
            case "end":
                self._metadata["truncated"] = False

    def _take_event(self, t: float, line: RecordingLine) -> None:
        event = line.get("object")
        if event is None:
            return
        about = self._tracks.find_by_reference(event.get("involvedObject") or {})
        entry = {
            "t": t,
            "object": about and about.id,
            "warning": event.get("type") == "Warning",
            "reason": event.get("reason", ""),
            "text": event.get("message", ""),
            "source": columns.get_str(event, "source", "component") or event.get("reportingComponent", ""),
            "count": (event.get("series") or event).get("count") or 1,
        }
        # An Event that was found, at the start or after a gap, happened at its own time.
        if line["type"] == "object" and (happened_s := to_unix_seconds(last_event_timestamp(event))):
            entry["happened"] = min(t, round(happened_s - self._metadata["began"], 6))
        self._part["events"].append(entry)

    def _take_log(self, t: float, line: RecordingLine) -> None:
        pod = self._tracks.by_key.get(f"pods/{line.get('pod')}")
        source = line.get("container") or line.get("source", "")
        text = _COLOUR.sub("", line["text"])
        entry = {"t": t, "object": pod and pod.id, "source": source, "text": text}
        if (written := line.get("written", line["t"]) - self._metadata["began"]) < 0:
            entry["happened"] = round(written, 6)
        if line.get("cut"):
            entry["cut"] = True
        self._part["logs"].append(entry)

    def _take_requests(self, t: float, line: RecordingLine) -> None:
        """Count a traffic probe's requests, and list the lost ones at the times at which they were sent."""
        request, samples = line["request"], decode_samples(line["samples"])
        self._part["probed"].append({"t": t, "request": request, "total": len(samples)})
        for sample in samples:
            if sample.error:
                pod = self._tracks.by_key.get(f"pods/{sample.pod}")
                sent = round(sample.sent_s - self._metadata["began"], 6)
                self._part["losses"].append(
                    {"t": sent, "request": request, "error": sample.error, "object": pod and pod.id}
                )

    def _take_refusal(self, t: float, line: RecordingLine) -> None:
        entry = build_request_entry(t, line, self._tracks)
        if not (entry["usual"] and is_system_user(entry["user"])):
            self._part["refusals"].append(entry)

    def _snapshot_at(self, t: float) -> Snapshot:
        return self._history.snapshot_at(self._metadata["began"] + t + MIN_TIME_STEP_S, ages.MarkingSnapshot)

    def _sample_unhealthy(self, t: float) -> None:
        self._sampled_t = t
        found = unhealthy.find_unhealthy_objects(self._snapshot_at(t), self._tracks)
        items = [wait.as_json() for wait in found[: unhealthy.MAX_OBJECTS_PER_SAMPLE]]
        sample = {"items": items, "more": len(found) - len(items)}
        if sample != self._last_waits:
            self._last_waits = sample
            self._samples.append((t, found[: unhealthy.MAX_OBJECTS_PER_SAMPLE]))
            self._part["waits"].append({"t": t, **sample})

    def _add_rows(self, changes: Sequence[ObjectChange]) -> None:
        self._part["packs"], places = packs.compress_changes(changes)
        for change in changes:
            track = change.track
            display_status: DisplayStatus = {}
            if change.op != "deleted":
                computed = self._computed_statuses.get((track.id, id(change.body)))
                display_status = computed or compute_display_status(track, change.body, self._tracks)
            before, self._display_statuses[track] = self._display_statuses.get(track, {}), display_status
            self._compare(change, before, display_status)
            is_new_state = (
                change.op == "changed" and track.kind in ("Pod", "Node") and before["word"] != display_status["word"]
            )
            summary = (
                f"{before['word']} → {display_status['word']}"
                if is_new_state
                else edits.summarize_edits(change.edits)
            )
            texts = [self._intern("texts", text, text) for text in (change.writer, change.user, summary)]
            shown = (
                self._intern("looks", msgspec.json.encode(display_status), display_status) if display_status else -1
            )
            row = [change.t, track.id, change.op, change.revision, *texts, shown, self._packs + places[track.id]]
            self._part["changes"].append(row)
        self._computed_statuses.clear()
        self._packs += len(self._part["packs"])
        self._part["restarts"].sort(key=itemgetter("t"))

    def _compare(self, change: ObjectChange, before: DisplayStatus, display_status: DisplayStatus) -> None:
        if before and display_status.get("restarts", 0) > before.get("restarts", 0):
            text = f"container restart {display_status['restarts']}"
            self._part["restarts"].append({"t": change.t, "object": change.track.id, "text": text})
        if "node" in before:
            self._pods_on[before["node"]] -= 1
        if "node" in display_status:
            self._pods_on[display_status["node"]] += 1
            self._metadata["most_pods"] = max(self._metadata["most_pods"], self._pods_on[display_status["node"]])

    def _intern(self, table: str, key: str | bytes, value: object) -> int:
        """Return a value's index in a lookup table that is sent to the browser, adding the value if `key` is new.

        Display statuses and texts repeat often, so each is sent once and then referred to by index.
        """
        numbers = self._numbers[table]
        if key not in numbers:
            numbers[key] = len(numbers)
            self._part[table].append(value)
        return numbers[key]

    def _findings(self, failure: JsonObject | None) -> list[JsonObject]:
        if failure is None:
            since = self._t - LIVE_WINDOW_S if self._metadata["live"] else 0.0
            found = causes.find_anomalies(self._history_window(since, self._t))
        elif "programming_error" in failure:
            found = []
        else:
            window = self._history_window(0.0, failure["t"])
            found = causes.rank_failure_causes(self._describe_scene(window, failure["since"]))
            now_s = self._metadata["began"] + failure["t"]
            found = [
                replace(each, title=ages.fill_in(each.title, now_s), text=ages.fill_in(each.text, now_s))
                for each in found
            ]
            found = lost_requests.add_lost_requests(found, self._history, window, failure)
            if "cause" in failure:
                found.insert(0, self._read_cause(failure["cause"]))
        return [suspect.as_json() for suspect in found]

    def _describe_scene(self, window: HistoryWindow, begun_s: float) -> causes.Scene:
        snapshot = self._snapshot_at(window.t)

        def resolve(references: Iterable[StepReference]) -> set[TrackedObject]:
            objects = find_referenced(snapshot, references)
            found = (self._tracks.find_by_reference({"kind": obj["kind"], **meta.metadata(obj)}) for obj in objects)
            return set(filter(None, found))

        before = {wait.track for wait in self._waits_at(begun_s)}
        referenced, awaited = resolve(self._spans.list_references(begun_s)), resolve(self._spans.list_awaited())
        return causes.Scene(window, snapshot, begun_s, self._settle(window), before, referenced, awaited)

    def _settle(self, window: HistoryWindow) -> list[unhealthy.UnhealthyObject]:
        """Return the unhealthy objects at a test's failure, with what became of those that had only just begun."""
        found = {wait.track: wait for wait in self._waits_at(window.t)}
        existing = {change.track for change in window.changes}
        first = bisect.bisect(self._samples, window.t, key=itemgetter(0))
        for t, waits in self._samples[first : bisect.bisect(self._samples, window.t + SETTLE_S, key=itemgetter(0))]:
            for wait in waits:
                known = found.get(wait.track)
                if (known.is_in_progress if known else wait.track not in existing) and not wait.is_in_progress:
                    found[wait.track] = replace(wait, delay_s=t - window.t)
        return list(found.values())

    def _read_cause(self, cause: JsonObject) -> LikelyCause:
        """Return the cause that a failed test names itself, as `argosy explore` does."""
        track = self._tracks.by_key.get(str(cause.get("key")))
        subject = track.id if track else None
        evidence = []
        if isinstance(t := cause.get("t"), int | float):
            evidence.append(Evidence(t - self._metadata["began"], "The operator makes this request.", subject))
        return LikelyCause(str(cause.get("text", "")), "", subject, evidence)

    def _waits_at(self, t: float) -> list[unhealthy.UnhealthyObject]:
        at = bisect.bisect(self._samples, t, key=itemgetter(0))
        return self._samples[at - 1][1] if at else []

    def _history_window(self, since: float, t: float) -> HistoryWindow:
        def between(entries: list[Any], time: Any = itemgetter("t")) -> list[Any]:
            return entries[bisect.bisect_left(entries, since, key=time) : bisect.bisect(entries, t, key=time)]

        changes = [change for change in between(self._changes, attrgetter("t")) if not change.track.is_noisy]
        faults = [fault for fault in self._spans.by_group["faults"] if fault["t"] <= t]
        entries = {name: between(kept) for name, kept in self._retained.items()}
        # An exit is noticed with a delay, so it may be dated just after the failure that it caused.
        return HistoryWindow(t, self._tracks, changes, faults=faults, **entries | {"exits": self._retained["exits"]})


def _is_event(line: RecordingLine) -> bool:
    return str(line["key"]).startswith("events/")


def _may_matter(line: RecordingLine) -> bool:
    """Return whether a recording line could change which objects are unhealthy: it holds an object other than a
    Lease.
    """
    return line["type"] in ("object", "change") and not line["key"].startswith("leases.")
