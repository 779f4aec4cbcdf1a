"""What waits and why, at chosen moments: `argosy.why` is asked about the cluster as it was then."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from argosy import why
from argosy.objects.types import JsonObject
from argosy.ui.story.tracks import Track, Tracks
from argosy.why.rules.phrases import subject

MAX_ITEMS: Final = 40
MAX_MOMENTS: Final = 400
BUDGET: Final = 50_000
"""Objects looked at in all moments together: a larger cluster gets fewer moments."""


@dataclass(frozen=True)
class Wait:
    track: Track
    culprit: Track
    """What its first finding is about: itself, or something that it needs."""
    finding: why.Finding

    @property
    def cause(self) -> str:
        """As `why` words it, of the culprit."""
        return self.finding.cause.removesuffix(" (see above)")

    @property
    def title(self) -> str:
        """The cause for a reader who has no object in mind."""
        named = re.sub(r"^it\b", lambda _: f"{self.culprit.kind} {self.culprit.name}", self.cause)
        return named[:1].upper() + named[1:]

    def as_json(self) -> JsonObject:
        told = {"subject": self.finding.subject, "cause": self.cause, "evidence": "\n".join(self.finding.evidence)}
        return {"object": self.track.id, "culprit": self.culprit.id, **told}


def moments(times: Sequence[float], objects: int) -> set[float]:
    """Which of the times of changes to look at. Half go by their number, for bursts; half are the last of equal
    stretches of time, for the calm after each."""
    half = max(3, min(MAX_MOMENTS, BUDGET // max(objects, 1)) // 2)
    if len(times) <= 2 * half:
        return set(times)
    stretch = (times[-1] - times[0]) / half
    return {*times[:: math.ceil(len(times) / half)], *{math.floor(t / stretch): t for t in times}.values()}


def waiting(snapshot: why.Snapshot, tracks: Tracks) -> list[Wait]:
    """The likely cause first. The tracks have to be at the snapshot's moment."""
    unwell = why.unwell(snapshot)
    if not unwell:
        return []
    named = {(track.namespace, subject(track.body)): track for track in tracks.all if track.body is not None}
    found = []
    for each in unwell:
        if track := named.get((each.namespace, each.subject)):
            first = each.findings[0]
            culprit = named.get((each.namespace, first.subject)) or named.get(("", first.subject))
            found.append(Wait(track, culprit or track, first))
    return found
