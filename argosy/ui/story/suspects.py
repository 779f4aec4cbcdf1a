"""Finds problems that only a history shows: fighting writers, loops, rejected writes and ignored changes.
`argosy.why` examines one moment. Each rule here reads what happened before that moment, and yields likely causes, the
most likely first.
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final, NamedTuple, TypeVar

from argosy.objects import meta
from argosy.objects.types import JsonObject
from argosy.ui.story.edits import Edit, quoted, summary
from argosy.ui.story.tracks import Change, Track, Tracks, is_built_in

T = TypeVar("T")
Undoing = tuple[tuple[Change, Edit], tuple[Change, Edit]]
"""An edit, and the edit by another writer that reverted it."""

REPEATED: Final = 3
"""The number of occurrences that make a pattern."""
LOOP_WRITES: Final = 20
LOOP_PER_S: Final = 2.0
PATIENCE_S: Final = 1.0
"""How long a controller may take to react to a change."""
RECENT_S: Final = 30.0
MAX_EVIDENCE: Final = 4
_ERROR: Final = re.compile(r"(error|exception)\b|\b(panic|fatal|forbidden|failed)\b|^E\d{4} ", re.IGNORECASE)


class Clue(NamedTuple):
    t: float
    text: str
    object: int | None = None


@dataclass(frozen=True)
class Suspect:
    title: str
    text: str
    object: int | None
    evidence: Sequence[Clue] = ()
    tab: str = "history"
    """The tab of the web UI that shows the most about this cause."""

    def as_json(self) -> JsonObject:
        return {**vars(self), "evidence": [clue._asdict() for clue in self.evidence[-MAX_EVIDENCE:]]}


@dataclass(frozen=True)
class Past:
    """The recorded history that is searched for likely causes, up to time `t`. All but `changes` are in the UI's
    format.
    """

    t: float
    tracks: Tracks
    changes: Sequence[Change]
    refusals: Sequence[JsonObject]
    logs: Sequence[JsonObject]
    faults: Sequence[JsonObject]


def refusals(past: Past, least: int = 1) -> Iterator[Suspect]:
    """Yield rejected writes that never succeeded. Conflicts and NotFound are routine, so they need more repeats."""
    written = {(change.writer, change.track.key): change.t for change in past.changes}
    lasting = (each for each in past.refusals if each["t"] > written.get((each["writer"], each["key"]), -1.0))
    for same in _grouped(lasting, lambda each: (each["writer"], each["what"], each["code"])):
        last = same[-1]
        if len(same) >= (2 * REPEATED if last["usual"] else least) and not is_built_in(last["user"]):
            title = f"The API server rejects requests by {last['writer']} to {last['what']}"
            text = (
                f"The request was rejected {_times(len(same))} with status {last['code']} and never succeeded "
                "afterwards."
            )
            yield Suspect(title, text, last["object"], [Clue(last["t"], last["message"], last["object"])])


def fights(past: Past) -> Iterator[Suspect]:
    for undone in _undoings(past):
        if len(undone) >= REPEATED:
            (first, _), (second, edit) = undone[-1]
            title = f"{first.writer} and {second.writer} are fighting over {edit.field}"
            text = (
                f"They reverted each other's changes {_times(len(undone))} in {second.t - undone[0][0][0].t:.1f} s."
            )
            writes = {change.t: _clue(change, edit) for pair in undone[-REPEATED:] for change, edit in pair}
            yield Suspect(title, text, second.track.id, list(writes.values()))


def reverts(past: Past) -> Iterator[Suspect]:
    for undone in _undoings(past):
        (first, _), (second, edit) = undone[-1]
        if len(undone) < REPEATED and not is_built_in(first.user):
            title = f"{second.writer} reverted a change by {first.writer} to {edit.field}"
            text = f"The change was reverted after {second.t - first.t:.2f} s."
            yield Suspect(title, text, second.track.id, [_clue(*each) for each in undone[-1]])


def _undoings(past: Past) -> list[list[Undoing]]:
    """Return the reverted edits of each object's most contested field."""
    writes = ((change, edit) for change in past.changes for edit in change.edits if _is_asked_for(change, edit))
    found: dict[Track, list[Undoing]] = {}
    for same in _grouped(writes, lambda write: (write[0].track, write[1].path)):
        undone = [
            (one, other)
            for one, other in pairwise(same)
            if one[0].writer != other[0].writer and other[1].new == one[1].old
            if not (is_built_in(other[0].user) and other[1].path[0] == "metadata")
        ]
        if undone:
            found.setdefault(same[0][0].track, undone)
    return list(found.values())


