"""Finds which objects are unhealthy or not ready, and why, by running `argosy._diagnosis.why` at selected moments of
a recording.

Large clusters are diagnosed at fewer moments, but always at the test's failure. The further moments are those at
which an object fails or recovers, nodes first.
"""

import math
import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from argosy._diagnosis import why
from argosy._diagnosis.ui.story.display_status import compute_display_status
from argosy._diagnosis.ui.story.tracks import ObjectTracker, TrackedObject
from argosy._diagnosis.why.rules.phrases import format_object_name
from argosy._kube.objects.types import JsonObject

MAX_OBJECTS_PER_SAMPLE: Final = 40
MAX_SAMPLES: Final = 400
MAX_OBJECTS_EXAMINED: Final = 50_000
"""The total number of objects to examine over all moments, so a larger cluster gets fewer moments."""


@dataclass(frozen=True)
class UnhealthyObject:
    """An object that `argosy._diagnosis.why` found unhealthy, with the diagnosis and the object that is to blame."""

    track: TrackedObject
    culprit: TrackedObject
    """The subject of the first finding: the object itself or something that it depends on."""
    finding: why.Finding
    looks_ready: bool = False
    """Whether the culprit is a pod that is ready all the same, as between the restarts of a crash loop."""
    delay_s: float = 0.0
    """How long after a test's failure this showed."""

    @property
    def cause(self) -> str:
        """The diagnosis text from `argosy._diagnosis.why`. A leading "it" in that text refers to the `culprit`
        object.
        """
        return self.finding.cause.removesuffix(" (see above)")

    @property
    def title(self) -> str:
        """The cause as a sentence, with a leading "it" or "its" replaced by the culprit's kind and name."""
        name = f"{self.culprit.kind} {self.culprit.name}"
        named = re.sub(r"^it(s?)\b", lambda word: f"{name}'s" if word[1] else name, self.cause)
        # A name such as pod/web keeps kubectl's spelling.
        return named if "/" in named.partition(" ")[0] else named[:1].upper() + named[1:]

    @property
    def is_symptom(self) -> bool:
        """Whether `argosy why` found no cause, so that `cause` only says what it observed."""
        return self.finding.label != "Cause"

    @property
    def is_in_progress(self) -> bool:
        """Whether it shows no problem, but only an unfinished step."""
        return self.finding.reason is why.FindingReason.IN_PROGRESS

    @property
    def evidence(self) -> str:
        """The lines that `argosy why` prints below the cause, without the next step."""
        return format_evidence(self.finding)

    def as_json(self) -> JsonObject:
        """Return the diagnosis in the web UI's JSON format, with the IDs of the object and of the one to blame."""
        details: JsonObject = {"subject": self.finding.subject, "cause": self.cause, "evidence": self.evidence}
        if self.is_symptom:
            details["label"] = self.finding.label
        if self.looks_ready:
            details["looks_ready"] = True
        return {"object": self.track.id, "culprit": self.culprit.id, **details}


def format_evidence(finding: why.Finding) -> str:
    """Return the lines that `argosy why` prints below a finding's cause, without the next step."""
    return "\n".join([*finding.evidence, *(f"Possible cause: {each}" for each in finding.possible_causes)])


def choose_sample_times(times: Sequence[float], objects: int) -> set[float]:
    """Choose the moments at which to diagnose the cluster, from the `times` at which objects changed.

    The more `objects` there are, the fewer are chosen. Half are evenly spaced by index, to cover bursts. The others
    are the last in each of equal time intervals, to cover the calm after a burst.
    """
    half = _count_half_of_samples(objects)
    if len(times) <= 2 * half:
        return set(times)
    stretch = (times[-1] - times[0]) / half
    return {*times[:: math.ceil(len(times) / half)], *{math.floor(t / stretch): t for t in times}.values()}


def choose_failure_times(failures: Iterable[tuple[float, str]], objects: int) -> set[float]:
    """Choose further moments, from the time and kind of each change that made an object fail or recover.

    Without them, the web UI would say that everything is ready until the next sample. If there are too many, those of
    nodes are kept, which explain the most, and then the earliest.
    """
    ranked = sorted((kind != "Node", t) for t, kind in failures)
    return {t for _, t in ranked[: _count_half_of_samples(objects)]}


def _count_half_of_samples(objects: int) -> int:
    return max(3, min(MAX_SAMPLES, MAX_OBJECTS_EXAMINED // max(objects, 1)) // 2)


def find_unhealthy_objects(snapshot: why.Snapshot, tracks: ObjectTracker) -> list[UnhealthyObject]:
    """Return the unhealthy objects in a snapshot, most likely cause first. `tracks` must match its time."""
    explanations = why.unwell(snapshot)
    if not explanations:
        return []
    subjects = [each.subject for each in explanations] + [each.findings[0].subject for each in explanations]
    names = {subject.partition("/")[2] for subject in subjects}
    named = {
        (track.namespace, format_object_name(track.body)): track
        for track in tracks.all
        if track.name in names and track.body is not None
    }
    found = []
    for each in explanations:
        if track := named.get((each.namespace, each.subject)):
            first = each.findings[0]
            culprit = named.get((each.namespace, first.subject)) or named.get(("", first.subject))
            culprit = culprit or track
            status = compute_display_status(culprit, culprit.body or {}, tracks) if culprit.kind == "Pod" else {}
            found.append(UnhealthyObject(track, culprit, first, status.get("tone") == "ok"))
    return found
