"""Decides whether one of a pod's failed connections and lookups is why its container fails.

Healthy programs fail too: they look for optional servers, and retry until their dependencies are up. A failure is
therefore a cause only if it is current, and if the objects, the container's own last words or both single it out.
"""

import re
from collections.abc import Iterator, Sequence
from enum import IntEnum
from typing import Final, NamedTuple

from argosy._diagnosis.pod_facts import Connections, Lookups
from argosy._diagnosis.why.explanation import Finding, FindingReason
from argosy._diagnosis.why.rules.networking import names
from argosy._diagnosis.why.rules.observed import connections, listeners, lookups
from argosy._diagnosis.why.rules.phrases import Suspicion, add_suspicions, pluralize, suggest_spec_change
from argosy._diagnosis.why.snapshot import Snapshot
from argosy._kube.objects import meta
from argosy._kube.objects.types import JsonObject

MAX_EXAMINED: Final = 6
MAX_TIMEOUT_S: Final = 130.0
"""How long Linux waits for the response to a connection attempt."""
LAST_LINES: Final = 8
PARTING_LINES: Final = 3
"""How many lines a program may log between its fatal error and its exit."""


class Failure(NamedTuple):
    """A name that a pod has not resolved, or a destination that it has not reached, since it last failed to."""

    seen: Connections | Lookups
    text: str
    """What failed, in words that follow "it"."""
    words: Sequence[str]
    """What a program would call the destination in its log."""

    def describe(self, snapshot: Snapshot) -> str:
        """Say how often and when this happened."""
        ago = snapshot.format_since(self.seen.last_s)
        return f"{self.seen.outcome}, {pluralize(self.seen.count, 'time')}, last {ago} ago"

    def explain(self, snapshot: Snapshot, pod: JsonObject) -> Suspicion | None:
        """Return what failed and why, or None if the objects show no reason."""
        with snapshot.optionally():
            if isinstance(self.seen, Lookups):
                why = lookups.explain_lookup(snapshot, pod, self.seen)
            else:
                why = connections.explain_connection(snapshot, pod, self.seen)
        return why and why._replace(text=f"it {self.text}: {why.text}")


class Run(NamedTuple):
    """What is known about the run in which a container fails. Times are Unix times."""

    since_s: float
    """When it began, or stopped being ready."""
    logs: Sequence[Sequence[str]]
    """The tails of its logs."""
    current_s: float = 0.0
    """A failure before this time did not end the run, or is no longer repeated."""
    is_blocked: bool = True
    """Whether it has ended or is stuck in its start, and does not go on with its work."""
    is_waiting: bool = False
    """Whether it behaves like a program that waits for a dependency."""
    probe_output: str = ""
    """What the command of its failing probe printed."""
    starts: int = 0
    """How often it has started, if it may have been healthy after a failure at each start."""


class _Certainty(IntEnum):
    NONE = 0
    POSSIBLE = 1
    CERTAIN = 2


def list_failures(snapshot: Snapshot, pod: JsonObject, since_s: float) -> list[Failure]:
    """Return a pod's latest failures since a Unix time, without those that are part of normal operation."""
    facts, found = snapshot.facts_of(pod), []
    for lookup in facts.failing_lookups():
        # Many libraries look up their own host name or an address, and ignore the result.
        if lookup.name not in (meta.name(pod), meta.spec(pod).get("hostname")) and not lookup.name.endswith(".arpa"):
            found.append(Failure(lookup, f"cannot resolve {lookup.name}", [lookup.name]))
    tried = {(each.address, each.port) for each in facts.connections}
    for each in facts.failing_connections():
        # Clients try both of localhost's addresses, and the lookups cover port 53.
        if each.protocol != "TCP" or each.port == 53 or (each.address == "::1" and ("127.0.0.1", each.port) in tried):
            continue
        hosts = [lookup.name for lookup in facts.lookups if each.address in lookup.addresses][:1]
        where = listeners.format_address(each.address, each.port)
        words = [str(each.port), *hosts, *([] if listeners.is_loopback(each.address) else [each.address])]
        found.append(Failure(each, f"cannot connect to {f'{hosts[0]} at {where}' if hosts else where}", words))
    recent = [each for each in found if each.seen.last_s >= since_s]
    return sorted(recent, key=lambda each: -each.seen.last_s)[:MAX_EXAMINED]


