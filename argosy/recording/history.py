"""A recording in memory, asked what there was at a moment."""

from __future__ import annotations

import bisect
from collections.abc import Iterable, Iterator
from operator import itemgetter
from typing import Final

from argosy.objects.types import JsonObject
from argosy.recording import patches
from argosy.recording.file import Line

_TIME: Final = itemgetter("t")


def resolved(lines: Iterable[Line]) -> Iterator[Line]:
    """The same lines, with a whole `object` beside each `patch`."""
    objects: dict[str, JsonObject] = {}
    for line in lines:
        if "patch" in line:
            line = {**line, "object": patches.apply(objects.get(line["key"]), line["patch"])}
        if "object" in line:
            objects[line["key"]] = line["object"]
        elif line["type"] == "change":
            objects.pop(line["key"], None)
        yield line


class History:
    """Moments are Unix seconds; what happened at one is part of it. What it gives must not be changed."""

    def __init__(self, lines: Iterable[Line] = ()) -> None:
        self.lines: list[Line] = []
        self._by_key: dict[str, list[Line]] = {}
        for line in lines:
            self.add(line)

    def add(self, line: Line) -> None:
        self.lines.append(line)
        if line["type"] in ("object", "change"):
            self._by_key.setdefault(line["key"], []).append(line)

    @property
    def start_s(self) -> float:
        return float(self.lines[0]["t"])

    @property
    def end_s(self) -> float:
        return float(self.lines[-1]["t"])

    def keys(self) -> Iterable[str]:
        """Of every object that there ever was."""
        return self._by_key.keys()

    def lines_of(self, key: str) -> list[Line]:
        return self._by_key.get(key, [])

    def between(self, after_s: float, until_s: float) -> list[Line]:
        return self.lines[
            bisect.bisect(self.lines, after_s, key=_TIME) : bisect.bisect(self.lines, until_s, key=_TIME)
        ]

    def object(self, key: str, t: float) -> JsonObject | None:
        lines = self.lines_of(key)
        end = first = bisect.bisect(lines, t, key=_TIME)
        while first and "patch" in lines[first - 1]:
            first -= 1
        obj: JsonObject | None = lines[first - 1].get("object") if first else None
        for line in lines[first:end]:
            obj = patches.apply(obj, line["patch"])
        return obj

    def objects(self, t: float, resource: str = "") -> dict[str, JsonObject]:
        """By their keys; all, or those of a resource such as `deployments.apps`."""
        prefix = resource and f"{resource}/"
        found = ((key, self.object(key, t)) for key in self._by_key if key.startswith(prefix))
        return {key: obj for key, obj in found if obj is not None}
