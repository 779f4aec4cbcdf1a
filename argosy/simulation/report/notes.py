"""Merges the events, warnings, assumptions and ignored objects of all runs, so that a report names each once."""

from __future__ import annotations

from typing import Literal, NamedTuple

from argosy.simulation.result import Marker, Note, Study
from argosy.simulation.units import format_time


class NoteGroup(NamedTuple):
    """One sentence, and everything that it applies to."""

    text: str
    subjects: list[str]
    scope: str = ""
    """The variants and seeds that the sentence applies to. Empty means all of them."""


def group_notes(study: Study, field: Literal["warnings", "assumptions", "ignored"]) -> list[NoteGroup]:
    """Group the notes that have the same text and occur in the same runs, in the order of their first occurrence."""
    seeds_by_note: dict[Note, dict[str, dict[int, None]]] = {}
    for variant in study.variants:
        for run in variant.runs:
            for note in getattr(run, field):
                seeds_by_note.setdefault(note, {}).setdefault(variant.name, {})[run.seed] = None
    groups: dict[tuple[str, str], NoteGroup] = {}
    for note, seeds in seeds_by_note.items():
        text, scope = note.text, _describe_runs(study, seeds)
        if note.override:
            text += f" Change this with {note.override}{'' if '--' in note.override else ' in the model file'}."
        group = groups.setdefault((text, scope), NoteGroup(text, [], scope))
        if note.subject:
            group.subjects.append(note.subject)
    return list(groups.values())


def list_events(study: Study) -> dict[Marker, NoteGroup]:
    """Return the timed events of each variant's first run in order, each with its time as the subject."""
    names: dict[Marker, list[str]] = {}
    for variant in study.variants:
        for event in dict.fromkeys(variant.runs[0].events):
            names.setdefault(event, []).append(variant.name)
    events = {}
    for event in sorted(names, key=lambda event: event.time_s):
        when = " to ".join(format_time(time_s) for time_s in (event.time_s, event.end_s) if time_s is not None)
        scope = f"only {' and '.join(names[event])}" if len(names[event]) < len(study.variants) else ""
        events[event] = NoteGroup(event.text, [when], scope)
    return events


def _describe_runs(study: Study, seeds: dict[str, dict[int, None]]) -> str:
    if all(len(seeds.get(variant.name, ())) == len(variant.runs) for variant in study.variants):
        return ""
    parts = []
    for variant in study.variants:
        if found := seeds.get(variant.name):
            words = [variant.name] if len(study.variants) > 1 else []
            if len(found) < len(variant.runs):
                words.append(f"seed{'s' * (len(found) > 1)} {', '.join(map(str, found))}")
            parts.append(" with ".join(words))
    return f"only {' and '.join(parts)}"