def _is_asked_for(change: Change, edit: Edit) -> bool:
    """Return whether an edit counts towards a fight. The status of built-in kinds has several writers by design."""
    return not edit.is_bookkeeping and (change.track.is_custom or edit.path[0] != "status")


def churn(past: Past) -> Iterator[Suspect]:
    """Yield objects that are repeatedly deleted and recreated, or created without end, by name or generateName."""
    lives = (change for change in past.changes if change.op in ("created", "deleted"))
    for same in _grouped(lives, lambda change: (change.track.kind, change.track.namespace, _stem(change))):
        again = [(gone, made) for gone, made in pairwise(same) if (gone.op, made.op) == ("deleted", "created")]
        if len(again) >= REPEATED:
            gone, made = again[-1]
            title = f"{made.track.kind} {_stem(made)} is repeatedly deleted and recreated"
            text = f"{len(again)} times in {made.t - again[0][0].t:.1f} s."
            clues = [
                Clue(each.t, f"{each.op} by {each.writer or 'an unknown client'}", each.track.id) for each in same
            ]
            yield Suspect(title, text, gone.track.id, clues)
        elif len(same) >= LOOP_WRITES and not again and same[-1].op == "created" and not is_built_in(same[-1].user):
            last = same[-1]
            title = f"{last.writer} keeps creating {last.track.kind} {_stem(last)}"
            clues = [Clue(each.t, f"created {each.track.name}", each.track.id) for each in same]
            yield Suspect(title, f"It created {len(same)} in {last.t - same[0].t:.1f} s.", last.track.id, clues)


def _stem(change: Change) -> str:
    prefix = meta.metadata(change.body).get("generateName")
    is_ordinal = change.track.name.removeprefix(prefix or "").isdigit()
    return f"{prefix}*" if prefix and not is_ordinal else change.track.name


def hot_loops(past: Past) -> Iterator[Suspect]:
    updates = (change for change in past.changes if change.op == "changed" and not is_built_in(change.user))
    for same in _grouped(updates, lambda change: (change.track, change.writer)):
        last, lasted_s = same[-1], same[-1].t - same[0].t
        if len(same) >= LOOP_WRITES and len(same) >= LOOP_PER_S * lasted_s:
            fields = Counter(edit.field for change in same for edit in change.edits)
            del fields["metadata.resourceVersion"], fields["metadata.generation"]
            field = next((field for field, _ in fields.most_common(1)), "the object")
            title = f"{last.writer} rewrites {field} in a loop"
            text = f"{len(same)} writes in {lasted_s:.1f} s."
            yield Suspect(title, text, last.track.id, [Clue(each.t, summary(each.edits)) for each in same[-2:]])


