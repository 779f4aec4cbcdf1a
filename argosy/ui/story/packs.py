"""Compresses objects' contents in small packs, so that the web UI decompresses only what the user opens."""

from __future__ import annotations

import base64
import gzip
from collections import defaultdict
from collections.abc import Iterable
from typing import Any, Final

import msgspec

from argosy.recording import file
from argosy.ui.story.edits import ABSENT
from argosy.ui.story.tracks import Change

PACK_BYTES: Final = 512 << 10
"""A pack's size before compression. One object's changes are never split, so a pack may be larger."""


def packed(value: Any) -> str:
    """Encode a value as gzipped JSON in base64, which is safe to embed in HTML."""
    return base64.b64encode(gzip.compress(file.encode(value), compresslevel=6, mtime=0)).decode()


def pack(changes: Iterable[Change]) -> tuple[list[str], dict[int, int]]:
    """Compress the changes into packs, and return them with the index of each object's pack. A pack maps object IDs
    to the field edits of each change.
    """
    by_track: dict[int, list[list[Any]]] = defaultdict(list)
    for change in changes:
        by_track[change.track.id].append(_edits(change))
    groups: list[dict[int, msgspec.Raw]] = []
    places, size = {}, PACK_BYTES
    for track, versions in by_track.items():
        if size >= PACK_BYTES:
            groups.append({})
            size = 0
        encoded = msgspec.json.encode(versions)
        groups[-1][track], places[track] = msgspec.Raw(encoded), len(groups) - 1
        size += len(encoded)
    return [packed(group) for group in groups], places


def _edits(change: Change) -> list[Any]:
    """Encode a change: `[path, value]` sets a field, `[path]` removes it, and an empty path is the whole object."""
    if change.op != "changed":
        return [[(), None if change.op == "deleted" else change.body]]
    return [[edit.path] if edit.new is ABSENT else [edit.path, edit.new] for edit in change.edits]
