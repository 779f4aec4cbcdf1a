"""Converts a recording to the timeline data that the web UI loads, in parts: one for a file, or a series for a live
cluster.
Times are seconds since the recording's start. The browser's side is argosy/ui/web/src/model/story.js.
"""

from __future__ import annotations

import bisect
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from http import HTTPStatus
from operator import attrgetter, itemgetter
from typing import Any, Final

import msgspec

from argosy.kinds import columns
from argosy.objects.types import JsonObject
from argosy.recording.file import Line
from argosy.recording.history import History
from argosy.ui.story import causes, edits, packs, waits
from argosy.ui.story.looks import Look, look_of
from argosy.ui.story.spans import Spans
from argosy.ui.story.suspects import Past
from argosy.ui.story.tracks import Change, Track, Tracks, is_built_in, writer_of

TICK_S: Final = 1e-6
LIVE_WINDOW_S: Final = 60.0
"""How much of a live cluster's recent history is searched for problems."""
_LISTS: Final = (
    "objects",
    "looks",
    "texts",
    "packs",
    "changes",
    "events",
    "logs",
    "refusals",
    "restarts",
    "usage",
    "waits",
)
_COLOUR: Final = re.compile(r"\x1b\[[0-9;]*m")

Part = JsonObject


class Story:
    def __init__(self, *, is_live: bool = False) -> None:
        self._about: JsonObject = {"live": is_live, "most_pods": 0}
        self._t = 0.0
        self._tracks = Tracks()
        self._spans = Spans()
        self._history = History()
        self._part: dict[str, list[Any]] = defaultdict(list)
        self._numbers: dict[str, dict[str | bytes, int]] = {"looks": {}, "texts": {}}
        self._packs = 0
        self._looks: dict[Track, Look] = {}
        self._pods_on: Counter[int] = Counter()
        self._changes: list[Change] = []
        self._kept: dict[str, list[JsonObject]] = {"logs": [], "refusals": []}
        self._samples: list[tuple[float, list[waits.Wait]]] = []
        self._last_waits: JsonObject = {}

    def tell(self, lines: Iterable[Line], until_s: float = 0.0) -> Part:
        """Convert new recording lines to the next part of the timeline, which extends at least to `until_s`. `lines`
        must come from `history.resolved`.
        """
        timed = [(self._time(line), line) for line in lines]
        known, changes = len(self._tracks.all), len(self._changes)
        for _, line in timed:
            if "object" in line and not _is_event(line):
                self._tracks.introduce(line["key"], line["object"])
        times = sorted({t for t, line in timed if _may_matter(line)})
        # Later parts cover only a fraction of a second each.
        moments = set(times[-1:]) if known else waits.moments(times, len(self._tracks.all))
        moments |= {t for t, line in timed if line["type"] == "step" and line["state"] == "failed"}
        for at, (t, line) in enumerate(timed, start=1):
            self._take(t, line)
            if t in moments and (at == len(timed) or timed[at][0] > t):
                self._look_at_waits(t)
        self._t = max(self._t, round(until_s - self._about["began"], 3))
        self._part["objects"] = [track.as_json() for track in self._tracks.all[known:]]
        self._add_rows(self._changes[changes:])
        lists, self._part = self._part, defaultdict(list)
        for name, kept in self._kept.items():
            kept += lists[name]
        failure = self._spans.failure()
        return {
            **{name: lists[name] for name in _LISTS},
            "about": self._about,
            "end": self._t,
            "spans": self._spans.take_news(),
            "failure": failure,
            "findings": self._findings(failure),
        }

    def _time(self, line: Line) -> float:
        """Return a line's time in the story. Each change gets a distinct time, so that the UI can show it."""
        if line["type"] == "recording":
            self._about |= {"began": line["t"], "title": line.get("title") or line.get("cluster", "")}
        least = self._t + TICK_S if line["type"] == "change" else self._t
        self._t = round(max(line["t"] - self._about["began"], least), 6)
        return self._t

    def _take(self, t: float, line: Line) -> None:
        # Drop the patch, so that snapshots do not apply it a second time.
        self._history.add({name: value for name, value in line.items() if name != "patch"})
        match line["type"]:
            case "object" | "change" if _is_event(line):
                self._take_event(t, line)
            case "object" | "change":
                if change := self._tracks.change(t, line):
                    self._changes.append(change)
            case "log":
                self._take_log(t, line)
            case "refusal":
                self._take_refusal(t, line)
            case "step":
                self._spans.step(t, line)
            case "fault":
                self._spans.fault(t, line)
            case "process":
                if before := self._spans.process(t, line):
                    self._part["restarts"].append({"t": t, "text": f"{line['name']} restarted ({before['text']})"})
            case "gap":
                self._spans.gap(max(0.0, line["since"] - self._about["began"]), t, line)
            case "usage":
                self._part["usage"].append({"t": t, "nodes": line["nodes"]})

    def _take_event(self, t: float, line: Line) -> None:
        event = line.get("object")
        # Events that predate the recording belong to earlier tests, but are relevant for a live cluster.
        if event is None or (line["type"] == "object" and t == 0 and not self._about["live"]):
            return
        about = self._tracks.referred_to(event.get("involvedObject") or {})
        entry = {
            "t": t,
            "object": about and about.id,
            "warning": event.get("type") == "Warning",
            "reason": event.get("reason", ""),
            "text": event.get("message", ""),
            "source": columns.text_at(event, "source", "component") or event.get("reportingComponent", ""),
            "count": (event.get("series") or event).get("count") or 1,
        }
        self._part["events"].append(entry)

    def _take_log(self, t: float, line: Line) -> None:
        pod = self._tracks.by_key.get(f"pods/{line.get('pod')}")
        source = line.get("container") or line.get("source", "")
        text = _COLOUR.sub("", line["text"])
        self._part["logs"].append({"t": t, "object": pod and pod.id, "source": source, "text": text})

    def _take_refusal(self, t: float, line: Line) -> None:
        key, user, code = line.get("key", ""), line.get("user", ""), line.get("code")
        is_usual = code in (HTTPStatus.NOT_FOUND, HTTPStatus.CONFLICT)
        if is_usual and is_built_in(user):
            return
        track = self._tracks.by_key.get(key)
        resource = "/".join(filter(None, (key.partition("/")[0], line.get("subresource"))))
        entry = {
            "t": t,
            "object": track and track.id,
            "key": key,
            "what": f"{line.get('verb', 'write')} {resource}",
            "writer": writer_of(line),
            "user": user,
            "code": code,
            "usual": is_usual,
            "message": line.get("message", ""),
        }
        self._part["refusals"].append(entry)

    def _look_at_waits(self, t: float) -> None:
        found = waits.waiting(self._history.snapshot(self._about["began"] + t + TICK_S), self._tracks)
        items = [wait.as_json() for wait in found[: waits.MAX_ITEMS]]
        sample = {"items": items, "more": len(found) - len(items)}
        if sample != self._last_waits:
            self._last_waits = sample
            self._samples.append((t, found[: waits.MAX_ITEMS]))
            self._part["waits"].append({"t": t, **sample})

    def _add_rows(self, changes: Sequence[Change]) -> None:
        self._part["packs"], places = packs.pack(changes)
        for change in changes:
            track = change.track
            look = {} if change.op == "deleted" else look_of(track, change.body, self._tracks)
            before, self._looks[track] = self._looks.get(track, {}), look
            self._compare(change, before, look)
            is_new_state = change.op == "changed" and track.kind in ("Pod", "Node") and before["word"] != look["word"]
            told = f"{before['word']} → {look['word']}" if is_new_state else edits.summary(change.edits)
            texts = [self._number("texts", text, text) for text in (change.writer, change.user, told)]
            shown = self._number("looks", msgspec.json.encode(look), look) if look else -1
            row = [change.t, track.id, change.op, change.revision, *texts, shown, self._packs + places[track.id]]
            self._part["changes"].append(row)
        self._packs += len(self._part["packs"])
        self._part["restarts"].sort(key=itemgetter("t"))

    def _compare(self, change: Change, before: Look, look: Look) -> None:
        if before and look.get("restarts", 0) > before.get("restarts", 0):
            text = f"container restart {look['restarts']}"
            self._part["restarts"].append({"t": change.t, "object": change.track.id, "text": text})
        if "node" in before:
            self._pods_on[before["node"]] -= 1
        if "node" in look:
            self._pods_on[look["node"]] += 1
            self._about["most_pods"] = max(self._about["most_pods"], self._pods_on[look["node"]])

    def _number(self, table: str, key: str | bytes, value: object) -> int:
        """Return a value's index in a table, adding it if new. Looks and texts repeat, so each is sent once."""
        numbers = self._numbers[table]
        if key not in numbers:
            numbers[key] = len(numbers)
            self._part[table].append(value)
        return numbers[key]

    def _findings(self, failure: JsonObject | None) -> list[JsonObject]:
        if failure is None:
            since = self._t - LIVE_WINDOW_S if self._about["live"] else 0.0
            found = causes.without_failure(self._past(since, self._t))
        else:
            before = {wait.track for wait in self._waits_at(failure["since"])}
            found = causes.of_failure(self._past(0.0, failure["t"]), self._waits_at(failure["t"]), before)
        return [suspect.as_json() for suspect in found]

    def _waits_at(self, t: float) -> list[waits.Wait]:
        at = bisect.bisect(self._samples, t, key=itemgetter(0))
        return self._samples[at - 1][1] if at else []

    def _past(self, since: float, t: float) -> Past:
        def between(entries: list[Any], time: Any = itemgetter("t")) -> list[Any]:
            return entries[bisect.bisect_left(entries, since, key=time) : bisect.bisect(entries, t, key=time)]

        changes = [change for change in between(self._changes, attrgetter("t")) if not change.track.is_routine]
        faults = [fault for fault in self._spans.all["faults"] if fault["t"] <= t]
        return Past(t, self._tracks, changes, between(self._kept["refusals"]), between(self._kept["logs"]), faults)


def _is_event(line: Line) -> bool:
    return str(line["key"]).startswith("events/")


def _may_matter(line: Line) -> bool:
    """Return whether a line can change which objects are waiting."""
    return line["type"] in ("object", "change") and not line["key"].startswith("leases.")
