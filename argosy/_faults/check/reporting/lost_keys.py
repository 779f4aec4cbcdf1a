"""Lists the keys that a scenario has lost, so that a reader can look for them in the application's logs."""

from collections.abc import Sequence
from typing import Final, NamedTuple

from argosy._faults.check.judging.records import Record
from argosy._faults.engine.evidence import Failure
from argosy._faults.report.model import Table

MAX_ROWS: Final = 100


class LostKey(NamedTuple):
    """One key that was acknowledged and then not found. Times count from the start of its scenario's fault."""

    scenario: str
    key: str
    request: str
    pod: str
    """The pod that acknowledged it, if that is known."""
    acknowledged_s: float
    found_s: float | None
    """When it was last found, if it ever was."""
    error: str
    """What the last look for it got."""


def list_lost_keys(record: Record, failure: Failure) -> list[LostKey]:
    """Return the lost keys of one of a scenario's failures."""
    fault_s = record.attempt.evidence.fault_s if record.attempt.evidence else 0.0
    return [
        LostKey(
            record.title,
            each.key,
            each.request.name,
            each.request.pod,
            round(each.done - fault_s, 3),
            None if each.seen_s is None else round(each.seen_s - fault_s, 3),
            each.last_read.error if each.last_read else "",
        )
        for each in failure.writes
    ]


def tabulate_lost_keys(table_id: str, keys: Sequence[LostKey]) -> Table | None:
    """Return the table of these keys, or None if there are none."""
    if not (keys := list(dict.fromkeys(keys))):
        return None
    rows = [("Scenario", "Lost key", "Acknowledged at", "By pod", "Last found at", "Last response")]
    for each in keys[:MAX_ROWS]:
        found = "never" if each.found_s is None else f"{each.found_s:.1f} s"
        rows.append((each.scenario, each.key, f"{each.acknowledged_s:.1f} s", each.pod or "-", found, each.error))
    caption = "Times count from the start of the fault."
    if len(keys) > MAX_ROWS:
        caption += f" These are {MAX_ROWS} of {len(keys):,} keys. The output of -o json has all, in lost_keys."
    return Table(table_id, "", rows, caption)
