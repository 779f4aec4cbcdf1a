"""Every write that an API server said was done, whoever asked for it, and whether or not the answer arrived.

An answer carries the object as it is stored, at its revision: just that must be in the ledger.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from argosy.control_plane.apiserver.state.storage import codec
from argosy.etcd.state.key_version import KeyVersion
from tests.sim.ledger import Ledger

METHODS = frozenset(f"/argosy.v1.Api/{verb}" for verb in ("Create", "Update", "Patch"))
_REVISION = re.compile(rb'"metadata":\{"resourceVersion":"(\d+)"')
_OBJECT = b'{"apiVersion":'


class AcknowledgedWrites:
    def __init__(self) -> None:
        self._answers: dict[int, bytes] = {}
        """By revision: an update that changes nothing is answered with an old one."""

    @property
    def count(self) -> int:
        """Acknowledged writes so far."""
        return len(self._answers)

    def record(self, answer: bytes) -> None:
        """Record a response to one of METHODS if it holds an object rather than an error."""
        found = _REVISION.search(answer)
        if found is not None:
            self._answers[int(found[1])] = answer

    def check(self, ledger: Ledger, violation: Callable[[str], None]) -> None:
        """Check that every acknowledged write is in the ledger as it was returned."""
        for revision, answer in self._answers.items():
            items = ledger.changes.get(revision, {}).values()
            if not any(_is_answer(item, revision, answer) for item in items):
                violation(f"acknowledged and lost at {revision}: {answer[:300]!r}")


def _is_answer(item: KeyVersion, revision: int, answer: bytes) -> bool:
    """A write may delete, when it takes the last finalizer; addresses and ports are written along with a Service."""
    if not item.version:
        return True
    return item.value.startswith(_OBJECT) and codec.insert_resource_version(item.value, revision) in answer
