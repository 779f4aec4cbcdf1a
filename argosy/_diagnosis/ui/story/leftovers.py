"""Separates what a test did from what earlier tests left behind in a shared cluster.

An operator keeps working on the objects of earlier tests, and may keep failing at them. Those problems must not be
taken for the cause of this test's failure.
"""

import re
from collections.abc import Collection, Iterable
from dataclasses import replace
from typing import Final

from argosy._diagnosis.recording.system_users import is_system_user
from argosy._diagnosis.ui.story.suspects import HistoryWindow
from argosy._diagnosis.ui.story.tracks import ObjectChange, TrackedObject
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MAX_OWNER_DEPTH: Final = 8
"""The deepest chain of ownership that is followed. Owner references may form a cycle."""
_NAME: Final = re.compile(r"[a-z0-9](?:[a-z0-9.-]*[a-z0-9])?")


class Families:
    """Groups the objects of a recorded history by their topmost owners."""

    def __init__(self, window: HistoryWindow) -> None:
        self._owners = {change.track: window.tracks.find_owner(change.body) for change in window.changes}

    def list_roots(self) -> set[TrackedObject]:
        """Return the objects that have no owner."""
        return {track for track, owner in self._owners.items() if owner is None}

    def find_root(self, track: TrackedObject) -> TrackedObject:
        """Return an object's topmost owner, or the object itself if it has none."""
        for _ in range(MAX_OWNER_DEPTH):
            track = self._owners.get(track) or track
        return track

    def list_relatives(self, tracks: Iterable[TrackedObject]) -> set[TrackedObject]:
        """Return all objects that have the same topmost owner as one of these."""
        roots = set(map(self.find_root, tracks))
        return roots | {track for track in self._owners if self.find_root(track) in roots}


class Leftovers:
    """Decides which objects belong to earlier tests. An object belongs to the same test as its topmost owner.

    An owner is a leftover if it is older than the test, the test neither changed it nor has `referenced` anything
    under it, and it is a custom resource, a CronJob, owns one of the `suspects`, or has a namesake that the test
    created in another namespace. Any other Deployment may be the operator, which all tests share. All that was being
    deleted is a leftover too.
    """

    def __init__(
        self,
        window: HistoryWindow,
        begun_s: float,
        referenced: Collection[TrackedObject],
        suspects: Collection[TrackedObject],
    ) -> None:
        self._window, self._begun_s = window, begun_s
        self._root = (families := Families(window)).find_root
        uses = [change for change in window.changes if change.t > begun_s and _is_use(change)]
        used = {change.track for change in uses}
        created = {(each.track.kind, each.track.name) for each in uses if not is_system_user(each.user)}
        roots = families.list_roots()
        suspect = {self._root(track) for track in suspects}
        suspect |= {track for track in roots if track.is_custom or track.kind == "CronJob"}
        namesakes = {track for track in roots - used if (track.kind, track.name) in created}
        named = {self._root(track) for track in referenced}
        self._roots = {track for track in (suspect | namesakes) - used - named if track.kind != "Node"}
        ending = _list_ending_namespaces(change for change in window.changes if change.t <= begun_s)
        self._roots |= {
            track for track in roots if (track.namespace or (track.kind == "Namespace" and track.name)) in ending
        }
        own = {track for track in roots - self._roots if track in used or track.is_custom}
        custom = [track for track in self._roots if track.is_custom]
        self._names = {track.name for track in custom} - {track.name for track in own}
        self._namespaces = {track.namespace for track in custom} - {track.namespace for track in own} - {""}

    def __contains__(self, track: TrackedObject) -> bool:
        return self._root(track) in self._roots

    def select(self, *, leftover: bool) -> HistoryWindow:
        """Return the recorded history that belongs to earlier tests if `leftover` is true, or else the rest of it."""
        window = self._window

        def entries(found: Iterable[JsonObject]) -> list[JsonObject]:
            return [entry for entry in found if self._has_entry(entry) == leftover]

        return replace(
            window,
            changes=[each for each in window.changes if (each.t < self._begun_s or each.track in self) == leftover],
            refusals=entries(window.refusals),
            warnings=entries(window.warnings),
            logs=entries(window.logs),
            faults=() if leftover else window.faults,
            exits=() if leftover else window.exits,
        )

    def _has_entry(self, entry: JsonObject) -> bool:
        """Return whether a log line, a rejected request or a warning belongs to an earlier test."""
        if entry["t"] < self._begun_s or "happened" in entry:
            return True
        if entry["object"] is not None and self._window.tracks.all[entry["object"]] in self:
            return True
        if "key" in entry:
            return not self._namespaces.isdisjoint(entry["key"].split("/")[1:-1])
        return bool(self._names) and not self._names.isdisjoint(_NAME.findall(entry["text"]))


def _list_ending_namespaces(changes: Iterable[ObjectChange]) -> set[str]:
    """Return the namespaces that are being deleted after these changes."""
    latest = {change.track: change for change in changes if change.track.kind == "Namespace"}
    return {
        track.name for track, change in latest.items() if change.op != "deleted" and meta.is_deleting(change.body)
    }


def _is_use(change: ObjectChange) -> bool:
    """Return whether a change suggests that the test uses the object: a creation, a deletion or a user's edit.

    Edits of only the status or metadata do not count, because operators make those on any object.
    """
    if change.op != "changed":
        return change.op in ("created", "deleted")
    return not is_system_user(change.user) and any(
        edit.path[0] not in ("status", "metadata") or edit.path[1:2] == ("deletionTimestamp",)
        for edit in change.edits
    )
