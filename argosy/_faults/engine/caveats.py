"""Enters what weakens a scenario's pass in its evidence, from code that all scenarios share.

No scenario passes its evidence along for that, so none can forget to. The evidence belongs to the task, because a
passive scenario runs beside the others on the same bench.
"""

import contextlib
from collections.abc import Iterator
from contextvars import ContextVar
from typing import Final

from argosy._faults.engine.evidence import Evidence

_current: Final = ContextVar[Evidence | None]("evidence", default=None)


@contextlib.contextmanager
def collect_caveats(evidence: Evidence) -> Iterator[None]:
    """Enter the lapses and doubts that a block reports in this evidence."""
    with _current.set(evidence):
        yield


def report_lapse(text: str) -> None:
    """Say how a fault of the running scenario was not in effect for all of its time. The first report is kept."""
    if evidence := _current.get():
        evidence.lapse = evidence.lapse or text


def report_doubt(text: str) -> None:
    """Say why the running scenario cannot pass. The first report is kept."""
    if evidence := _current.get():
        evidence.doubt = evidence.doubt or text
