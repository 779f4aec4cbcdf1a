"""Finds problems that only a history shows: fighting writers, loops, ignored changes and faults.
`argosy._diagnosis.why` examines one moment. Each rule here reads what happened before that moment, and yields likely
causes, the most likely first.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise
from typing import Any, Final, NamedTuple

from argosy._diagnosis.recording.system_users import is_system_user
from argosy._diagnosis.ui.story.edits import FieldEdit, format_value, summarize_edits
from argosy._diagnosis.ui.story.tracks import ObjectChange, ObjectTracker, TrackedObject
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

RevertedEdit = tuple[tuple[ObjectChange, FieldEdit], tuple[ObjectChange, FieldEdit]]
"""An edit, and the edit by another writer that reverted it."""

MIN_REPEATS: Final = 3
"""The number of occurrences that make a pattern."""
HOT_LOOP_MIN_WRITES: Final = 20
HOT_LOOP_MIN_WRITES_PER_S: Final = 2.0
REACTION_TIMEOUT_S: Final = 1.0
"""How long a controller may take to react to a change."""
RECENT_FAULT_S: Final = 30.0
MAX_EVIDENCE: Final = 4


class Evidence(NamedTuple):
    """One timed observation that supports a likely cause, optionally with the ID of the object that it concerns."""

    t: float
    text: str
    object: int | None = None


@dataclass(frozen=True)
class LikelyCause:
    """A possible explanation of a failure that the web UI shows, with the ID of the object involved and the
    evidence.
    """

    title: str
    text: str
    object: int | None
    evidence: Sequence[Evidence] = ()
    tab: str = "history"
    """The tab of the web UI that shows the most about this cause."""
    leftover: bool = False
    """Whether it belongs to an earlier test, and so is never presented as the likely cause."""
    symptom: bool = False
    """Whether it only says what was observed, and so is never presented as the likely cause either."""
    label: str = ""
    """The words with which `argosy why` introduces a symptom."""

    def as_json(self) -> JsonObject:
        """Return this likely cause in the web UI's JSON format, with at most the last `MAX_EVIDENCE` observations."""
        return {**vars(self), "evidence": [clue._asdict() for clue in self.evidence[-MAX_EVIDENCE:]]}


@dataclass(frozen=True)
class HistoryWindow:
    """The recorded history that is searched for likely causes, up to time `t`. All but `changes` are in the UI's
    format.
    """

    t: float
    tracks: ObjectTracker
    changes: Sequence[ObjectChange]
    refusals: Sequence[JsonObject]
    logs: Sequence[JsonObject]
    faults: Sequence[JsonObject]
    warnings: Sequence[JsonObject]
    exits: Sequence[JsonObject]


