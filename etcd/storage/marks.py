"""The `marks` file, which lets peers detect that a member runs on an older copy of its data directory.

A directory restored from a copy has the right identity but has forgotten votes and acknowledgements. So an active
member periodically creates a mark, a random value with a sequence number, and its peers record the last one that it
showed them. A member that cannot show that mark again is rejected (argosy.etcd.consensus.admission).

Marks are created while the member is serving, so a thread writes them. Older releases ignore the file.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Mapping, Sequence
from typing import Final

import msgspec

from argosy import logs
from argosy.etcd.storage import slots
from argosy.etcd.storage.writers import Submit
from argosy.host import Disk, Rng

log = logs.get("etcd.marks")

RENEW_S: Final = 30.0
"""The minimum time between marks. A copy that is newer than the last mark cannot be detected."""
KEPT: Final = 20


class Mark(msgspec.Struct, array_like=True, frozen=True):
    number: int
    text: str


class Notes(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, frozen=True):
    """The content of the file."""

    number: int = 0
    own: tuple[Mark, ...] = ()
    """This directory's most recent marks, oldest first."""
    met: dict[str, Mark] = {}
    """The last known mark of each peer's directory, by its identity."""


def has_made(own: Sequence[Mark], shown: Mark) -> bool:
    """Return whether a directory with the marks `own` may have made `shown`. Marks older than all of them pass."""
    return bool(own) and (shown in own or shown.number < own[0].number)


class Marks:
    """Stores the random marks by which peers detect that a member runs on an older copy of its data directory."""

    def __init__(self, disk: Disk, folder: str, rng: Rng, submit: Submit) -> None:
        """Load or create the file. A new file is durable once the caller syncs `folder`.

        Raises WalCorrupt if it cannot be decoded, or OSError.
        """
        path = f"{folder}/marks"
        self._rng = rng
        self._submit = submit
        self._file = disk.open(path, create=True)
        found = slots.read(self._file, path, Notes)
        if found is None:
            found = Notes()
            slots.clear(self._file)
            slots.write(self._file, found)
        self._notes = found
        """The latest content, which may not be on disk yet."""
        self.own = found.own
        """This directory's marks that are on disk, and so may be shown to peers."""

    @property
    def met(self) -> Mapping[str, Mark]:
        return self._notes.met

    def renew(self, done: Callable[[], None]) -> None:
        """Create a new mark, and call `done` once it is on disk."""
        number = self._notes.own[-1].number + 1 if self._notes.own else 1
        own = (*self._notes.own[1 - KEPT :], Mark(number, self._rng.token(6).hex()))

        def written() -> None:
            self.own = own
            done()

        self._write(written, own=own)

    def meet(self, shown: Mapping[str, Mark], known: Container[str]) -> None:
        """Record peers' latest marks, and forget those of identities that are no longer in `known`."""
        met = {identity: mark for identity, mark in {**self.met, **shown}.items() if identity in known}
        if met != self.met:
            self._write(lambda: None, met=met)

    def _write(self, done: Callable[[], None], **fields: object) -> None:
        notes = self._notes = msgspec.structs.replace(self._notes, number=self._notes.number + 1, **fields)

        def written(error: BaseException | None) -> None:
            if error is None:
                done()
            else:
                log.warning("cannot write the marks file", error=error)

        self._submit(lambda: slots.write(self._file, notes), written)

    def close(self) -> None:
        self._file.close()