def find_mentions(words: Sequence[str], log: Sequence[str]) -> list[int]:
    """Return the distance from the end of each line that has one of the words for an observed failure."""
    pattern = re.compile(rf"(?<![\w./-])(?:{'|'.join(map(re.escape, words))})(?![\w-])", re.IGNORECASE)
    return [at for at, line in enumerate(reversed(log)) if pattern.search(line.replace("//", " "))]


def is_in_stack_trace(log: Sequence[str], at: int) -> bool:
    """Return whether the line at this distance from the end is next to indented lines, as in a stack trace."""
    return any(line[:1].isspace() for line in log[-at - 2 :][:3])


def _weigh(pod: JsonObject, failure: Failure, run: Run, *, is_mistake: bool) -> _Certainty:
    """Return how certain it is that a failure is the cause. It `is_mistake` if an object explains it."""
    mentions = [(at, log) for log in run.logs for at in find_mentions(failure.words, log)]
    if find_mentions(failure.words, [run.probe_output]):
        return _Certainty.CERTAIN
    # A program notices that there is no response only long after its attempt.
    is_dropped = failure.seen.outcome in ("unanswered", "no response")
    is_current = failure.seen.last_s >= run.current_s and failure.seen.count > run.starts
    if not is_current and not (is_dropped and mentions and failure.seen.last_s + MAX_TIMEOUT_S >= run.current_s):
        return _Certainty.NONE
    if any(at == 0 for at, _ in mentions):
        return _Certainty.CERTAIN if is_mistake or run.is_blocked else _Certainty.POSSIBLE
    is_stressed = any(is_in_stack_trace(log, at) for at, log in mentions)
    # A retry loop repeats its error.
    is_stressed |= any(len(find_mentions(failure.words, log[-LAST_LINES:])) > 1 for log in run.logs)
    if is_stressed or (is_mistake and run.is_waiting and (run.is_blocked or failure.seen.count > 1)):
        return _Certainty.CERTAIN if is_mistake else _Certainty.POSSIBLE
    if not is_mistake or min((at for at, _ in mentions), default=0) >= PARTING_LINES:
        return _Certainty.NONE  # If it has logged the failure, it has gone on with other work.
    is_configured = bool(find_mentions(failure.words, [names.format_settings(pod)]))
    is_certain = run.is_blocked and not mentions and (is_dropped or is_configured)
    return _Certainty.CERTAIN if is_certain else _Certainty.POSSIBLE


def find_cause(snapshot: Snapshot, pod: JsonObject, symptom: Finding, run: Run) -> list[Finding]:
    """Return `symptom`, after the failure that causes it, or with the failures that may."""
    possible = []
    explained = [(each, each.explain(snapshot, pod)) for each in list_failures(snapshot, pod, run.since_s)]
    for failure, why in sorted(explained, key=lambda each: not (each[1] and each[1].advice)):
        certainty = _weigh(pod, failure, run, is_mistake=bool(why.advice)) if why else _Certainty.NONE
        if why is None or certainty is _Certainty.NONE:
            continue
        # The advice for an inference must not remain below an observation that has taken its place.
        if not why.advice and (certainty is _Certainty.CERTAIN or symptom.possible_causes):
            advice = "correct the address that it uses, or make that address reachable"
            why = Suspicion(why.text, *suggest_spec_change(snapshot, pod, advice))
        if certainty is _Certainty.CERTAIN:
            evidence = (f"its node observed: {failure.describe(snapshot)}",)
            return [Finding(FindingReason.CONNECTION, symptom.subject, why.text, evidence, *why[1:]), symptom]
        possible.append(why)
    return [add_suspicions(symptom, possible)]


def describe_lasting(snapshot: Snapshot, pod: JsonObject, since_s: float) -> Iterator[str]:
    """Yield the failures of a ready pod since a Unix time that an object explains or that end its log."""
    for failure in list_failures(snapshot, pod, since_s):
        logs = (snapshot.log_tail(pod, each["name"]) or () for each in meta.spec(pod)["containers"])
        if (why := failure.explain(snapshot, pod)) and (
            why.advice or any(0 in find_mentions(failure.words, log) for log in logs)
        ):
            advice = why.advice or "correct the address"
            yield f"{why.text} ({failure.describe(snapshot)}); if it needs that, {advice}"