def find_fighting_writers(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield a likely cause for each object on which two writers repeatedly reverted each other's changes to a
    field.
    """
    for undone in _reverted_edits(window):
        if len(undone) >= MIN_REPEATS:
            (first, _), (second, edit) = undone[-1]
            title = f"{first.writer} and {second.writer} are fighting over {edit.field}"
            lasted_s = second.t - undone[0][0][0].t
            text = f"They reverted each other's changes {format_times(len(undone))} in {lasted_s:.1f} s."
            writes = {change.t: _clue(change, edit) for pair in undone[-MIN_REPEATS:] for change, edit in pair}
            yield LikelyCause(title, text, second.track.id, list(writes.values()))


def find_reverted_edits(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield a likely cause for each object on which a user's edit was reverted, but too rarely to count as a
    fight.
    """
    for undone in _reverted_edits(window):
        (first, _), (second, edit) = undone[-1]
        if len(undone) < MIN_REPEATS and not is_system_user(first.user):
            title = f"{second.writer} reverted a change by {first.writer} to {edit.field}"
            text = f"The change was reverted after {second.t - first.t:.2f} s."
            yield LikelyCause(title, text, second.track.id, [_clue(*each) for each in undone[-1]])


def _reverted_edits(window: HistoryWindow) -> list[list[RevertedEdit]]:
    """Find the edits that another writer undid by restoring the field's old value.

    Return one list of (edit, reverting edit) pairs per object. If several of an object's fields were reverted, only
    the most often edited one is included.
    """
    writes = ((change, edit) for change in window.changes for edit in change.edits if _is_intentional(change, edit))
    found: dict[TrackedObject, list[RevertedEdit]] = {}
    for same in group_by_size(writes, lambda write: (write[0].track, write[1].path)):
        undone = [
            (one, other)
            for one, other in pairwise(same)
            if one[0].writer != other[0].writer and other[1].new == one[1].old
            if not (is_system_user(other[0].user) and other[1].path[0] == "metadata")
        ]
        if undone:
            found.setdefault(same[0][0].track, undone)
    return list(found.values())


def _is_intentional(change: ObjectChange, edit: FieldEdit) -> bool:
    """Return whether an edit should count when looking for two writers that keep reverting each other's changes.

    Bookkeeping fields such as resourceVersion do not count. Neither does the status of a built-in kind, which has
    several writers by design.
    """
    return not edit.is_bookkeeping and (change.track.is_custom or edit.path[0] != "status")


def find_object_churn(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield objects that are repeatedly deleted and recreated, or created without end, by name or generateName."""
    lives = (change for change in window.changes if change.op in ("created", "deleted"))
    for same in group_by_size(
        lives, lambda change: (change.track.kind, change.track.namespace, _name_pattern(change))
    ):
        again = [(gone, made) for gone, made in pairwise(same) if (gone.op, made.op) == ("deleted", "created")]
        if len(again) >= MIN_REPEATS:
            gone, made = again[-1]
            title = f"{made.track.kind} {_name_pattern(made)} is repeatedly deleted and recreated"
            text = f"{len(again)} times in {made.t - again[0][0].t:.1f} s."
            clues = [
                Evidence(each.t, f"{each.op} by {each.writer or 'an unknown client'}", each.track.id) for each in same
            ]
            yield LikelyCause(title, text, gone.track.id, clues)
        elif (
            len(same) >= HOT_LOOP_MIN_WRITES
            and not again
            and same[-1].op == "created"
            and not is_system_user(same[-1].user)
        ):
            last = same[-1]
            title = f"{last.writer} keeps creating {last.track.kind} {_name_pattern(last)}"
            clues = [Evidence(each.t, f"created {each.track.name}", each.track.id) for each in same]
            yield LikelyCause(title, f"It created {len(same)} in {last.t - same[0].t:.1f} s.", last.track.id, clues)


def _name_pattern(change: ObjectChange) -> str:
    prefix = meta.metadata(change.body).get("generateName")
    is_ordinal = change.track.name.removeprefix(prefix or "").isdigit()
    return f"{prefix}*" if prefix and not is_ordinal else change.track.name


def find_hot_loops(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield a likely cause for each writer that updates the same object many times in quick succession."""
    updates = (change for change in window.changes if change.op == "changed" and not is_system_user(change.user))
    for same in group_by_size(updates, lambda change: (change.track, change.writer)):
        last, lasted_s = same[-1], same[-1].t - same[0].t
        if len(same) >= HOT_LOOP_MIN_WRITES and len(same) >= HOT_LOOP_MIN_WRITES_PER_S * lasted_s:
            fields = Counter(edit.field for change in same for edit in change.edits)
            del fields["metadata.resourceVersion"], fields["metadata.generation"]
            field = next((field for field, _ in fields.most_common(1)), "the object")
            title = f"{last.writer} rewrites {field} in a loop"
            text = f"{len(same)} writes in {lasted_s:.1f} s."
            yield LikelyCause(
                title, text, last.track.id, [Evidence(each.t, summarize_edits(each.edits)) for each in same[-2:]]
            )


def find_ignored_spec_changes(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield a likely cause of a test's failure for each custom resource whose spec change the operator seems to have
    ignored.

    That is the case if an object that the custom resource owns still has the old value, or if neither it nor its
    owned objects changed afterwards.
    """
    spec_changes = {
        change.track: change for change in window.changes if change.track.is_custom and _sets_spec(change)
    }
    families: dict[TrackedObject | None, list[ObjectChange]] = defaultdict(list)
    for each in window.changes:
        for head in (each.track, window.tracks.find_owner(each.body)):
            families[head].append(each)
    for track, change in reversed(spec_changes.items()):
        if window.t - change.t < REACTION_TIMEOUT_S:
            continue
        latest = {each.track: each for each in families[track]}
        stale = (
            (edit, other, field)
            for edit in change.edits
            for other in latest.values()
            if edit.path[0] == "spec" and other.track is not track and other.op != "deleted"
            for field in _fields_with_old_value(other.body, edit)
        )
        if found := next(stale, None):
            edit, other, field = found
            title = f"{other.track.kind} {other.track.name} was not updated after {track.kind} {track.name} changed"
            text = f"Its {field} is still “{format_value(edit.old)}”, {window.t - change.t:.1f} s after the change."
            last = Evidence(other.t, f"{other.writer} last wrote the {other.track.kind}", other.track.id)
            first = Evidence(change.t, f"{change.writer} changed the {track.kind}: {edit}", track.id)
            yield LikelyCause(title, text, other.track.id, sorted([first, last]), "yaml")
        elif families[track][-1] is change:
            title = f"Nothing reacted when {track.kind} {track.name} was {change.op}"
            text = f"Neither it nor any object that it owns changed in the next {window.t - change.t:.1f} s."
            clue = Evidence(change.t, f"{change.writer}: {summarize_edits(change.edits) or change.op}")
            yield LikelyCause(title, text, track.id, [clue])


def _sets_spec(change: ObjectChange) -> bool:
    return change.op == "created" or any(edit.path[0] == "spec" for edit in change.edits)


def _fields_with_old_value(value: Any, edit: FieldEdit, field: str = "") -> Iterator[str]:
    """Yield the paths of the fields in the JSON `value` that still hold the value which `edit` replaced.

    A number or boolean matches only in a field with the same name as the edited one, to avoid coincidences. `field`
    is the path of `value` itself, for recursion.
    """
    if isinstance(value, dict):
        for key, item in value.items():
            if field or key not in ("metadata", "status", "kind", "apiVersion"):
                yield from _fields_with_old_value(item, edit, f"{field}.{key}" if field else key)
    elif isinstance(value, list):
        for at, item in enumerate(value):
            yield from _fields_with_old_value(item, edit, f"{field}[{at}]")
    elif value == edit.old and ((isinstance(value, str) and value) or field.endswith(f".{edit.path[-1]}")):
        yield field


def find_recent_faults(window: HistoryWindow) -> Iterator[LikelyCause]:
    """Yield a likely cause for each injected fault that is active at the window's end or ended shortly before, newest
    first.
    """
    for fault in reversed(window.faults):
        is_in_force = fault["until"] is None or fault["until"] >= window.t
        if is_in_force or window.t - fault["until"] <= RECENT_FAULT_S:
            node = next(
                filter(None, (window.tracks.find_by_name("Node", "", name) for name in fault["targets"])), None
            )
            text = (
                ("The fault was still active.")
                if is_in_force
                else (f"The fault ended {window.t - fault['until']:.1f} s earlier.")
            )
            clue = Evidence(fault["t"], "the fault was injected")
            yield LikelyCause(f"Injected fault: {fault['text']}", text, node.id if node else None, [clue])


def group_by_size[T](items: Iterable[T], key: Callable[[T], Hashable]) -> list[list[T]]:
    """Group the items by key, with the largest group first."""
    groups: dict[Hashable, list[T]] = defaultdict(list)
    for item in items:
        groups[key(item)].append(item)
    return sorted(groups.values(), key=len, reverse=True)


def _clue(change: ObjectChange, edit: FieldEdit) -> Evidence:
    return Evidence(
        change.t, f"{change.writer}: {format_value(edit.old)} → {format_value(edit.new)}", change.track.id
    )


def format_times(count: int) -> str:
    """Format a count as "once", "twice" or "N times"."""
    return {1: "once", 2: "twice"}.get(count, f"{count} times")
