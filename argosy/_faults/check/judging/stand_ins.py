"""Sorts the doubts about stand-ins into those that keep a check from passing, and the accepted ones."""

from typing import NamedTuple

from argosy._faults.check.judging.acceptance import Policy, Spellings, describe_reasons
from argosy._faults.check.logbook import Logbook


class StandInDoubts(NamedTuple):
    """The doubts about the stand-ins of one check."""

    open: list[str]
    accepted: dict[str, str]
    """What is not covered because of each, by its name."""
    seen: list[Spellings]


def sort_doubts(logbook: Logbook, policy: Policy) -> StandInDoubts:
    """Return the texts of the doubts, each once."""
    found = StandInDoubts([], {}, [])
    for spellings, doubt in {Spellings.of_objects(each): each for each in logbook.stand_in_doubts}.items():
        name = str(spellings.key)
        found.seen.append(spellings)
        if entries := policy.find(spellings):
            reason = describe_reasons(entries)
            found.accepted[name] = f"{doubt.text} (accepted{f': {reason}' if reason else ''})"
        else:
            how = (
                f"add the finding `{name}` to `accepted` in {policy.file}"
                if policy.file
                else f"pass --accept '{name}'"
            )
            found.open.append(f"{doubt.text}; {doubt.advice}. If the check can do without it, {how}")
    return found