def unfollowed(past: Past) -> Iterator[Suspect]:
    """Yield custom resource spec changes that owned objects did not follow, or that got no reaction at all."""
    asked = {change.track: change for change in past.changes if change.track.is_custom and _sets_spec(change)}
    families: dict[Track | None, list[Change]] = defaultdict(list)
    for each in past.changes:
        for head in (each.track, past.tracks.owner_of(each.body)):
            families[head].append(each)
    for track, change in reversed(asked.items()):
        if past.t - change.t < PATIENCE_S:
            continue
        latest = {each.track: each for each in families[track]}
        stale = (
            (edit, other, field)
            for edit in change.edits
            for other in latest.values()
            if edit.path[0] == "spec" and other.track is not track and other.op != "deleted"
            for field in _holders(other.body, edit)
        )
        if found := next(stale, None):
            edit, other, field = found
            title = f"{other.track.kind} {other.track.name} was not updated after {track.kind} {track.name} changed"
            text = f"Its {field} is still “{quoted(edit.old)}”, {past.t - change.t:.1f} s after the change."
            last = Clue(other.t, f"{other.writer} last wrote the {other.track.kind}", other.track.id)
            first = Clue(change.t, f"{change.writer} changed the {track.kind}: {edit}", track.id)
            yield Suspect(title, text, other.track.id, sorted([first, last]), "yaml")
        elif families[track][-1] is change:
            title = f"Nothing reacted when {track.kind} {track.name} was {change.op}"
            text = f"Neither it nor any object that it owns changed in the next {past.t - change.t:.1f} s."
            clue = Clue(change.t, f"{change.writer}: {summary(change.edits) or change.op}")
            yield Suspect(title, text, track.id, [clue])


def _sets_spec(change: Change) -> bool:
    return change.op == "created" or any(edit.path[0] == "spec" for edit in change.edits)


def _holders(value: Any, edit: Edit, field: str = "") -> Iterator[str]:
    """Yield the fields that hold the edit's old value. Numbers and booleans count only under the same field name."""
    if isinstance(value, dict):
        for key, item in value.items():
            if field or key not in ("metadata", "status", "kind", "apiVersion"):
                yield from _holders(item, edit, f"{field}.{key}" if field else key)
    elif isinstance(value, list):
        for at, item in enumerate(value):
            yield from _holders(item, edit, f"{field}[{at}]")
    elif value == edit.old and ((isinstance(value, str) and value) or field.endswith(f".{edit.path[-1]}")):
        yield field


def faults(past: Past) -> Iterator[Suspect]:
    for fault in reversed(past.faults):
        is_in_force = fault["until"] is None or fault["until"] >= past.t
        if is_in_force or past.t - fault["until"] <= RECENT_S:
            node = next(filter(None, (past.tracks.named("Node", "", name) for name in fault["targets"])), None)
            text = (
                ("The fault was still active.")
                if is_in_force
                else (f"The fault ended {past.t - fault['until']:.1f} s earlier.")
            )
            clue = Clue(fault["t"], "the fault was injected")
            yield Suspect(f"Injected fault: {fault['text']}", text, node.id if node else None, [clue])


def logged_errors(past: Past) -> Iterator[Suspect]:
    """Yield each source's most frequent error. The last wins a tie, because a traceback ends with its cause."""
    errors = (line for line in past.logs if _ERROR.search(line["text"]) and not line["text"].startswith(" "))
    for lines in _grouped(errors, lambda line: (line["object"], line["source"])):
        counts = Counter(re.sub(r"\d+", "", line["text"]) for line in lines)
        last = max(reversed(lines), key=lambda line: counts[re.sub(r"\d+", "", line["text"])])
        source = last["source"] if last["object"] is None else past.tracks.all[last["object"]].name
        title = f"{source} logged an error {_times(max(counts.values()))}"
        yield Suspect(title, "", last["object"], [Clue(last["t"], last["text"][:400])], "logs")


def _grouped(items: Iterable[T], key: Callable[[T], Hashable]) -> list[list[T]]:
    """Group the items by key, with the largest group first."""
    groups: dict[Hashable, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return sorted(groups.values(), key=len, reverse=True)


def _clue(change: Change, edit: Edit) -> Clue:
    return Clue(change.t, f"{change.writer}: {quoted(edit.old)} → {quoted(edit.new)}", change.track.id)


def _times(count: int) -> str:
    return {1: "once", 2: "twice"}.get(count, f"{count} times")
