"""Finds stalls. Users see one as an outage, even if every answer arrives."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final, NamedTuple

from argosy._faults.engine.evidence import Evidence, Request

MAX_LONGER_S: Final = 5.0
"""How much longer than without faults the answers may stop."""


class Pause(NamedTuple):
    """A time in which a request got no answer at all."""

    begun_s: float
    length_s: float
    waiting: Sequence[Request]


def list_stalls(evidence: Evidence) -> Iterator[Pause]:
    """Yield the times in which the answers to a request stopped. A slow request is fine, as long as it is steady."""
    for name in sorted({each.name for each in evidence.requests}):
        usual_s = max((each.length_s for each in list_pauses(evidence.baseline, name)), default=0.0)
        for pause in list_pauses(evidence.requests, name):
            is_long = pause.length_s >= usual_s + MAX_LONGER_S
            if is_long and pause.waiting and pause.begun_s + pause.length_s >= evidence.fault_s:
                yield pause


def list_pauses(requests: Iterable[Request], name: str) -> list[Pause]:
    """Return the times between the answers to a request, as far as one was waiting for its answer."""
    # A command's runs differ in length, and its own thresholds judge how long its requests take.
    own = (each for each in requests if each.name == name and not each.is_command)
    answered = sorted(own, key=lambda each: each.ended_s)
    pauses = []
    for at, (earlier, later) in enumerate(pairwise(answered), 1):
        if later.ended_s - earlier.ended_s > 1.0:
            waiting = [each for each in answered[at:] if each.sent_s < later.ended_s]
            # While nothing was sent, the application cannot be blamed for not answering.
            begun_s = max(earlier.ended_s, min(each.sent_s for each in (later, *waiting)))
            pauses.append(Pause(begun_s, later.ended_s - begun_s, waiting))
    return pauses
