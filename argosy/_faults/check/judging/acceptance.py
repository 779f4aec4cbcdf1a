"""Says which findings the user has accepted, and which acceptances are outdated."""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from datetime import date
from typing import Final, NamedTuple

from argosy._faults.check.judging.attempts import Attempt, Finding
from argosy._faults.check.judging.keys import Key
from argosy._faults.check.planning import Planned
from argosy._faults.engine.disturbance import Subject
from argosy._faults.engine.evidence import Cause, Symptom
from argosy._faults.report.ids import digest, is_id

MAX_GROWTH: Final = 3
"""The counts of two runs of the same weakness differ by less than this factor."""
KNOWN: Final = "the released version has it too"
FIRST_REASON: Final = "Not fixed yet."
_PLAIN_YAML: Final = re.compile(r"[a-z][\w ./-]*", re.ASCII)


@dataclass(frozen=True)
class Acceptance:
    """One entry under `accepted`, or one value of `--accept`."""

    finding: str
    """A key's name, or what format 1 of the check file may have in its place."""
    reason: str = ""
    place: str = ""
    """Its file and line."""
    expires: date | None = None
    """The last day on which it counts."""
    is_expired: bool = False
    is_known: bool = False
    """Whether it is no entry, but stands for a failure of the released version."""
    is_inherited: bool = False
    """Whether it is in a file that the check's own extends, so that another application may need it."""


@dataclass(frozen=True)
class Known:
    """A failure that the released version has too."""

    planned: Planned
    """The new version's scenario."""
    key: Key
    size: int
    """How many requests, keys or pods it concerned in the released version."""

    def covers(self, attempt: Attempt, finding: Finding, key: Key) -> bool:
        """Return whether the new version has failed in the same way, and not clearly more."""
        is_same = self.planned == attempt.run.planned and self.key.is_like(key)
        return is_same and finding.failure.size <= MAX_GROWTH * max(self.size, MAX_GROWTH)


class Spellings(NamedTuple):
    """What an acceptance may call one key, in lowercase."""

    key: Key
    exact: frozenset[str]
    too_wide: frozenset[str] = frozenset()
    """What stands for the failures of other workloads too, and so accepts nothing."""

    @classmethod
    def of_risk(cls, risk: Cause) -> Spellings:
        """Return those of a risk."""
        name = str(key := Key.of_risk(risk))
        return cls(key, frozenset([name.lower(), digest(name)]))

    @classmethod
    def of_objects(cls, cause: Cause) -> Spellings:
        """Return those of what the rendered objects alone show: a defect, or a doubt about a stand-in."""
        key = Key(cause.rule, cause.workload)
        return cls(key, frozenset([str(key).lower()]))

    @classmethod
    def of_finding(cls, attempt: Attempt, finding: Finding, key: Key) -> Spellings:
        """Return those of a finding's key. Check files of format 1 also have IDs, and names without a workload."""
        name, causes, planned = str(key).lower(), finding.by_key[key], attempt.run.planned
        if causes and causes[0].workload:
            ids = (digest(f"{each} {key.rule} {key.workload} {key.dependency}") for each in Symptom)
            return cls(key, frozenset([name, *ids]))
        symptom, evidence = finding.failure.symptom, attempt.evidence
        subject = "" if planned.scenario.subject in (Subject.PLACE, Subject.STEP) else attempt.run.subject
        vague = {
            f"{causes[0].rule if causes else symptom} in {planned.name} {subject}".rstrip().lower(),
            digest(f"{symptom} {f'{causes[0].rule} ' if causes else planned.name} {key.dependency}"),
        }
        assert evidence is not None
        users = (user for each in evidence.dependencies for user in each.users)
        workloads = {*evidence.workers, *users, *(one for each in evidence.serving.values() for one in each)}
        if workloads <= {key.workload} or not key.workload:
            return cls(key, frozenset([name, *vague]))
        return cls(key, frozenset([name]), frozenset(vague - {name}))


@dataclass(frozen=True)
class Policy:
    """What the user lets pass."""

    accepted: Sequence[Acceptance] = ()
    is_strict: bool = False
    """Whether risks fail the check."""
    file: str = ""
    """The check file, if there is one."""
    is_narrowed: bool = False
    """Whether flags leave out a part of what that file asks for."""
    known: Sequence[Known] = ()

    def find(self, spellings: Spellings) -> list[Acceptance]:
        """Return the acceptances that count for a key."""
        return [each for each in self.accepted if not each.is_expired and _names_any(each, spellings.exact)]

    def accepts_finding(self, attempt: Attempt, finding: Finding) -> bool:
        """Return whether all keys of a finding are accepted or known."""
        return all(self.find_for(attempt, finding, key) for key in finding.by_key)

    def find_for(self, attempt: Attempt, finding: Finding, key: Key) -> list[Acceptance]:
        """Return the acceptances that count for a finding's key, or else one that says that it is known."""
        is_known = not self.is_strict and any(each.covers(attempt, finding, key) for each in self.known)
        return self.find(Spellings.of_finding(attempt, finding, key)) or (
            [Acceptance(str(key), KNOWN, is_known=True)] if is_known else []
        )

    def knows_finding(self, attempt: Attempt, finding: Finding) -> bool:
        """Return whether a finding passes only because the released version has it too."""
        found = [self.find_for(attempt, finding, key) for key in finding.by_key]
        return all(found) and any(each[0].is_known for each in found)

    def list_outdated(self, seen: Sequence[Spellings], *, is_complete: bool) -> Iterator[str]:
        """Yield a warning for each acceptance that is too wide or has expired, or that a whole run did not need."""
        for each in self.accepted:
            has_occurred = any(_names_any(each, one.exact) for one in seen)
            if names := dict.fromkeys(f"`{one.key}`" for one in seen if _names_any(each, one.too_wide)):
                yield f"`{each.finding}` names no workload, so it accepts nothing; write {' and '.join(names)}"
            elif each.place and is_complete and not (self.is_narrowed or each.is_inherited or has_occurred):
                yield f"`{each.finding}` is accepted in {each.place}, but did not occur; if it is fixed, remove it"
            elif each.is_expired:
                yield f"`{each.finding}` is no longer accepted, because {each.place} expired on {each.expires}"


def parse_findings(text: str, flag: str = "--accept") -> list[str]:
    """Parse comma-separated names of findings. Raises ValueError."""
    names = list(filter(None, (" ".join(each.lower().split()) for each in text.split(","))))
    for each in names:
        if " " not in each and not is_id(each):
            example = "'exits-while-endpoint deployment/api'"
            raise ValueError(f"{flag} {each}: expected a finding's whole name as it is printed, such as {example}")
    return names


def describe_reasons(entries: Iterable[Acceptance]) -> str | None:
    """Return why these accept a finding, if they say so."""
    given = (each for each in entries if each.reason)
    reasons = (each.reason.rstrip(".") + (f" (until {each.expires})" if each.expires else "") for each in given)
    return "; ".join(dict.fromkeys(reasons)) or None


def format_entries(names: Iterable[str], *, has_key: bool) -> str:
    """Return the YAML that accepts these findings. `has_key` is whether the file has `accepted` already."""
    quoted = (each if _PLAIN_YAML.fullmatch(each) else json.dumps(each) for each in dict.fromkeys(names))
    lines = [f"  - {{finding: {each}, reason: {FIRST_REASON}}}" for each in quoted]
    return "\n".join(lines if has_key else ["accepted:", *lines])


def _names_any(entry: Acceptance, spellings: frozenset[str]) -> bool:
    return not spellings.isdisjoint(entry.finding.split("-") if is_id(entry.finding) else [entry.finding.lower()])
