"""Merges the warnings, assumptions and ignored objects of all runs, so that a report says each sentence once."""

from __future__ import annotations

from typing import Literal, NamedTuple

from argosy.simulation.result import Note, Study


class NoteGroup(NamedTuple):
    """One sentence, and everything that it applies to."""

    text: str
    subjects: list[str]
    override: str = ""
    scope: str = ""
    """The variants and seeds that the sentence applies to. Empty means all of them."""


def group_notes(study: Study, field: Literal["warnings", "assumptions", "ignored"]) -> list[NoteGroup]:
    """Group the notes that have the same text and occur in the same runs, in the order of their first occurrence."""
    seeds_by_note: dict[Note, dict[str, dict[int, None]]] = {}
    for variant in study.variants:
        for run in variant.runs:
            for note in getattr(run, field):
                seeds_by_note.setdefault(note, {}).setdefault(variant.name, {})[run.seed] = None
    groups: dict[tuple[str, str, str], NoteGroup] = {}
    for note, seeds in seeds_by_note.items():
        scope = _describe_runs(study, seeds)
        group = groups.setdefault((note.text, note.override, scope), NoteGroup(note.text, [], note.override, scope))
        if note.subject:
            group.subjects.append(note.subject)
    return list(groups.values())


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
    return f"only {'; '.join(parts)}"
